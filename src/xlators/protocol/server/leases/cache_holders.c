/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/leases/cache_holders.h"

#include "core/guards.h"
#include "graph/bypass.h"
#include "xlators/protocol/server/leases/cache_identity.h"
#include "xlators/protocol/server/session.h"

enum {
    UNACKNOWLEDGED_MAX = 1024, /* per holder; beyond it the holder has to drop everything */
    RECALL_BYTES_MAX = 12 + CACHE_CHANGES_MAX * 280,
};

struct recall_waiter {
    struct fcond changed;
    SLIST_HEAD(, recall_wait) waits;
    uint64_t until_ns; /* for the holders that have no recall_wait */
};

struct recall_wait {
    LIST_ENTRY(recall_wait) of_holder;
    SLIST_ENTRY(recall_wait) of_waiter;
    struct recall_waiter *waiter;
    uint64_t id;
    uint64_t until_ns; /* 0: acknowledged */
};

struct cache_holders *cache_holders_of(const struct session *session)
{
    return &((struct server *)session->server->state)->cache;
}

void cache_holders_init(struct cache_holders *holders)
{
    pthread_mutex_init(&holders->mutex, NULL);
    fcond_init(&holders->claim_ended);
    holders->started_ns = env_now_ns();
    env_random(&holders->contents.origin, sizeof(holders->contents.origin));
}

void cache_holders_fini(struct cache_holders *holders)
{
    for (struct cache_holder *holder = LIST_FIRST(&holders->list), *next; holder; holder = next) {
        next = LIST_NEXT(holder, link);
        assert(!holder->conn);
        free(holder);
    }
}

void cache_holders_dump(struct cache_holders *holders, struct dump *dump)
{
    unsigned count = 0;

    HOLD(&holders->mutex);
    for (struct cache_holder *one = LIST_FIRST(&holders->list); one; one = LIST_NEXT(one, link))
        count += one->conn != NULL;
    dump_value(dump, "cache-holders", "%u", count);
    dump_value(dump, "cache-recalls", "%llu", (unsigned long long)holders->recalls);
    dump_value(dump, "cache-recalls-expired", "%llu", (unsigned long long)holders->expiries);
    dump_value(dump, "cache-leases-withheld", "%llu", (unsigned long long)holders->withheld);
}

/* --- what the brick allows -------------------------------------------------------------------- */

/* features/upcall need not see cached reads: the lookups have registered the client. */
static bool must_see_reads(struct xlator *xl, struct inode *root)
{
    return strcmp(xl->type->name, "features/upcall") != 0 && !(bypass_of(xl, root) & BYPASS_READ);
}

static bool has_other_superuser(const struct xlator *xl)
{
    HOLD(&xl->graph->shown);
    return option_set_get(&xl->options, "super-uid") != NULL;
}

/* Leases need a brick that sees every change, so it must be the one that stores the files. This
 * never waits, so the graph cannot be edited under it. */
static uint32_t flags_of(const struct session *session)
{
    const struct server *server = session->server->state;
    AUTO(inode) root = inode_get(session->server->graph->inodes, &gfid_root);
    uint32_t flags = CACHE_GRANTS | CACHE_DATA;

    if (!server->cache_lease || !root)
        return 0;
    if (session_squashes(session))
        flags |= CACHE_SQUASHES;
    flags |= session_squashes(session) || server->manage_gids ? CACHE_MAPS_CALLERS
                                                              : CACHE_KEEPS_CALLERS;
    for (struct xlator *xl = session->export_;; xl = first_child(xl)) {
        if (strcmp(xl->type->name, "features/arbiter") == 0)
            flags = flags & CACHE_DATA ? (flags & ~(uint32_t)CACHE_DATA) | CACHE_ARBITER : flags;
        else if (must_see_reads(xl, root))
            flags &= ~(uint32_t)(CACHE_DATA | CACHE_ARBITER);
        if (has_other_superuser(xl))
            flags = (flags | CACHE_SQUASHES) &
                    ~(uint32_t)(CACHE_KEEPS_CALLERS | CACHE_MAPS_CALLERS);
        if (xl->child_count != 1)
            return strcmp(xl->type->name, "storage/posix") == 0 ? flags : 0;
    }
}

