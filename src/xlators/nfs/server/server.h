/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* nfs/server, as the daemon uses it. Each exported volume needs an inode table of its own, so the
 * server runs one graph per subvolume, and the daemon's graph holds the server alone.
 *
 *     ret = nfs_volfile_top(volfile, &top);
 *     ret = graph_new(top, &config, &graph);  ...  ret = graph_init(graph);
 *     ret = nfs_server_export(graph->top, volfile, &config);
 *     ret = graph_start(graph);
 */
#pragma once

#include "graph/graph.h"
#include "rpc/command.h"

extern const struct xlator_type xlator_nfs_server;

bool nfs_volfile_is_server(const struct volfile *volfile) nowait;
/* A new volfile that holds only the server. */
must_check int nfs_volfile_top(const struct volfile *volfile, struct volfile **ret_top) nowait;
/* Adds, edits and removes exports to match the volfile. A volume that cannot be loaded is logged
 * and does not affect the others. Fails as graph_edit does when an edit should be retried. */
must_check int nfs_server_export(struct xlator *xl, const struct volfile *volfile,
                                 const struct graph_config *config);
/* graph_edit for the server's graph, then nfs_server_export. */
must_check int nfs_server_edit(struct xlator *xl, const struct volfile *volfile,
                               const struct graph_config *config);
/* For the control socket; see floating.h. Unlike `ask`, it does not wait for an edit. */
command_fn nfs_floating_command;
