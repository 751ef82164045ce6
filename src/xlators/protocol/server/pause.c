/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/pause.h"

#include <endian.h>

#include "fop/pause_wire.h"
#include "rpc/json_fields.h"

#define CONFIRM_LIMIT_NS (5 * NS_PER_S)
#define POLL_NS (10 * NS_PER_MS)

/* Self-heal acknowledges nothing to an application, and must go on answering glusterd. Only the
 * sessions of Mortar's clients know their connection. */
static bool must_pause(const struct session *session)
{
    return (session->conn || client_is_glusterfs(session->client)) &&
           strcmp(session->client->kind, "glustershd") != 0;
}

static json_t *glusterfs_find(struct server *server)
{
    const struct session *session;
    HOLD(&server->kept.mutex);

    LIST_FOREACH(session, &server->kept.every, of_server)
    {
        if (must_pause(session) && client_is_glusterfs(session->client))
            return json_string(session->client->address);
    }
    return NULL;
}

/* Sends the ID to each client that lacks it. Returns whether all have confirmed it. */
static bool clients_notify(struct server *server, uint64_t id, json_t *answer)
{
    const uint64_t wire = htobe64(id);
    struct session *session;
    bool is_confirmed = true;
    HOLD(&server->kept.mutex);

    LIST_FOREACH(session, &server->kept.every, of_server)
    {
        if (!must_pause(session))
            continue;
        if (session->conn && session->epoch.pause_sent != id &&
            rpc_callback(session->conn, TOPOLOGY_PROGRAM, TOPOLOGY_VERSION, TOPOLOGY_PAUSE, &wire,
                         sizeof(wire)) >= 0)
            session->epoch.pause_sent = id;
        if (id && session->epoch.pause_confirmed != id) {
            field_put(answer, "busy", json_string(session->client->address));
            is_confirmed = false;
        }
    }
    return is_confirmed;
}

int pause_ask(struct server *server, const json_t *request, json_t *answer)
{
    const uint64_t until_ns = env_now_ns() + CONFIRM_LIMIT_NS, id = until_ns;
    json_t *glusterfs = glusterfs_find(server);

    if (glusterfs)
        field_put(answer, "older", glusterfs);
    while (!glusterfs && field_is(request, "verb", "pause") && env_now_ns() < until_ns) {
        json_object_del(answer, "busy");
        if (clients_notify(server, id, answer))
            return json_object_set_new(answer, "paused", json_true()) < 0 ? -ENOMEM : 0;
        env_sleep(POLL_NS);
    }
    if (!field_is(request, "verb", "check"))
        clients_notify(server, 0, answer);
    return 0;
}

void serve_paused(struct rpc_request *req)
{
    struct session *session = rpc_conn_user(req->conn);
    uint64_t id;

    if (!session || reader_u64(&req->body, &id) < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    session->epoch.pause_confirmed = id;
    (void)rpc_reply_begin(req);
    rpc_reply_send(req, NULL);
}