int cache_holders_announce(struct session *session, struct dict *reply)
{
    uint64_t end_ns = cache_holders_of(session)->started_ns + CACHE_TERM_NS + CACHE_MARGIN_NS;
    uint64_t now_ns = env_now_ns();
    int ret = dict_set_uint(reply, CACHE_FLAGS_KEY, flags_of(session));

    if (ret < 0 || now_ns >= end_ns)
        return ret;
    return dict_set_uint(reply, CACHE_GRACE_KEY, (end_ns - now_ns) / NS_PER_MS);
}

/* --- holders ---------------------------------------------------------------------------------- */

static const gfid_t *as_seen_by(const struct cache_holder *holder, const gfid_t *gfid)
{
    return gfid_equal(gfid, &holder->root) ? &gfid_root : gfid;
}

static uint32_t lease_of(const struct cache_holder *holder, const gfid_t *gfid, bool is_names)
{
    const gfid_t *seen = as_seen_by(holder, gfid);

    return is_names ? cache_names_lease(seen) : cache_inode_lease(seen);
}

static bool has_lease(const struct cache_holder *holder, uint32_t lease)
{
    return holder->leases[lease / 64] & 1ULL << lease % 64;
}

void cache_holder_grant_locked(struct cache_holder *holder, const gfid_t *gfid, bool is_names)
{
    const uint32_t lease = lease_of(holder, gfid, is_names);

    holder->leases[lease / 64] |= 1ULL << lease % 64;
}

void cache_holder_grant_access_locked(struct cache_holder *holder, const gfid_t *dir)
{
    const uint32_t weak = cache_weak_lease(lease_of(holder, dir, false));

    holder->leases[weak / 64] |= 1ULL << weak % 64;
}

static void release(struct cache_holder *holder, uint32_t number)
{
    const uint32_t lease = number % CACHE_LEASES, weak = cache_weak_lease(lease);

    holder->leases[lease / 64] &= ~(1ULL << lease % 64);
    if (number == weak)
        holder->leases[weak / 64] |= 1ULL << weak % 64;
    else
        holder->leases[weak / 64] &= ~(1ULL << weak % 64);
}

bool cache_holder_is_denied_locked(const struct session *session, const gfid_t *gfid, bool is_names,
                                   bool is_wanted)
{
    struct cache_holder *holder = session->cache;
    const bool is_denied = contended_withholds(&holder->contended, lease_of(holder, gfid, is_names),
                                               is_wanted, env_now_ns());

    cache_holders_of(session)->withheld += is_denied;
    return is_denied;
}

static void shorten_locked(struct cache_holder *holder, uint64_t until_ns)
{
    holder->until_ns = MIN(holder->until_ns, until_ns);
    for (struct recall_wait *wait = LIST_FIRST(&holder->waits); wait;
         wait = LIST_NEXT(wait, of_holder)) {
        wait->until_ns = MIN(wait->until_ns, until_ns);
        fcond_wake_all(&wait->waiter->changed);
    }
}

static void sweep_locked(struct cache_holders *holders, uint64_t now_ns)
{
    for (struct cache_holder *holder = LIST_FIRST(&holders->list), *next; holder; holder = next) {
        next = LIST_NEXT(holder, link);
        if (!holder->conn && now_ns >= holder->until_ns && LIST_EMPTY(&holder->waits)) {
            LIST_REMOVE(holder, link);
            free(holder);
        }
    }
}

/* A client that closed the connection has dropped its cache, but its kernel may not have. */
void cache_holder_disconnect(struct session *session)
{
    struct cache_holders *holders = cache_holders_of(session);
    uint64_t now_ns = env_now_ns();

    HOLD(&holders->mutex);
    struct cache_holder *holder = TAKE(session->cache);
    if (!holder)
        return;
    if (rpc_conn_reason(holder->conn) == -ENOTCONN)
        shorten_locked(holder,
                       now_ns + CACHE_MARGIN_NS + (holder->has_kernel ? CACHE_KERNEL_NS : 0));
    holder->conn = NULL;
    sweep_locked(holders, now_ns);
}

/* --- recalls ---------------------------------------------------------------------------------- */

static int send_locked(struct cache_holder *holder, uint32_t procedure, struct writer *body)
{
    int ret = writer_ok(body) ? rpc_callback(holder->conn, CACHE_PROGRAM, CACHE_VERSION, procedure,
                                             body->data, (uint32_t)body->used)
                              : -ENOMEM;

    writer_fini(body);
    return ret;
}

