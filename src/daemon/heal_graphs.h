/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The graphs of a server's heal daemon. A volume has up to two: the healer, of the sets with a
 * brick here, and for a while an inspector, of all sets, which owns no brick and serves commands.
 *
 *     ret = heal_graphs_attach(graphs, "vms", HEAL_ALL_SETS, true);
 *     AUTO(heal_graph) graph = heal_graph_get(graphs, "vms", HEAL_ROLE_HEALER);
 */
#pragma once

#include <jansson.h>

#include "daemon/service.h"

struct heal_graphs;
struct heal_graph;

enum heal_role {
    HEAL_ROLE_HEALER,
    HEAL_ROLE_INSPECTOR,
    HEAL_ROLES
};

/* They last as long as the process, and so must args. NULL: no memory. */
struct heal_graphs *heal_graphs_new(const struct args *args) nowait;
/* Returns when the volume has a healer for these sets (rpc/heal_host.h), and no other.
 * -EAGAIN: that needs may_start. */
must_check int heal_graphs_attach(struct heal_graphs *graphs, const char *volume, int64_t sets,
                                  bool may_start);
/* Returns when its graphs have ended. volume NULL: all, for good. */
void heal_graphs_detach(struct heal_graphs *graphs, const char *volume);
/* The names of the volumes that have a healer, as a new array. */
json_t *heal_graphs_list(struct heal_graphs *graphs) nowait;

/* Both return a reference, or NULL. */
struct heal_graph *heal_graph_get(struct heal_graphs *graphs, const char *volume,
                                  enum heal_role role);
/* One with all sets of the volume. It starts an inspector if the healer lacks some. */
struct heal_graph *heal_graph_get_whole(struct heal_graphs *graphs, const char *volume);
struct service *heal_graph_service(struct heal_graph *graph) nowait;
void heal_graph_unref(struct heal_graph *graph) nowait; /* NULL is fine */
AUTO_DEFINE(heal_graph, heal_graph_unref)
