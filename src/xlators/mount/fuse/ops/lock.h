/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who holds locks through which handle, so that close(2) and the last close give them back.
 *
 *     handle_owner_remove(handle, owner);     // FLUSH: the process closes, all its locks are off
 *     handle_release(fuse, handle);           // RELEASE: it is going to be closed, and then
 *     handle_unlock_all(fuse, handle);        // flock(2) and open-file-description locks are off
 */
#pragma once

#include "xlators/mount/fuse/crash/lock_ranges.h"
#include "xlators/mount/fuse/kernel/request.h"

enum {
    LK_GET = 0,
    LK_SET = 1,
    LK_SET_WAIT = 2
}; /* lk_args.cmd */

/* true: that owner had taken locks through this handle. */
bool handle_owner_remove(struct handle *handle, uint64_t owner) nowait;
/* The kernel gives it back; the request that says so still holds it. From now on, who asks for a
 * lock of the file waits until its own are given back. */
void handle_release(struct fuse *fuse, struct handle *handle) nowait;
/* Unlocks for the owners that are left. Nobody else holds it any more. */
void handle_unlock_all(struct fuse *fuse, struct handle *handle);
/* Somebody on this mount has locked the file since we know it. */
bool inode_was_locked(const struct fuse *fuse, struct inode *inode) nowait;

/* See pages/shared_memory.h. The mark ends with the handle. */
void lock_mark_if_mapped(struct fuse *fuse, struct handle *handle);

/* After a crash: asks the bricks for a lock that the dead process had (graph/lineage.h). */
must_check int lock_inherit(struct fuse *fuse, struct call *call, struct handle *handle,
                            const struct range_lock *lock);

void locks_handle_transfer(struct handover *state, struct fuse *fuse, struct handle *handle) nowait;
