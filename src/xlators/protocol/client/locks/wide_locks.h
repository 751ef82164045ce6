/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* While the brick has widened an owner's fcntl lock to the whole file, that owner's further locks
 * and unlocks are answered by cache/wide_requests.c (docs/spec/mortar-wide-locks.md). The table of
 * locks has the true ranges throughout, so no other part of the client sees a wide lock. */
#pragma once

#include "graph/handover/translators.h"
#include "xlators/protocol/client/files/remote_fd.h"

/* Under remote->mutex. */
struct wide_lock {
    LIST_ENTRY(wide_lock) link;
    struct remote *remote;
    struct inode *inode; /* referenced */
    struct lkowner owner;
    const struct remote_fd *rfd; /* through which it was taken; NULL once that is released */
    int64_t number;              /* of rfd at that time */
    struct cache_term term;      /* when it was requested */
    uint32_t type;
    uint64_t used_ns;
    bool is_requested; /* a request to widen it is under way */
    bool is_ending;
    bool has_surplus; /* the brick may have more than the true ranges */
    bool is_in_doubt; /* it may have been sent on another connection, even to GlusterFS */
    struct fcond changed;
};

#define for_each_wide_lock(wide, remote)                                                           \
    for (struct wide_lock *wide = LIST_FIRST(&(remote)->wide.list); (wide);                        \
         (wide) = LIST_NEXT(wide, link))

/* The fiber of a new record. It narrows the lock at its end, and frees the record. */
void wide_lock_run(void *arg);
void wide_lock_end_locked(struct wide_lock *wide) nowait;
/* Has the file's wide locks narrowed, and answers nothing more from them. owner NULL: anybody's. */
void wide_locks_end_locked(struct remote *remote, const gfid_t *gfid, const struct lkowner *owner)
    nowait;
/* The brick drops the locks of this open file by itself. */
void wide_locks_released_locked(struct remote *remote, const struct remote_fd *rfd) nowait;
/* Leaves them to a successor, as owners whose locks at the brick are in doubt. */
void wide_locks_save_locked(struct handover *state, struct remote *remote);
/* Waits for the background work, once the connection has ended. */
void wide_locks_stop(struct remote *remote);
void wide_locks_dump(struct remote *remote, struct dump *dump) nowait;
