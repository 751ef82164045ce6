/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Requests for a lock that may have to wait, and whose callers may stop waiting. */
#pragma once

#include "graph/handover/translators.h"
#include "xlators/protocol/client/connection/exchange.h"

bool lock_may_wait(enum fop op, const void *args) nowait;
/* remote_exchange for such a request. Its caller can leave: a late grant is given back. */
must_check int left_lock_exchange(struct remote *remote, struct call *call, enum fop op,
                                  const void *args, const int64_t numbers[2], struct visit *visit,
                                  void *reply, enum fate *ret_fate);
/* Something of that owner's is about to be given back: what the brick may have granted him before
 * that is none. */
void left_locks_undo_locked(struct remote *remote, const struct lkowner *owner, const gfid_t *gfid)
    nowait;
/* Gives back locks whose callers had left when their connection ended; is_kept: the brick still
 * has them. */
void remote_locks_give_back(struct remote *remote, uint32_t generation, bool is_kept) nowait;
void left_locks_save_locked(struct handover *state, struct remote *remote) nowait;