static void select_held(struct cache_holders *holders, const struct cache_holder *holder,
                        const struct cache_recall *changes, struct cache_recall *ret_held)
{
    ret_held->count = 0;
    for (uint32_t i = 0; i < changes->count; i++) {
        struct cache_change change = changes->change[i];
        if (!change.name && new_inode_is_unknown_to(&holders->new_inodes, &change.gfid, holder))
            continue;
        change.gfid = *as_seen_by(holder, &change.gfid);
        const uint32_t lease = cache_lease_of(&change);
        if (has_lease(holder, lease) ||
            (!change.spares_weak && has_lease(holder, cache_weak_lease(lease))))
            ret_held->change[ret_held->count++] = change;
    }
}

bool cache_holders_have_inode_locked(const struct session *session, const gfid_t *gfid)
{
    struct cache_holders *holders = cache_holders_of(session);
    const struct cache_recall changes = { .count = 1, .change[0].gfid = *gfid };
    struct cache_recall held;

    for (struct cache_holder *one = LIST_FIRST(&holders->list); one; one = LIST_NEXT(one, link)) {
        select_held(holders, one, &changes, &held);
        if (held.count > 0 && strcmp(one->session_id, session->identity.uuid) != 0)
            return true;
    }
    return false;
}

/* A holder that cannot be told learns at its next renewal that it has to drop everything. */
static void notify_locked(struct cache_holder *holder, struct cache_recall *recall)
{
    uint8_t room[RECALL_BYTES_MAX];
    struct writer body = writer_into(room, sizeof(room));

    cache_recall_write(&body, recall);
    if (holder->conn && holder->unacknowledged < UNACKNOWLEDGED_MAX &&
        send_locked(holder, CACHE_RECALL, &body) == 0)
        holder->unacknowledged++;
    else
        holder->epoch++;
}

static void expect_locked(struct recall_waiter *waiter, struct cache_holder *holder, uint64_t id)
{
    struct recall_wait *wait = malloc(sizeof(*wait));

    if (!wait) {
        waiter->until_ns = MAX(waiter->until_ns, holder->until_ns);
        return;
    }
    *wait = (struct recall_wait){ .waiter = waiter, .id = id, .until_ns = holder->until_ns };
    LIST_INSERT_HEAD(&holder->waits, wait, of_holder);
    SLIST_INSERT_HEAD(&waiter->waits, wait, of_waiter);
}

static void note_changes_locked(struct cache_holder *holder, const struct cache_recall *changes,
                                uint64_t now_ns)
{
    for (uint32_t i = 0; i < changes->count; i++) {
        const uint32_t lease = lease_of(holder, &changes->change[i].gfid, changes->change[i].name);
        contended_note_change(&holder->contended, lease, has_lease(holder, lease), now_ns);
    }
}

/* Returns whether there is anything to wait for. */
static bool notify_all(struct session *session, const struct cache_recall *changes,
                       struct recall_waiter *waiter)
{
    struct cache_holders *holders = cache_holders_of(session);
    const uint64_t now_ns = env_now_ns();
    struct cache_recall held;

    HOLD(&holders->mutex);
    for (struct cache_holder *one = LIST_FIRST(&holders->list); one; one = LIST_NEXT(one, link)) {
        if (one == session->cache)
            continue;
        note_changes_locked(one, changes, now_ns);
        select_held(holders, one, changes, &held);
        if (held.count == 0 || strcmp(one->session_id, session->identity.uuid) == 0)
            continue;
        held.id = holders->started_ns + ++holders->recalls; /* unlike any earlier brick's */
        notify_locked(one, &held);
        if (now_ns < one->until_ns)
            expect_locked(waiter, one, held.id);
    }
    return waiter->until_ns || !SLIST_EMPTY(&waiter->waits);
}

static uint64_t deadline_locked(const struct recall_waiter *waiter)
{
    uint64_t until_ns = waiter->until_ns;

    for (struct recall_wait *wait = SLIST_FIRST(&waiter->waits); wait;
         wait = SLIST_NEXT(wait, of_waiter))
        until_ns = MAX(until_ns, wait->until_ns);
    return until_ns;
}

