/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A mount's processes, of which each succeeds one that has crashed. A successor has new sessions,
 * and inherits the locks of the old ones (docs/spec/mortar-handover.md#locks).
 *
 *     graph->lineage = ...;  graph_start(graph);     // each brick ends the old requests
 *     fop_lk(...);                                   // with INHERIT_KEY, for each lock
 *     lineage_settle(graph);                         // each brick ends the old sessions
 */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

#include "core/uuid.h"

#define LINEAGE_SETTLE_REQUEST "settle-lineage" /* for xlator_type.ask */

enum {
    LINEAGE_SETTLED = 2 /* the version in a SET_LK_VER that says so */
};

struct graph;

struct lineage {
    gfid_t secret;       /* null: this process will have no successor */
    uint32_t generation; /* its predecessors */
    _Atomic bool is_inheriting;
    /* Kept by protocol/client: */
    _Atomic uint64_t boots; /* a digest of the connected bricks, and of their hosts' boots */
    _Atomic uint32_t unsupported_bricks; /* GlusterFS's, which know no lineages */
};

/* Gives up all that has not been inherited. A disconnected brick hears of it when it returns. */
void lineage_settle(struct graph *graph);
