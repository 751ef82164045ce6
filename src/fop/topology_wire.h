/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The topology epoch in volfiles and on the wire (docs/spec/mortar-topology.md). */
#pragma once

#include <errno.h>

#define TOPOLOGY_OPTION "topology-epoch" /* of protocol/client and protocol/server */

enum {
    TOPOLOGY_PROGRAM = 1297044084,
    TOPOLOGY_VERSION = 1,
    TOPOLOGY_ANNOUNCE = 1,
    TOPOLOGY_NOTICE = 2,     /* a callback: the client's epoch is about to end */
    FOP_OUTDATED = ERESTART, /* the request was not run, because the client's graph is outdated */
};