static void waiter_wait(struct cache_holders *holders, struct recall_waiter *waiter)
{
    const uint64_t late_ns = env_now_ns() + CACHE_TERM_NS / 2;

    HOLD(&holders->mutex);
    for (uint64_t until_ns; (until_ns = deadline_locked(waiter)) > env_now_ns();)
        if (fcond_wait_until(&waiter->changed, &holders->mutex, "cache recall", until_ns) < 0) {
            holders->expiries++;
            if (until_ns > late_ns) /* an idle client's lease may have been about to end anyway */
                guards_count(GUARD_LEASE_EXPIRED);
        }
    for (struct recall_wait *wait = SLIST_FIRST(&waiter->waits), *next; wait; wait = next) {
        next = SLIST_NEXT(wait, of_waiter);
        LIST_REMOVE(wait, of_holder);
        free(wait);
    }
    sweep_locked(holders, env_now_ns());
}

void cache_holders_recall(struct session *session, const struct call *call,
                          const struct cache_recall *changes)
{
    struct cache_holders *holders = cache_holders_of(session);
    struct recall_waiter waiter = { 0 };

    fcond_init(&waiter.changed);
    if (!notify_all(session, changes, &waiter))
        return;
    if (call)
        call_step_aside(call);
    waiter_wait(holders, &waiter);
}

/* Repeats the latest confirmation with a new epoch. The recall behind it is acknowledged. */
static void reset_locked(const struct server *server, struct cache_holder *holder,
                         struct cache_recall *marker)
{
    const bool squashes = server->root_squash || server->all_squash;
    struct cache_renewal renewal = { holder->renewed_ns, ++holder->epoch,
                                     holder->flags | (squashes ? CACHE_SQUASHES : 0) };
    uint8_t room[sizeof(renewal)];
    struct writer body = writer_into(room, sizeof(room));

    if ((squashes || server->manage_gids) && (renewal.flags & CACHE_KEEPS_CALLERS))
        renewal.flags = (renewal.flags & ~(uint32_t)CACHE_KEEPS_CALLERS) | CACHE_MAPS_CALLERS;
    cache_renewal_write(&body, &renewal);
    if (holder->conn && send_locked(holder, CACHE_RENEW, &body) == 0)
        notify_locked(holder, marker);
}

void cache_holders_reset(struct xlator *xl, const gfid_t *gfid)
{
    struct server *server = xl->state;
    struct cache_holders *holders = &server->cache;
    struct recall_waiter waiter = { 0 };

    fcond_init(&waiter.changed);
    {
        HOLD(&holders->mutex);
        for (struct cache_holder *one = LIST_FIRST(&holders->list); one;
             one = LIST_NEXT(one, link)) {
            if (one->graph_epoch == xl->graph->cache_epoch || env_now_ns() >= one->until_ns)
                continue;
            struct cache_recall marker = { .id = holders->started_ns + ++holders->recalls };
            if (gfid)
                marker.change[marker.count++].gfid = *as_seen_by(one, gfid);
            reset_locked(server, one, &marker);
            expect_locked(&waiter, one, marker.id);
        }
    }
    waiter_wait(holders, &waiter);
}

void cache_holders_recall_change(struct session *session, const struct call *call,
                                 const struct cache_change *change)
{
    struct cache_holders *holders = cache_holders_of(session);
    const struct cache_recall changes = { .count = 1, .change[0] = *change };
    const gfid_t *gfid = &change->gfid;

    {
        HOLD(&holders->mutex);
        change_clock_tick(&holders->clock, cache_inode_lease(gfid));
        if (!change->spares_weak)
            change_clock_tick(&holders->access_clock, cache_inode_lease(gfid));
        if (session->cache)
            contended_note_own_change(&session->cache->contended,
                                      lease_of(session->cache, gfid, false), env_now_ns());
    }
    cache_holders_recall(session, call, &changes);
}

void cache_holders_recall_inode(struct session *session, const struct call *call,
                                const gfid_t *gfid)
{
    cache_holders_recall_change(session, call, &(struct cache_change){ .gfid = *gfid });
}

/* --- the RPC program -------------------------------------------------------------------------- */

static struct cache_holder *holder_get_locked(struct session *session, struct rpc_conn *conn)
{
    struct cache_holder *holder = session->cache;

