/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Clients of the active epoch go on until a newer client wants to change something. That one waits
 * while they finish their operations and switch. Those that do not are disconnected, so that no
 * connection of a Mortar client turns from served to refused in the middle of a transaction.
 * GlusterFS clients stay connected: their next graph takes over the locks from this connection. */
#include "xlators/protocol/server/epoch.h"

#include <endian.h>
#include <fcntl.h>

#include "core/guards.h"
#include "fop/keys.h"
#include "fop/lock_commands.h"
#include "fop/pause_wire.h"
#include "fop/peer_release.h"
#include "xlators/protocol/server/pause.h"
#include "xlators/protocol/server/session.h"

#define QUIET_NS (2 * NS_PER_S)        /* with no change: an older client is between operations */
#define HOLD_MAX_NS (8 * NS_PER_S)     /* that a newer client waits for busy older ones */
#define GRACE_NS (12 * NS_PER_S)       /* after this an old epoch ends as if somebody waited */
#define UNCONFIRMED_NS (30 * NS_PER_S) /* see forget_unconfirmed_locked */
#define NOTICE_NS (200 * NS_PER_MS)    /* for a notice to take effect */
#define POLL_NS (10 * NS_PER_MS)

static struct server *server_of(const struct session *session)
{
    return session->server->state;
}

static void learn_locked(struct epochs *epochs, int64_t epoch)
{
    if (epoch <= epochs->known)
        return;
    if (epochs->known == epochs->active)
        epochs->known_ns = env_now_ns();
    epochs->known = epoch;
}

void epochs_start(struct xlator *xl)
{
    struct epochs *epochs = &((struct server *)xl->state)->epochs;

    epochs->active = epochs->floor = epochs->known = epochs->configured;
}

void epochs_configure(struct xlator *xl)
{
    struct server *server = xl->state;
    HOLD(&server->kept.mutex);

    learn_locked(&server->epochs, server->epochs.configured);
}

bool epoch_is_latest(const struct session *session)
{
    return session->epoch.value >= server_of(session)->epochs.known;
}

/* --- ending an epoch --- */

static bool is_older(const struct session *session, int64_t epoch)
{
    return session->epoch.value < epoch;
}

/* Asks the client to start no operation, again every second. Returns whether it has had time to. */
static bool notify_locked(struct session *session, int64_t epoch, uint64_t now_ns)
{
    uint64_t wire = htobe64((uint64_t)epoch), noticed_ns = session->epoch.noticed_ns;

    if (client_is_glusterfs(session->client) || !session->conn)
        return true;
    if (noticed_ns && now_ns < noticed_ns + NS_PER_S)
        return now_ns >= noticed_ns + NOTICE_NS;
    session->epoch.noticed_ns = now_ns;
    return rpc_callback(session->conn, TOPOLOGY_PROGRAM, TOPOLOGY_VERSION, TOPOLOGY_NOTICE, &wire,
                        sizeof(wire)) < 0;
}

static bool older_are_quiet_locked(struct server *server, int64_t epoch)
{
    struct session *session;
    uint64_t now_ns = env_now_ns();
    bool are_quiet = true;

    LIST_FOREACH(session, &server->kept.every, of_server)
    {
        uint64_t changed_ns = MAX(session->epoch.changed_ns, server->epochs.known_ns);
        if (!is_older(session, epoch) || session->epoch.is_outdated || session->client->is_away)
            continue;
        are_quiet &= notify_locked(session, epoch, now_ns) && session->epoch.changes == 0 &&
                     now_ns >= changed_ns + QUIET_NS;
    }
    return are_quiet;
}

static void expel_older_locked(struct server *server, int64_t epoch)
{
    struct session *session;

    server->epochs.floor = epoch;
    LIST_FOREACH(session, &server->kept.every, of_server)
    {
        if (!is_older(session, epoch) || session->epoch.is_outdated)
            continue;
        if (session->conn) {
            guards_count(GUARD_TOPOLOGY_OUTDATED);
            log_info(session->server, 0,
                     "client %s has topology epoch %lld, not %lld: disconnecting it",
                     session->client->address, (long long)session->epoch.value, (long long)epoch);
            rpc_conn_close(session->conn);
        }
        session->epoch.is_outdated = true;
    }
}

static bool older_have_drained_locked(struct server *server, int64_t epoch)
{
    const struct session *session;

    LIST_FOREACH(session, &server->kept.every, of_server)
    {
        if (is_older(session, epoch) && session->epoch.changes > 0)
            return false;
    }
    return true;
}

