/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The bulk program. A client's connection may use only the ticket with which it has joined.
 * Another brick's may push for any ticket that it has been given, and do nothing else. */
#include "xlators/protocol/server/auth.h"
#include "xlators/protocol/server/session.h"

enum role {
    ROLE_CLIENT = 1,
    ROLE_BRICK,
};

static struct xlator *xlator_of(const struct rpc_request *req)
{
    return rpc_server_arg(rpc_conn_server(req->conn));
}

static struct server_bulk *bulk_of(const struct rpc_request *req)
{
    return &((struct server *)xlator_of(req)->state)->bulk;
}

static void reply(struct rpc_request *req, int result, struct payload *data)
{
    bulk_reply_encode(rpc_reply_begin(req), result);
    rpc_reply_send(req, result < 0 ? NULL : data);
}

/* The rules for the pool's own clients apply. */
static int brick_authenticate(const struct rpc_request *req, const struct bulk_join *join)
{
    const struct xlator *xl = xlator_of(req);
    const struct auth_request request = {
        .brick = join->brick,
        .subdir = "/",
        .user = join->user,
        .password = join->password,
        .peer = rpc_conn_address(req->conn),
        .tls_name = rpc_conn_tls_name(req->conn),
        .allow_insecure = ((const struct server *)xl->state)->allow_insecure,
    };
    bool is_trusted = false;
    struct rights rights;

    if (keyring_admit(&((struct server *)xl->state)->keyring, req->conn, "/", &rights) ||
        rights.is_client)
        return -EACCES;
    return auth_decide(xl, &request, &is_trusted) == AUTH_ACCEPT && is_trusted ? 0 : -EACCES;
}

static void serve_join(struct rpc_request *req)
{
    struct bulk_join join;
    int ret = bulk_join_decode(&req->body, &join);

    if (ret == 0 && (rpc_conn_user(req->conn) || rpc_conn_role(req->conn)))
        ret = -EISCONN;
    if (ret < 0)
        return reply(req, ret, NULL);
    const enum role role = gfid_is_null(&join.ticket) ? ROLE_BRICK : ROLE_CLIENT;
    ret = role == ROLE_BRICK ? brick_authenticate(req, &join)
                             : bulk_inbox_join(&bulk_of(req)->store, &join.ticket, req->conn);
    if (ret == 0)
        rpc_conn_dedicate(req, role);
    reply(req, ret, NULL);
}

static void serve_push(struct rpc_request *req)
{
    struct server_bulk *bulk = bulk_of(req);
    struct bulk_push push;
    unsigned further = 0;
    int ret = bulk_push_decode(&req->body, req->payload.bytes, &push);

    if (ret == 0 && rpc_conn_role(req->conn) != ROLE_BRICK &&
        !bulk_inbox_is_joined_by(&bulk->store, &push.name.ticket, req->conn))
        ret = -EACCES;
    if (ret == 0)
        ret = bulk_store_put_slice(&bulk->store, &push, &req->payload);
    if (ret < 0)
        return reply(req, ret, NULL);
    count_add(&bulk->pushed_bytes, req->payload.bytes);
    count_add(&bulk->whole_payloads, req->payload.bytes > bulk_slice_bytes(push.name.bytes));
    if (push.hops > 0) {
        rpc_request_step_aside(req);
        further = relay_forward(&bulk->relay, &push, &req->payload);
        count_add(&bulk->relayed_bytes, further ? req->payload.bytes : 0);
    }
    reply(req, 1 + (int)further, NULL);
}

static void serve_pull(struct rpc_request *req)
{
    struct server_bulk *bulk = bulk_of(req);
    struct payload data = { 0 };
    struct bulk_name name;
    int ret = bulk_name_decode(&req->body, &name);

    if (ret == 0 && !bulk_inbox_is_joined_by(&bulk->store, &name.ticket, req->conn))
        ret = -EACCES;
    if (ret == 0)
        ret = bulk_store_take(&bulk->store, &name.ticket, name.number, &data);
    if (ret < 0)
        return reply(req, ret, NULL);
    bulk_store_release(&bulk->store, ret); /* admission control counts it now, as name.bytes */
    count_add(&bulk->pulled_bytes, data.bytes);
    rpc_reply_set_flow(req, name.flow);
    reply(req, data.bytes == name.bytes ? rpc_conn_take_full(req->conn) : -ENOMSG, &data);
    payload_fini(&data);
}

void server_bulk_dump(struct server_bulk *bulk, struct dump *dump)
{
    dump_value(dump, "bulk-memory", "%lu", (unsigned long)bulk_store_bytes(&bulk->store));
    dump_value(dump, "bulk-pushed-bytes", "%lu", (unsigned long)bulk->pushed_bytes);
    dump_value(dump, "bulk-relayed-bytes", "%lu", (unsigned long)bulk->relayed_bytes);
    dump_value(dump, "bulk-pulled-bytes", "%lu", (unsigned long)bulk->pulled_bytes);
    dump_value(dump, "bulk-whole-payloads", "%lu", (unsigned long)bulk->whole_payloads);
    dump_value(dump, "bulk-missing-payloads", "%lu", (unsigned long)bulk->missing_payloads);
}

static const struct rpc_procedure procedures[] = {
    [BULK_JOIN] = { .name = "JOIN", .handler = serve_join },
    [BULK_PUSH] = { .name = "PUSH",
                    .handler = serve_push,
                    .payload_fixed = BULK_PUSH_FIXED,
                    .payload_size_at = BULK_PUSH_SIZE_AT },
    [BULK_PULL] = { .name = "PULL",
                    .handler = serve_pull,
                    .flags = RPC_INLINE,
                    .reply_size_at = BULK_PULL_SIZE_AT },
};

const struct rpc_program server_bulk_program = {
    .number = BULK_PROGRAM,
    .version = BULK_VERSION,
    .name = "Mortar bulk",
    .procedures = procedures,
    .count = ARRAY_SIZE(procedures),
};
