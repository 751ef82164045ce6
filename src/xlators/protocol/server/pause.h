/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Has the clients pause before this brick stops for its move (client/connection/pause.h). */
#pragma once

#include "xlators/protocol/server/session.h"

/* PAUSE_REQUEST, with the verb "check", "pause" or "resume". If the answer names an "older" client,
 * which is GlusterFS's and cannot pause, or a "busy" one, which has not done so in time, no client
 * is paused. */
must_check int pause_ask(struct server *server, const struct json_t *request,
                         struct json_t *answer);
void serve_paused(struct rpc_request *req);
