/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What bricks, mounts and other clients ask glusterd: their volume file, and word when it changes;
 * where a brick listens.
 *
 *     ret = rpc_server_register(server, &handshake_program);   // rpc_server_arg: struct glusterd
 *     watchers_tell(glusterd->watchers, before, now);          // after each change
 */
#pragma once

#include "mgmt/glusterd.h"
#include "rpc/server.h"

extern const struct rpc_program handshake_program, portmap_program;

must_check int watchers_new(struct glusterd *glusterd, struct watchers **ret_watchers);
void watchers_free(struct watchers *watchers); /* after the servers have stopped */
/* Those whose volume file is another one now fetch it again. */
void watchers_tell(struct watchers *watchers, const struct config *before,
                   const struct config *now);
/* The server's hook. */
void watcher_disconnected(struct rpc_conn *conn);
/* This client may stay: it is one of ours. */
void watcher_admit(struct watchers *watchers, struct rpc_conn *conn);
/* The clients that have a volfile without the login, owned: [{hostname, id, key, is-glusterfs}]. */
json_t *watchers_list(struct watchers *watchers);
/* So that the mounts of a host that has joined fetch their volfiles with its key. */
void watchers_close_keyless(struct watchers *watchers, const struct env_address *host);
