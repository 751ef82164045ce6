/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds out which programs have lost a lock to another client, before any change of theirs is sent
 * (graph/locks/watch.h). former_holders.h says who they are, and what follows.
 *
 * Each event that may have cost a lock counts as a doubt. A handle's locks are in doubt until the
 * bricks have confirmed them after the latest one. Only those who work under them wait for that. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

void lock_doubts_init(struct fuse *fuse) nowait;

static inline bool lock_doubts_exist(const struct fuse *fuse)
{
    return fuse->crash.settled_doubts != fuse->crash.watch.doubts;
}

/* Around a request for a lock. The second is for a grant, after lock_ranges_note. */
uint32_t lock_doubts_request_begin(struct fuse *fuse, struct handle *handle) nowait;
void lock_doubts_request_end(struct fuse *fuse, uint32_t begun) nowait;

/* All that follow run inside the gate. */

/* Before a change, which may go through fd. Fails as lock_watch.admit. */
must_check int lock_doubts_settle(struct fuse *fuse, pid_t thread, struct fd *fd);
/* Before the handle gives up locks, under which changes may still be queued. */
void lock_doubts_settle_unlock(struct fuse *fuse, struct handle *handle);
/* Now and then, outside the gate: for the holders that change nothing, or do so unseen. */
void lock_doubts_review(struct fuse *fuse);
