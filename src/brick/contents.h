/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the directory of a brick shows about its past. The questions return 1, 0 or -errno. */
#pragma once

#include "core/auto.h"
#include "core/uuid.h"

/* Returns a descriptor. Follows no symlink at the end. */
must_check int brick_folder_open(int dir, const char *path);
must_check int brick_has_names(int root);
/* Blocks of sharded files. */
must_check int brick_has_blocks(int root);
/* Names other than an unused directory for blocks and the default one for the trash. */
must_check int brick_has_data(int root);
/* Names or handles. */
must_check int brick_has_contents(int root);
/* glusterd has prepared it for a volume, and it has never been started. */
must_check int brick_is_unused(int root);
/* It has run, and has neither names nor handles other than the root's. */
must_check int brick_has_only_root(int root);
/* It has no directory for the blocks of sharded files, and is a new disk or used to have one. */
must_check int brick_has_lost_blocks(int root);
/* Its names were deleted, but not its handles. */
must_check int brick_was_emptied(int root);
/* From a sample of its handles. Folders that cannot be read count as empty. */
uint64_t brick_estimate_inodes(int root);
/* The same for all entries of its directory tree, with the handles and their folders. */
uint64_t brick_estimate_names(int root);
/* Counts some of its regular files, and those among them that are not empty. */
struct size_sample {
    unsigned files, filled;
};
struct size_sample brick_sample_sizes(int root);
/* Of one name in the root that `rm -r *` would remove; null if there is none. */
gfid_t brick_sample_gfid(int root);
/* It has a handle, but no name. */
bool brick_has_orphan(int root, const gfid_t *gfid);
/* Its files were replaced by copies, but not its handles. Only a sample is looked at. */
must_check int brick_was_unpacked_over(int root);
must_check int brick_discard_unlabelled_handles(int root);
