/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Serves the peer port.
 * Promises: a caller whose key is not a member's can only greet this server, and make it join a
 *           pool if it accepts that host and has no peers and no volumes. Membership is checked on
 *           every request. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/config/records/access.h"
#include "mgmt/pool/peer_accept.h"
#include "mgmt/pool/peer_parts.h"

enum {
    STRANGER_S = 60,
    STRANGER_REQUESTS_MAX = 128,
    STRANGERS_MAX = 2 * MEMBERS_MAX,
    MEMORY_MAX = 64 << 20,
};

static bool is_member(struct peers *peers, const char *key)
{
    AUTO(config) config = pool_get(peers->glusterd->pool);
    struct peer_hello hello;

    if (!members_are_unformed(&config->members))
        return members_find_key(&config->members, key);
    for (unsigned i = 0; i < config->members.count; i++) {
        const gfid_t *node = &config->members.list[i].node;
        if (peers_state(peers, node, &hello) >= PEER_REJECTED && gfid_equal(node, &hello.node) &&
            strcmp(hello.key, key) == 0)
            return true;
    }
    return false;
}

/* Without a reply to its hello, it takes this server for disconnected. */
static bool is_too_old(struct peers *peers, const char *key)
{
    AUTO(config) config = pool_get(peers->glusterd->pool);
    struct peer_hello hello;

    for (unsigned i = 0; i < config->members.count; i++)
        if (peers_state(peers, &config->members.list[i].node, &hello) == PEER_TOO_OLD &&
            strcmp(hello.key, key) == 0)
            return true;
    return false;
}

static bool is_unused(const struct config *config)
{
    return config_is_alone(config) && config->volume_count == 0;
}

static bool may_invite(struct peers *peers, struct rpc_conn *conn)
{
    AUTO(config) config = pool_get(peers->glusterd->pool);

    return is_unused(config) && peer_is_accepted(peers->glusterd, conn) &&
           peer_is_certified(peers, rpc_conn_address(conn));
}

static json_t *serve_hello(struct peers *peers, struct rpc_conn *conn, const json_t *request)
{
    struct pool *pool = peers->glusterd->pool;
    const gfid_t caller = uuid_field(request, "node");
    const char *host = command_text(request, "host", NULL);
    const bool is_joinable = may_invite(peers, conn);
    AUTO(config) config = pool_get(pool);
    struct peer_hello hello = {
        .node = config->node,
        .epoch = config->members.epoch,
        .index = config->index,
        .log = pool_status(pool),
        .lists_us = members_find(&config->members, &caller),
        .accepts_us = is_member(peers, rpc_conn_tls_name(conn)),
        .is_unused = is_unused(config),
        .is_joinable = is_joinable,
    };

    snprintf(hello.key, sizeof(hello.key), "%s", pool_key(pool));
    if (host && hello.is_unused && !address_is_unprivileged(rpc_conn_address(conn)) &&
        !peer_is_accepted(peers->glusterd, conn))
        address_host(rpc_conn_address(conn), hello.unaccepted_address);
    if (hello.accepts_us || is_joinable) /* lifts the limits for strangers */
        rpc_conn_set_user(conn, peers);
    if (host && (is_joinable || hello.accepts_us)) {
        address_format_host(rpc_conn_address(conn), hello.our_name, sizeof(hello.our_name));
        if (hosts_share_address(host, hello.our_name))
            snprintf(hello.our_name, sizeof(hello.our_name), "%s", host);
    }
    if (hello.accepts_us || members_are_unformed(&config->members))
        peers_heard_from(peers, &caller);
    return peer_hello_to_json(&hello);
}