/* Returns whether the epoch has become the active one. */
static bool try_advance(struct server *server, int64_t epoch, bool is_overdue)
{
    struct epochs *epochs = &server->epochs;
    HOLD(&server->kept.mutex);

    learn_locked(epochs, epoch);
    if (epochs->floor < epoch && (is_overdue || older_are_quiet_locked(server, epoch)))
        expel_older_locked(server, epoch);
    if (epochs->active < epoch && epochs->floor >= epoch &&
        older_have_drained_locked(server, epoch))
        epochs->active = epoch;
    return epochs->active >= epoch;
}

static int advance(struct session *session, struct call *call, int64_t epoch)
{
    uint64_t until_ns = env_now_ns() + HOLD_MAX_NS;

    while (!try_advance(server_of(session), epoch, env_now_ns() >= until_ns)) {
        if (session->server->graph->is_ending)
            return -ENOTCONN;
        call_step_aside(call);
        env_sleep(POLL_NS);
    }
    return 0;
}

static void end_grace(struct server *server)
{
    struct epochs *epochs = &server->epochs;
    uint64_t now_ns = env_now_ns(), end_ns = epochs->known_ns + GRACE_NS;

    if (epochs->floor < epochs->known && now_ns >= end_ns)
        try_advance(server, epochs->known, now_ns >= end_ns + HOLD_MAX_NS);
}

/* A mistake in one client's volfile must not lock the others out for good. An epoch that only
 * clients without the password have named is forgotten a while after the last of them has left. */
static void forget_unconfirmed_locked(struct server *server)
{
    struct epochs *epochs = &server->epochs;
    int64_t confirmed = MAX(epochs->configured, epochs->trusted);
    struct session *session;

    LIST_FOREACH(session, &server->kept.every, of_server)
    {
        confirmed = MAX(confirmed, session->epoch.value);
    }
    if (confirmed >= epochs->floor || !epochs->unconfirmed_ns) {
        epochs->unconfirmed_ns = confirmed >= epochs->floor ? 0 : env_now_ns();
        return;
    }
    if (env_now_ns() < epochs->unconfirmed_ns + UNCONFIRMED_NS)
        return;
    epochs->unconfirmed_ns = 0;
    epochs->active = MIN(epochs->active, confirmed);
    epochs->floor = epochs->known = confirmed;
    LIST_FOREACH(session, &server->kept.every, of_server)
    {
        session->epoch.is_outdated = is_older(session, confirmed);
    }
}

/* --- what a client says --- */

static void take_locked(struct session *session, int64_t epoch)
{
    struct epochs *epochs = &server_of(session)->epochs;

    learn_locked(epochs, epoch);
    if (session->client->trusted)
        epochs->trusted = MAX(epochs->trusted, epoch);
    if (epoch >= epochs->floor)
        epochs->unconfirmed_ns = 0;
    session->epoch.value = session->client->epoch = epoch;
    session->epoch.noticed_ns = 0;
    session->epoch.is_outdated = epoch < epochs->floor;
}

/* GlusterFS's glusterd writes the volfiles of its daemons at each start, from the current bricks
 * but without an epoch. No brick can change while it is in the pool. */
static bool is_glusterfs_daemon(const struct dict *request, bool is_trusted)
{
    const char *name = dict_get_str(request, "process-name") ?: "";

    return is_trusted && !peer_is_mortar(request) &&
           (strcmp(name, "glustershd") == 0 || strcmp(name, "quotad") == 0);
}

/* Every client sends the options of its volfile, whether or not it knows them. */
static int64_t epoch_of(const struct epochs *epochs, const struct dict *request, bool is_trusted)
{
    const char *text = dict_get_str(request, TOPOLOGY_OPTION);
    int64_t epoch = 0;

    if (!text && is_glusterfs_daemon(request, is_trusted))
        return epochs->configured;
    return text && option_parse_int(text, &epoch) == 0 ? MAX(epoch, 0) : 0;
}

int epoch_check(struct xlator *xl, const struct dict *request, bool is_trusted, int64_t *ret_needed)
{
    struct server *server = xl->state;

    end_grace(server);
    HOLD(&server->kept.mutex);
    const int64_t epoch = epoch_of(&server->epochs, request, is_trusted);
    if (epoch < server->epochs.floor)
        forget_unconfirmed_locked(server);
    *ret_needed = server->epochs.floor;
    return epoch >= *ret_needed || peer_is_mortar(request) ? 0 : -EAGAIN;
}

int epoch_join(struct session *session, bool is_resumed, const struct dict *request)
{
    HOLD(&server_of(session)->kept.mutex);

    take_locked(session, epoch_of(&server_of(session)->epochs, request, session->client->trusted));
    if (client_is_glusterfs(session->client))
        return session->epoch.is_outdated ? -EAGAIN : 0;
    if (!is_resumed)
        session->epoch.is_reclaiming = true;
    if (session->epoch.is_outdated) {
        guards_count(GUARD_TOPOLOGY_OUTDATED);
        log_info(session->server, 0,
                 "client %s has topology epoch %lld: refusing its requests until it has %lld",
                 session->client->address, (long long)session->epoch.value,
                 (long long)server_of(session)->epochs.floor);
    }
    return 0;
}

