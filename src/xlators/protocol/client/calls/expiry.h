/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes that must not reach the brick late (SEND_BEFORE_KEY in fop/keys.def). Queues on a slow
 * link can delay them for any time, so each carries a deadline by the brick's own clock. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

/* With the reply to each handshake. */
void remote_expiry_connected(struct remote *remote, const struct dict *answer) nowait;
/* Before each attempt. If it sets *ret_xdata, that is the caller's and replaces the request's.
 * -ETIME: it is too late. -ENOTCONN: the connection has ended. */
must_check int remote_expiry_check(struct remote *remote, const struct call *call, enum fop op,
                                   const void *args, uint32_t generation, struct dict **ret_xdata);
/* The brick has refused such a request. Our clock may have stood still. */
void remote_expiry_missed(struct remote *remote) nowait;