static json_t *dispatch(struct peers *peers, struct rpc_request *req, const json_t *request)
{
    const char *name = command_text(request, "command", "");
    const char *key = rpc_conn_tls_name(req->conn);
    const json_t *message = json_object_get(request, "message");
    const bool is_from_member = is_member(peers, key);

    if (is_too_old(peers, key))
        return command_error(-1, EPROTONOSUPPORT, "The caller " PEER_TOO_OLD_TEXT ". %s",
                             PEER_UPGRADE_ADVICE);
    if (strcmp(name, "hello") == 0)
        return serve_hello(peers, req->conn, request);
    if (strcmp(name, "install") == 0 && (is_from_member || may_invite(peers, req->conn))) {
        int ret = peer_epoch_install(peers, message, is_from_member);
        if (ret == 0 && !is_from_member && accepted_hosts_write(peers->glusterd, NO_HOST) < 0)
            log_warn("pool", 0, "cannot clear the list of 'gluster peer accept'");
        return ret < 0 ? command_error(-1, -ret, "%s", strerror(-ret)) : command_ok();
    }
    if (!is_from_member)
        return command_error(-1, EPERM, "The caller is not a member of this pool");
    rpc_conn_set_user(req->conn, peers);
    if (strcmp(name, "log") == 0) {
        pool_receive(peers->glusterd->pool, key, message);
        return command_ok();
    }
    if (strcmp(name, "export") == 0)
        return pool_export(peers->glusterd->pool);
    if (strcmp(name, "step") != 0)
        return command_error(-1, EOPNOTSUPP, "unknown command '%.100s'", name);
    rpc_request_step_aside(req);
    return peers->callbacks->serve_step(peers->glusterd, request);
}

static json_t *part_serve(struct peers *peers, struct rpc_request *req, const json_t *part)
{
    const char *key = rpc_conn_tls_name(req->conn);
    json_auto_t *request = NULL;

    if (!is_member(peers, key) && !may_invite(peers, req->conn))
        return command_error(-1, EPERM, "The caller is not a member of this pool");
    int ret = transfer_receive(&peers->transfers, key, part, &request);
    if (ret < 0)
        return command_error(-1, -ret, "%s", strerror(-ret));
    return request ? dispatch(peers, req, request) : command_ok();
}

static void on_disconnected(struct rpc_conn *conn)
{
    struct peers *peers = rpc_server_arg(rpc_conn_server(conn));

    transfer_discard(&peers->transfers, rpc_conn_tls_name(conn) ?: "");
}

static void serve(struct rpc_request *req)
{
    json_auto_t *request = NULL;
    uint8_t *bytes;
    uint32_t count;

    if (reader_opaque(&req->body, PEER_MESSAGE_BYTES_MAX, &bytes, &count) < 0 ||
        command_parse((const char *)bytes, count, &request) < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    struct peers *peers = rpc_server_arg(rpc_conn_server(req->conn));
    const bool is_part = strcmp(command_text(request, "command", ""), "part") == 0;
    json_auto_t *reply = is_part ? part_serve(peers, req, request) : dispatch(peers, req, request);
    AUTO_FREE char *text = json_dumps(reply, JSON_COMPACT);
    if (!text || strlen(text) > PEER_MESSAGE_BYTES_MAX) {
        rpc_reply_error(req, RPC_SYSTEM_ERR);
        return;
    }
    writer_opaque(rpc_reply_begin(req), text, (uint32_t)strlen(text));
    rpc_reply_send(req, NULL);
}

int peer_server_new(struct peers *peers)
{
    static const struct rpc_procedure procedures[] = {
        [COMMAND_RUN] = { .name = "RUN", .handler = serve },
    };
    static const struct rpc_program program = {
        .number = COMMAND_PROGRAM,
        .version = COMMAND_VERSION,
        .name = "Mortar pool",
        .procedures = procedures,
        .count = ARRAY_SIZE(procedures),
    };
    const struct rpc_server_config config = {
        .name = "pool",
        .arg = peers,
        .stranger_s = STRANGER_S,
        .stranger_requests_max = STRANGER_REQUESTS_MAX,
        .strangers_max = STRANGERS_MAX,
        .memory_max = MEMORY_MAX,
        .tcp = { .keepalive_s = 10, .interval_s = 2, .count = 5 },
        .disconnected = on_disconnected,
    };

    int ret = rpc_server_new(&config, &peers->server);
    if (ret < 0)
        return ret;
    rpc_server_set_tls(peers->server, peers->tls);
    return rpc_server_register(peers->server, &program);
}