static void serve_announce(struct rpc_request *req)
{
    struct session *session = rpc_conn_user(req->conn);
    int64_t epoch = -1;

    if (!session || reader_i64(&req->body, &epoch) < 0 || epoch < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    {
        HOLD(&server_of(session)->kept.mutex);
        take_locked(session, epoch);
    }
    (void)rpc_reply_begin(req);
    rpc_reply_send(req, NULL);
}

/* Inline, so that it takes effect before the requests that follow it. */
static const struct rpc_procedure procedures[] = {
    [TOPOLOGY_ANNOUNCE] = { "ANNOUNCE", serve_announce, .flags = RPC_INLINE | RPC_GIVES_BACK },
    [TOPOLOGY_PAUSED] = { "PAUSED", serve_paused, .flags = RPC_INLINE | RPC_GIVES_BACK },
};

const struct rpc_program server_topology_program = {
    .number = TOPOLOGY_PROGRAM,
    .version = TOPOLOGY_VERSION,
    .name = "Mortar Topology",
    .procedures = procedures,
    .count = ARRAY_SIZE(procedures),
};

/* --- requests --- */

enum request_kind {
    UPKEEP, /* restores or gives up the client's own state; always served */
    READS,
    CHANGES, /* takes a lock, too */
};

static enum request_kind kind_of(const struct session *session, enum fop op,
                                 const union fop_args *args)
{
    switch (op) {
    case FOP_OPEN:
        return args->open.flags & O_TRUNC ? CHANGES : UPKEEP;
    case FOP_OPENDIR:
    case FOP_FLUSH:
        return UPKEEP;
    case FOP_LK:
        return args->lk.lock.type == RANGE_UNLOCK || session->epoch.is_reclaiming ? UPKEEP
                                                                                  : CHANGES;
    case FOP_INODELK:
        return args->inodelk.lock.type == RANGE_UNLOCK ? UPKEEP : CHANGES;
    case FOP_FINODELK:
        return args->finodelk.lock.type == RANGE_UNLOCK ? UPKEEP : CHANGES;
    case FOP_ENTRYLK:
        return args->entrylk.cmd == ENTRY_CMD_UNLOCK ? UPKEEP : CHANGES;
    case FOP_FENTRYLK:
        return args->fentrylk.cmd == ENTRY_CMD_UNLOCK ? UPKEEP : CHANGES;
    case FOP_LEASE:
        return args->lease.lease.cmd == LEASE_SET ? CHANGES : UPKEEP;
    case FOP_IPC:
        return args->ipc.op == SYNC_ALL || args->ipc.op == WARM_RENEW ? UPKEEP : CHANGES;
    case FOP_SETACTIVELK:
        return CHANGES;
    default:
        return fop_info[op].modifies == MODIFIES_NOTHING ? READS : CHANGES;
    }
}

static int refuse(struct session *session)
{
    HOLD(&server_of(session)->kept.mutex);

    forget_unconfirmed_locked(server_of(session));
    guards_count(GUARD_TOPOLOGY_OUTDATED);
    return client_is_glusterfs(session->client) ? -ENOTCONN : -FOP_OUTDATED;
}

/* On success the change is counted. The count rises before is_outdated is read, and that is set
 * before the counts are read, so a change is either refused or waited for. */
static int begin_change(struct session *session, struct call *call)
{
    struct session_epoch *own = &session->epoch;

    for (;;) {
        own->changes++;
        int64_t epoch = own->value;
        bool is_outdated = own->is_outdated;
        if (!is_outdated && epoch <= server_of(session)->epochs.active)
            return 0;
        own->changes--;
        int ret = is_outdated ? refuse(session) : advance(session, call, epoch);
        if (ret < 0)
            return ret;
    }
}

int epoch_stage(struct session *session, struct call *call, enum fop op, const void *args,
                void *reply)
{
    enum request_kind kind = kind_of(session, op, args);

    if (op == FOP_IPC && ((const struct ipc_args *)args)->op == STANDING_GET) /* in any epoch */
        return stage_next(STAGE_EPOCH, session, call, op, args, reply);
    if (!epoch_is_latest(session))
        end_grace(server_of(session));
    if (kind == READS && session->epoch.is_outdated && !client_is_glusterfs(session->client))
        return refuse(session);
    if (kind != CHANGES)
        return stage_next(STAGE_EPOCH, session, call, op, args, reply);
    int ret = begin_change(session, call);
    if (ret < 0)
        return ret;
    ret = stage_next(STAGE_EPOCH, session, call, op, args, reply);
    if (!epoch_is_latest(session))
        session->epoch.changed_ns = env_now_ns();
    session->epoch.changes--;
    return ret;
}
