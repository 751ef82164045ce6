/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Blocked lock requests. The client is told NLM_BLOCKED, a fiber waits at the bricks in its place
 * and then calls the client back. A client that misses the call repeats its request.
 *
 * All functions need the owner's mutex. */
#pragma once

#include "xlators/nfs/server/locks.h"

/* Takes over what `args` has allocated. -ENOLCK: too many are waiting. */
must_check int nfs_waiter_start_locked(struct nfs_owner *owner, const struct lock *lock,
                                       nlm_lock *args, const char *local_address);
/* Call it for each lock request. Returns whether the same request is waiting already. */
bool nfs_waiters_note_request_locked(struct nfs_owner *owner, const struct lock *lock) nowait;
/* lock NULL: all of the owner's. */
void nfs_waiters_cancel_locked(struct nfs_owner *owner, const struct lock *lock) nowait;
