/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/leases/cache_identity.h"

#include "fop/cache_lease.h"
#include "xlators/protocol/server/session.h"

/* The answer ends when the brick would look the groups up again. */
static void groups_add(struct server *server, struct rpc_request *req,
                       struct cache_identity *identity)
{
    const uint64_t lifetime_ns = (uint64_t)server->gid_timeout_s * NS_PER_S;
    struct gids *gids = NULL;

    if (!gids_find(&server->gids, identity->uid, lifetime_ns, &gids)) {
        rpc_request_step_aside(req);
        gids = gids_of(&server->gids, identity->uid, lifetime_ns);
    }
    const uint64_t left_ns = gids_time_left_ns(&server->gids, identity->uid, gids, lifetime_ns);
    identity->replaces_groups = true;
    identity->valid_ms = (uint32_t)MIN(left_ns / NS_PER_MS, (uint64_t)identity->valid_ms);
    if (gids && gids->count > CACHE_GROUPS_MAX) {
        identity->valid_ms = 0;
    } else if (gids) {
        identity->group_count = gids->count;
        memcpy(identity->groups, gids->list, gids->count * sizeof(gids->list[0]));
    }
    gids_unref(gids);
}

void cache_identity_serve(struct rpc_request *req)
{
    struct session *user = rpc_conn_user(req->conn);
    struct call call;

    if (!user) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    AUTO(session) session = session_ref(user);
    struct server *server = session->server->state;
    const bool is_squashed = session_call(session, req, &call);
    struct cache_identity identity = { .valid_ms = CACHE_TERM_NS / NS_PER_MS,
                                       .uid = call.uid,
                                       .gid = call.gid,
                                       .replaces_groups = is_squashed };
    if (!is_squashed && server->manage_gids && call.uid != 0)
        groups_add(server, req, &identity);
    cache_identity_write(rpc_reply_begin(req), &identity);
    rpc_reply_send(req, NULL);
}
