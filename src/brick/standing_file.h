/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's standing on its disk, in .glusterfs/mortar/standing. The file also holds its own inode
 * number and time of birth, so that a copy of it can be told from the original.
 *
 * root is a descriptor of the brick's directory. The functions block, so call them inside hop.
 * While the brick runs, only its process may write the file. */
#pragma once

#include <limits.h>

#include "fop/standing.h"

/* A missing file gives the standing of zeros, and a damaged one STANDING_SUSPECT. */
must_check int standing_load(int root, struct standing *ret_standing);
must_check int standing_store(int root, const struct standing *standing);
/* The same in the present inode, which takes one flush and no journal commit. */
must_check int standing_overwrite(int root, const struct standing *standing);

/* What glusterd does to a brick that is not running. */

/* The id that standing_check_place has recorded. -ENOENT. */
must_check int standing_read_place(int root, char id[NAME_MAX + 1]);
/* Calls fn with the id of the brick that each pending heal blames, until it fails. */
typedef int blame_fn(const char *brick_id, void *arg);
must_check int standing_each_blame(int root, blame_fn *fn, void *arg);
/* -EUCLEAN: it has pending heals from a volume of another name, which this one would not see. */
must_check int standing_check_blame(int root, const char *volume_name);
/* The brick is one of a new replica set. Returns 1 if it has contents. */
must_check int standing_found(int root);
/* The brick joins a set that has data. Whatever it contains does not count. */
must_check int standing_enlist(int root);
/* Before a replica starts: enlists it if it has been emptied, or is a copy of what it was. Returns
 * 1 if it did so. */
must_check int standing_check(int root);
/* After that, if it is known to have lost data: a set of such bricks waits for a decision. */
must_check int standing_note_loss(int root);
/* After that: records which brick of the volume this is. -EXDEV: it was another one before. */
must_check int standing_check_place(int root, const char *brick_id);
/* Before a brick of a dispersed set starts, which uses only the stamps. */
must_check int standing_keep_stamps(int root);
/* After that: records the epoch of the latest restore. -ESTALE: it has older files. */
must_check int standing_check_history(int root, const char *volume_id, int64_t restored_epoch);
/* The brick is no replica any more. */
must_check int standing_discard(int root);
