/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Server quorum: a volume with `cluster.server-quorum-type server` has bricks only on servers that
 * reach enough of the pool. */
#pragma once

#include "mgmt/config/config.h"

struct glusterd;

enum server_quorum {
    SERVER_QUORUM_MET,
    SERVER_QUORUM_DOUBTFUL, /* missing only briefly so far: bricks keep running, but none starts */
    SERVER_QUORUM_LOST,     /* bricks stop */
};

bool server_quorum_applies(const struct volume *volume) nowait;
bool server_quorum_is_met(const struct config *config, unsigned reachable, unsigned total) nowait;
/* Counts the servers that are reachable now, and tells the bricks' supervisor. */
enum server_quorum server_quorum_update(struct glusterd *glusterd, const struct config *config)
    nowait;
