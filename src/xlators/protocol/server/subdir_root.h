/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds the directory that a subdirectory mount takes for its root. */
#pragma once

#include "graph/xlator.h"

/* *ret_inode is referenced, or NULL for the brick's root. -ENOENT, -ENOTDIR. */
must_check int subdir_root_find(struct xlator *export_, const char *path, struct inode **ret_inode);
/* For a mount of `path` that has bound the directory `gfid`. *ret_path is where that is now, owned,
 * or NULL if it is still at `path`. -ESTALE: this brick does not have it. */
must_check int subdir_root_trace(struct xlator *export_, const char *path, const gfid_t *gfid,
                                 char **ret_path);
