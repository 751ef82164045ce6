/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* While the brick has widened an owner's fcntl lock to the whole file, that owner's further locks
 * and unlocks are answered here (docs/spec/mortar-wide-locks.md). The table of locks has the true
 * ranges throughout, so no other part of the client sees a wide lock. */
#pragma once

#include <sys/queue.h>

#include "core/sync.h"
#include "graph/fop_call.h"

struct handover;
struct remote;
struct remote_fd;

/* Under remote->mutex. */
struct wide_locks {
    LIST_HEAD(, wide_lock) list;
    LIST_HEAD(, lock_user) users; /* the requests under way that may change an owner's locks */
    unsigned count;
    struct fcond ended; /* a wide lock, or a request for one */
    uint64_t granted, local_answers;
};

/* Sends an LK or FLUSH to the brick. ends_wide_lock: the FLUSH is needed for that. */
typedef int lock_send_fn(struct remote *remote, struct call *call, enum fop op, const void *args,
                         void *reply, bool ends_wide_lock);

/* Serves an LK or FLUSH here, or through `forward`. */
int wide_locks_call(struct remote *remote, struct call *call, enum fop op, const void *args,
                    void *reply, lock_send_fn *forward);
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
