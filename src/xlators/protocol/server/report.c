/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the management daemon asks of a brick's clients: who they are, what they have open, what
 * they wait for. */
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/version.h"
#include "fop/file_users.h"
#include "fop/pause_wire.h"
#include "fop/peer_release.h"
#include "job/pacer.h"
#include "rpc/command.h"
#include "rpc/conn_flows.h"
#include "rpc/json_name.h"
#include "rpc/rdma.h"
#include "rpc/top_wire.h"
#include "xlators/protocol/server/compat/omission.h"
#include "xlators/protocol/server/leases/lease_admin.h"
#include "xlators/protocol/server/pause.h"
#include "xlators/protocol/server/session.h"
#include "xlators/protocol/server/top/file_users.h"

enum { FDS_MAX = 100000 }; /* that are told one by one */

struct report {
    json_t *list;
    unsigned fds; /* told so far */
    bool is_broken; /* no memory */
};

/* Takes the row. */
static void report_add(struct report *report, json_t *row)
{
    if (!row || json_array_append_new(report->list, row) < 0)
        report->is_broken = true;
}

static const char *version_of(const struct session *session)
{
    return client_is_glusterfs(session->client) ? "glusterfs" : session->version;
}

static void client_add(struct rpc_conn *conn, void *arg)
{
    const struct session *session = rpc_conn_user(conn);
    uint64_t received, sent;

    if (!session)
        return;
    rpc_conn_counts(conn, &received, &sent);
    bulk_inbox_count(&((struct server *)session->server->state)->bulk.store, &session->ticket,
                     &received, &sent);
    const struct keyring *keyring = &((struct server *)session->server->state)->keyring;
    const bool is_keyless = keyring->rules.state >= POOL_PERMISSIVE && !rpc_conn_key(conn);
    const bool has_recovered = env_now_ns() < session->recovery_shown_ns;
    report_add(arg, json_pack("{s:b, s:I, s:o*, s:o*, s:s*, s:s, s:I, s:I, s:i, s:s, s:b, s:s,"
                              " s:I, s:o*}",
                              "login", (int)session->client->trusted, "uid",
                              (json_int_t)session->uid, "recoveries",
                              has_recovered ? json_integer(session->recoveries) : NULL,
                              "keyless", is_keyless ? json_true() : NULL, "key", rpc_conn_key(conn),
                              "hostname", rpc_conn_peer(conn),
                              "read", (json_int_t)received, "written", (json_int_t)sent,
                              "op-version", session->client->op_version, "kind",
                              session->client->kind, "obeys-standing",
                              (int)!client_is_glusterfs(session->client),
                              "version", version_of(session), "pid",
                              (json_int_t)session->pid, "timed-sync",
                              session->has_timed_sync ? json_true() : NULL));
}

/* --- open files ------------------------------------------------------------------------------- */
static json_t *fds_list(struct report *report, const struct fdtable *table)
{
    json_t *fds = json_array();

    for (uint32_t i = 0; i < table->room && report->fds < FDS_MAX; i++) {
        const struct fd *fd = table->fds[i];
        if (!fd)
            continue;
        json_t *row = json_pack("{s:I, s:i, s:i, s:I}", "entry", (json_int_t)i, "pid", (int)fd->pid,
                                "refs", (int)fd->refs, "flags", (json_int_t)fd->flags);
        if (!row || json_array_append_new(fds, row) < 0)
            report->is_broken = true;
        report->fds++;
    }
    return fds;
}

static void fds_add(struct rpc_conn *conn, void *arg)
{
    struct session *session = rpc_conn_user(conn);

    if (!session)
        return;
    HOLD(&session->fds.mutex);
    report_add(arg, json_pack("{s:s, s:I, s:I, s:I, s:o}", "name", rpc_conn_peer(conn), "refs",
                              (json_int_t)session->fds.count, "max", (json_int_t)session->fds.room,
                              "first-free", (json_int_t)session->fds.lowest, "fds",
                              fds_list(arg, &session->fds)));
}

