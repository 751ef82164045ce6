/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides which client may hold which descriptor lease, grants it, and recalls it when it is no
 * longer allowed. */
#pragma once

#include "xlators/protocol/server/session.h"
#include "xlators/protocol/server/stages.h"

/* Serves a lease channel until it ends. Runs on the lane of the client's RPC connection. */
void lease_grant_serve(struct xlator *xl, int socket, struct rpc_conn *conn);
/* Recalls the descriptor leases that stand in the way of a migration or of a chmod. */
stage_fn lease_recall_stage;
/* Whether the client can write without the brick. Its locks must not go to others meanwhile. */
bool lease_grant_has_writer(const struct session *session) nowait;
/* The same without passthrough. A dead process has such a lease until its writes have ended. */
bool lease_grant_has_own_writer(const struct session *session) nowait;
