/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's client goes on reading a brick for as long as it is connected to it, although others
 * have blamed that brick meanwhile. So a brick has either such clients, or clients that omit it
 * because it is sidelined, and never both. Whichever kind came first stays. */
#pragma once

#include "graph/fop_call.h"

struct json_t;
struct server;
struct session;

/* The last step of a handshake. -EAGAIN: this client is GlusterFS's, and others omit the brick. */
must_check int omission_admit(struct session *session) nowait;
/* The session's connection has ended. */
void omission_leave(struct session *session) nowait;
/* Serves a STANDING_GET with OMIT_KEY. -EBUSY: GlusterFS's clients are connected. */
must_check int omission_serve(struct session *session, const struct ipc_args *in,
                              struct ipc_reply *out) nowait;
/* For glusterd's health report. */
void omission_report(const struct server *server, struct json_t *answer) nowait;