/* --- calls under way -------------------------------------------------------------------------- */
static void call_add(const struct rpc_request *req, void *arg)
{
    const struct session *session = rpc_conn_user(req->conn);
    const struct rpc_procedure *procedure = &req->program->procedures[req->procedure];

    report_add(arg, json_pack("{s:I, s:I, s:i, s:I, s:s, s:o}", "uid", (json_int_t)req->cred.uid,
                              "gid", (json_int_t)req->cred.gid, "pid", (int)req->cred.pid, "unique",
                              (json_int_t)req->xid, "op", procedure->name, "xlator",
                              name_to_json(session ? session->brick : "")));
}

static void calls_add(struct rpc_conn *conn, void *arg)
{
    rpc_conn_each_request(conn, call_add, arg);
}

static json_t *callpool(json_t *calls)
{
    return json_pack("{s:I, s:o}", "pending", (json_int_t)json_array_size(calls), "calls", calls);
}

static int metrics(struct server *server, json_t *answer)
{
    struct rpc_server_stats stats;

    rpc_server_get_stats(server->rpc, &stats);
    json_t *row = json_pack("{s:I, s:I, s:I, s:I}", "connections", (json_int_t)stats.connections,
                            "running", (json_int_t)stats.running, "blocking",
                            (json_int_t)stats.blocking, "held", (json_int_t)stats.held_bytes);
    return json_object_set_new(answer, "server", row) < 0 ? -ENOMEM : 0;
}

/* --- the answer ------------------------------------------------------------------------------- */
int server_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    static const struct {
        const char *what, *field;
        void (*add)(struct rpc_conn *conn, void *arg);
        json_t *(*wrap)(json_t *list);
    } reports[] = { { "clients", "clients", client_add, NULL },
                    { "client-list", "clients", client_add, NULL },
                    { "fd", "fd", fds_add, NULL },
                    { "callpool", "callpool", calls_add, callpool } };
    struct server *server = xl->state;

    /* storage/posix answers this. */
    if (strcmp(what, "disk-state") == 0) {
        omission_report(server, answer);
        brick_identity_report(xl, answer);
        refusals_report(&server->refusals, answer);
        lease_admin_report_bars(answer);
    }
    if (strcmp(what, "recall") == 0)
        return lease_admin_recall(xl, request, answer);
    if (strcmp(what, PAUSE_REQUEST) == 0)
        return pause_ask(server, request, answer);
    if (strcmp(what, "reset-caches") == 0) {
        const char *text = json_string_value(json_object_get(request, "gfid"));
        gfid_t gfid;
        cache_holders_reset(xl, text && gfid_parse(text, &gfid) == 0 ? &gfid : NULL);
        return 0;
    }
    if (strcmp(what, "rdma-port") == 0)
        return json_object_set_new(answer, what, json_integer(rpc_rdma_service_port(server->rdma)))
                   ? -ENOMEM : 0;
    if (strcmp(what, RELEASE_REQUEST) == 0)
        return json_object_set_new(answer, what, json_string(MORTAR_VERSION)) ? -ENOMEM : 0;
    if (strcmp(what, "link-wait-ms") == 0)
        return json_object_set_new(answer, what, json_integer(conn_waited_ns() / NS_PER_MS))
                   ? -ENOMEM : 0;
    if (strcmp(what, BUSY_TIME_REQUEST) == 0)
        return json_object_set_new(answer, what, json_integer(busy_time_total(&server->busy)))
                   ? -ENOMEM : 0;
    if (strcmp(what, TOP_REQUEST) == 0)
        return top_meter_ask(&server->top, serve_count_waiting, request, answer);
    if (strcmp(what, FILE_USERS_REQUEST) == 0)
        return file_users_report(xl, request, answer);
    if (strcmp(what, "metrics") == 0)
        return metrics(server, answer);
    for (size_t i = 0; i < ARRAY_SIZE(reports); i++) {
        if (strcmp(reports[i].what, what) != 0)
            continue;
        struct report report = { .list = json_array() };
        if (!report.list)
            return -ENOMEM;
        int ret = rpc_server_visit(server->rpc, reports[i].add, &report);
        json_t *field = reports[i].wrap ? reports[i].wrap(report.list) : report.list;
        if (json_object_set_new(answer, reports[i].field, field) < 0 || report.is_broken)
            ret = -ENOMEM;
        return ret;
    }
    return -EOPNOTSUPP;
}
