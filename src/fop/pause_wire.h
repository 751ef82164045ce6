/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Clients pause while a brick moves (docs/spec/mortar-placement.md). */
#pragma once

#define PAUSE_REQUEST "pause-clients"   /* from glusterd to protocol/server */
#define MOVING_OPTION "brick-is-moving" /* of protocol/client */
#define PAUSE_RECONNECTING UINT64_MAX   /* in PAUSED: the client closes, and will be back */

/* Procedures of TOPOLOGY_PROGRAM. Each has the pause's ID as its argument. */
enum {
    TOPOLOGY_PAUSE = 3, /* a callback; the ID 0 ends the pause */
    TOPOLOGY_PAUSED = 4,
};
