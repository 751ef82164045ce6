/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides which client may hold which descriptor lease, grants it, and recalls it when it is no
 * longer allowed. */
#pragma once

#include "xlators/protocol/server/session.h"

/* Serves a lease channel until it ends. Runs on the lane of the client's RPC connection. */
void lease_grant_serve(struct xlator *xl, int socket, struct rpc_conn *conn);
/* Before an OPEN, outside the gate: recalls the leases of a file that rebalance is about to move.
 * -EBUSY: one is still out. */
must_check int lease_grant_before_open(const struct call *call, const struct inode *inode);
/* Around a chmod that sets set-ID bits. The kernel of a mount that writes in passthrough would not
 * learn of them, and so would not clear them. -ETXTBSY: another client has the file open that way.
 * The end is due in any case. */
must_check int lease_grant_set_id_begin(const struct session *session, const struct inode *inode);
void lease_grant_set_id_end(void) nowait;
/* Whether the client can write without the brick. Its locks must not go to others meanwhile. */
bool lease_grant_has_writer(const struct session *session) nowait;
