/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The port mapper: a brick's path to its port. What a brick says of itself is a hint (bricks.h):
 * nobody can lead clients elsewhere with it. */
#include "core/log.h"
#include "mgmt/process/handshake.h"
#include "mgmt/process/handshake_request.h"
#include "mgmt/features/secure/secure.h"
#include "rpc/mgmt.h"

/* For a brick that is just being started: clients that are told "unknown" ask again after 3 s. */
#define START_PATIENCE_NS (2500 * NS_PER_MS)

static void serve_port(struct rpc_request *req)
{
    struct glusterd *glusterd = rpc_server_arg(rpc_conn_server(req->conn));
    const char *brick;
    uint16_t port = 0;

    if (brick_request_read(&req->body, &brick) < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    int ret = secure_refusal(glusterd, req->conn, NULL) ? -EACCES : 0;
    if (ret == 0)
        ret = bricks_port_wait(glusterd->bricks, brick, env_now_ns() + START_PATIENCE_NS, &port);
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, ret < 0 ? (uint32_t)-1 : 0);
    writer_u32(w, ret == -EACCES ? EACCES : 0);
    writer_u32(w, 0);
    writer_u32(w, port);
    rpc_reply_send(req, NULL);
}

static void serve_sign(struct rpc_request *req)
{
    struct glusterd *glusterd = rpc_server_arg(rpc_conn_server(req->conn));
    struct sign_request in;

    if (sign_request_read(&req->body, &in) < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    bool is_local = address_is_local(&glusterd->paths, rpc_conn_address(req->conn));
    if (!is_local)
        log_warn("management", 0, "%s is not a brick of this server: ignoring its port",
                 rpc_conn_peer(req->conn));
    else
        bricks_signed(glusterd->bricks, in.brick, in.port);
    if (is_local)
        watcher_admit(glusterd->watchers, req->conn);
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, is_local ? 0 : (uint32_t)-1);
    writer_u32(w, is_local ? 0 : EACCES);
    rpc_reply_send(req, NULL);
}

static const struct rpc_procedure procedures[] = {
    [1] = { .name = "PORTBYBRICK", .handler = serve_port },
    [4] = { .name = "SIGNIN", .handler = serve_sign },
    [5] = { .name = "SIGNOUT", .handler = serve_sign },
};
const struct rpc_program portmap_program = {
    .number = RPC_PORTMAP_PROGRAM,
    .version = RPC_PORTMAP_VERSION,
    .name = "Gluster Portmap",
    .procedures = procedures,
    .count = ARRAY_SIZE(procedures),
};
