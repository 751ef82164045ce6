/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick may expect of a client. protocol/server sets it at the handshake, and GlusterFS's
 * client has none of it. Whether a write of a sharded file is repeated depends on the client's
 * graph, so each request says that itself (SHARD_REPEATS_KEY). */
#pragma once

#include <stdbool.h>

struct abilities {
    bool resume;                  /* its session outlives a connection, as in every Mortar */
    bool obey_standing;           /* it leaves an unfilled brick out of its quorum */
    _Atomic bool follow_topology; /* it repeats a request after -FOP_OUTDATED */
    bool reserve_quota;           /* it reserves space before it writes */
    bool reserve_for_owners;      /* also under the limits of users and groups */
    bool finish_truncate;         /* it notices an unfinished truncate of a sharded file */
    bool notice_blame; /* it stops reading a connected brick that another client blames */
};