    if (holder)
        return holder;
    holder = calloc(1, sizeof(*holder));
    if (!holder)
        return NULL;
    holder->conn = conn; /* valid until cache_holder_disconnect */
    holder->root = session->subdir ? session->subdir->gfid : gfid_root;
    holder->graph_epoch = session->server->graph->cache_epoch;
    memcpy(holder->session_id, session->identity.uuid, sizeof(holder->session_id));
    LIST_INSERT_HEAD(&cache_holders_of(session)->list, holder, link);
    return session->cache = holder;
}

/* The confirmation is a callback so that it cannot overtake a recall. */
static int renew(struct session *session, struct rpc_request *req)
{
    uint32_t graph_epoch = session->server->graph->cache_epoch;
    uint32_t flags = flags_of(session);
    struct cache_renewal renewal;
    uint8_t room[sizeof(renewal)];
    struct writer body = writer_into(room, sizeof(room));
    int ret = cache_renewal_read(&req->body, &renewal);

    if (ret < 0)
        return ret;
    HOLD(&cache_holders_of(session)->mutex);
    struct cache_holder *holder = holder_get_locked(session, req->conn);
    if (!holder)
        return -ENOMEM;
    /* New options may have taken the client's access away, or changed the root's owner. */
    holder->epoch += holder->graph_epoch != graph_epoch;
    holder->graph_epoch = graph_epoch;
    holder->flags = flags;
    holder->renewed_ns = renewal.sent_ns;
    holder->has_kernel = renewal.flags != 0;
    if (flags & CACHE_GRANTS)
        holder->until_ns = env_now_ns() + CACHE_TERM_NS + CACHE_MARGIN_NS;
    renewal.epoch = holder->epoch;
    renewal.flags = flags;
    cache_renewal_write(&body, &renewal);
    return send_locked(holder, CACHE_RENEW, &body);
}

static int acknowledge(struct session *session, struct rpc_request *req)
{
    struct cache_ack ack;
    int ret = cache_ack_read(&req->body, &ack);

    HOLD(&cache_holders_of(session)->mutex);
    struct cache_holder *holder = session->cache;
    if (ret < 0 || !holder)
        return ret;
    holder->unacknowledged -= holder->unacknowledged > 0;
    for (uint32_t i = 0; i < ack.count; i++)
        release(holder, ack.released[i]);
    for (struct recall_wait *wait = LIST_FIRST(&holder->waits); wait;
         wait = LIST_NEXT(wait, of_holder)) {
        if (wait->id == ack.id) {
            wait->until_ns = 0;
            fcond_wake_all(&wait->waiter->changed);
        }
    }
    return 0;
}

static int give_back(struct session *session)
{
    HOLD(&cache_holders_of(session)->mutex);
    if (session->cache)
        shorten_locked(session->cache, 0);
    return 0;
}

static void serve_cache(struct rpc_request *req)
{
    struct session *session = rpc_conn_user(req->conn);
    int ret = -EBADMSG;

    if (session && !client_is_glusterfs(session->client))
        ret = req->procedure == CACHE_RENEW    ? renew(session, req)
              : req->procedure == CACHE_RECALL ? acknowledge(session, req)
                                               : give_back(session);
    if (ret < 0) {
        rpc_reply_error(req, ret == -EBADMSG || ret == -E2BIG ? RPC_GARBAGE_ARGS : RPC_SYSTEM_ERR);
        return;
    }
    (void)rpc_reply_begin(req);
    rpc_reply_send(req, NULL);
}

/* Those of leases are inline, so that each takes effect before the client's next request. */
static const struct rpc_procedure procedures[] = {
    [CACHE_RENEW] = { "RENEW", serve_cache, .flags = RPC_INLINE | RPC_GIVES_BACK },
    [CACHE_RECALL] = { "ACKNOWLEDGE", serve_cache, .flags = RPC_INLINE | RPC_GIVES_BACK },
    [CACHE_RETURN] = { "RETURN", serve_cache, .flags = RPC_INLINE | RPC_GIVES_BACK },
    [CACHE_IDENTIFY] = { "IDENTIFY", cache_identity_serve, .flags = 0 },
};

const struct rpc_program server_cache_program = {
    .number = CACHE_PROGRAM,
    .version = CACHE_VERSION,
    .name = "Mortar Cache Leases",
    .procedures = procedures,
    .count = ARRAY_SIZE(procedures),
};
