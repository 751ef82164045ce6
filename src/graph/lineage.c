/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/lineage.h"

#include "graph/gate.h"
#include "graph/graph.h"

void lineage_settle(struct graph *graph)
{
    if (!atomic_exchange(&graph->lineage.is_inheriting, false))
        return;
    graph_enter(graph);
    /* Where it fails, the old locks yield as those of any silent client do. */
    (void)graph_ask(graph, LINEAGE_SETTLE_REQUEST, NULL, NULL);
    graph_leave(graph);
}
