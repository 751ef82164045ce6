/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* While the link to a brick is full, large payloads take a second connection, so that they delay
 * no request (docs/spec/mortar-bulk.md). Every request stays on the main connection. */
#pragma once

#include "xlators/protocol/client/calls/request.h"

/* remote_exchange with the numbers of the fds in args, and what has to be remembered of a
 * success. */
must_check int remote_attempt(struct remote *remote, struct call *call, enum fop op,
                              const void *args, void *reply, struct visit *visit,
                              enum fate *ret_fate);

must_check int remote_bulk_init(struct remote *remote);
void remote_bulk_configure(struct remote *remote, const struct option_set *set) nowait;
/* With the reply to each handshake. */
void remote_bulk_connected(struct remote *remote, const struct dict *answer, uint32_t generation)
    nowait;
void remote_bulk_dump(struct remote *remote, struct dump *dump);
/* The translator's push_ticket and push hooks. */
bool remote_push_ticket(struct xlator *xl, gfid_t *ret_ticket) nowait;
void remote_push(struct xlator *xl, struct push *push, unsigned first, unsigned count);
