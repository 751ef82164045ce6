/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/delegation/holders.h"

#include <endian.h>
#include <jansson.h>
#include <stdlib.h>

#include "core/guards.h"
#include "graph/gate.h"
#include "rpc/json_name.h"
#include "xlators/protocol/server/session.h"

#define FAILURE_SHOWN_NS (3600 * NS_PER_S)
#define SPARE_BYTES_MAX (UINT64_C(4) << 30)

enum {
    HOLDERS_MAX = 256,
    BYTES_PER_HOLDER = 4 * DELEGATION_QUEUE_BYTES,
    RESERVED_BYTES = 2 * DELEGATION_QUEUE_BYTES, /* a full queue, with its metadata */
    INODES_PER_HOLDER = 8192,
    SPARE_PERCENT = 2, /* for what others write between two renewals */
};

/* --- leases ----------------------------------------------------------------------------------- */

static int journal_call(struct dir_holders *holders, int32_t op, struct dict *leases,
                        struct ipc_reply *out)
{
    struct call call = { 0 };
    struct graph *graph = holders->xl->graph;

    graph_enter(graph);
    const int ret = fop_ipc(first_child(holders->xl), &call,
                            &(struct ipc_args){ .op = op, .xdata = leases }, out);
    graph_leave(graph);
    return MIN(ret, 0);
}

/* The journal names a lease by a UUID that begins with its number. */
static int journal_change(struct dir_holders *holders, int32_t op, uint64_t lease,
                          int64_t reserved_bytes)
{
    const uint64_t number = htobe64(lease);
    AUTO(dict) leases = dict_new();
    struct ipc_reply out = { 0 };
    char name[UUID_TEXT_SIZE];
    gfid_t uuid = { 0 };

    memcpy(&uuid, &number, sizeof(number));
    if (!leases || dict_set_int(leases, gfid_format(&uuid, name), reserved_bytes) < 0)
        return -ENOMEM;
    const int ret = journal_call(holders, op, leases, &out);
    ipc_reply_fini(&out);
    if (ret < 0)
        log_warn(holders->xl, ret, "cannot update the record of delegated directories");
    return ret;
}

struct dir_holder *dir_holder_find_locked(struct dir_holders *holders, uint64_t lease)
{
    struct dir_holder *holder = LIST_FIRST(&holders->list);

    while (holder && holder->lease != lease)
        holder = LIST_NEXT(holder, link);
    return holder;
}

static int holder_add(struct dir_holders *holders, uint64_t lease, const char *session)
{
    struct dir_holder *holder = calloc(1, sizeof(*holder));

    if (!holder)
        return -ENOMEM;
    holder->lease = lease;
    holder->heard_ns = env_now_ns();
    snprintf(holder->session, sizeof(holder->session), "%s", session);
    HOLD(&holders->mutex);
    LIST_INSERT_HEAD(&holders->list, holder, link);
    holders->count++;
    return 0;
}

static bool is_new(struct dir_holders *holders, uint64_t lease)
{
    HOLD(&holders->mutex);
    for (unsigned i = 0; i < ENDED_LEASES_MAX; i++)
        if (holders->ended[i] == lease)
            return false;
    return !dir_holder_find_locked(holders, lease);
}

static int lease_begin(struct dir_holders *holders, const struct session *session, uint64_t lease)
{
    FLOCK(&holders->changing);
    if (!is_new(holders, lease))
        return 0;
    if (!holders->is_enabled || holders->count >= HOLDERS_MAX)
        return -EOPNOTSUPP;
    return journal_change(holders, IPC_DELEGATION_ADD, lease, 0)
               ?: holder_add(holders, lease, session->identity.uuid);
}

static bool has_requests_locked(const struct dir_holders *holders, uint64_t lease)
{
    for (struct dir_access *one = LIST_FIRST(&holders->accesses); one; one = LIST_NEXT(one, link))
        if (one->lease == lease)
            return true;
    return false;
}

/* Returns whether the lease existed. */
static bool lease_end(struct dir_holders *holders, uint64_t lease)
{
    struct dir_holder *holder;

    FLOCK(&holders->changing);
    {
        HOLD(&holders->mutex);
        holder = dir_holder_find_locked(holders, lease);
        if (!holder)
            return false;
        holder->is_ending = true;
        while (has_requests_locked(holders, lease))
            fcond_wait(&holders->changed, &holders->mutex, "deferred changes");
    }
    (void)journal_change(holders, IPC_DELEGATION_DROP, lease, 0); /* others cannot wait */
    HOLD(&holders->mutex);
    holders->ended[holders->ended_next++ % ENDED_LEASES_MAX] = lease;
    LIST_REMOVE(holder, link);
    holders->count--;
    free(holder);
    fcond_wake_all(&holders->changed);
    return true;
}

void dir_holder_revoke(struct dir_holders *holders, uint64_t lease)
{
    if (!lease_end(holders, lease))
        return;
    guards_count(GUARD_LEASE_EXPIRED);
    log_warn(holders->xl, 0,
             "a mount has not returned its delegated directories: what it has queued is refused");
    HOLD(&holders->mutex);
    holders->revocations++;
}

/* --- renewals --------------------------------------------------------------------------------- */

static bool has_room(struct dir_holders *holders, struct session *session, uint64_t to_reserve)
{
    AUTO(inode) inode = inode_get(holders->xl->graph->inodes, &gfid_root);
    struct statfs_reply out = { 0 };
    struct call call = { 0 };

    const int ret = inode ? graph_call(holders->xl->graph, &session->export_, &call, FOP_STATFS,
                                       &(struct statfs_args){ .inode = inode }, &out)
                          : -ENOMEM;
    const struct fsstat disk = out.statfs;
    const uint64_t unit = disk.frsize ?: disk.bsize, count = holders->count;
    const uint64_t spare = MIN(disk.blocks * unit / 100 * SPARE_PERCENT, SPARE_BYTES_MAX);
    statfs_reply_fini(&out);
    return ret >= 0 && disk.bavail * unit >= spare + to_reserve + count * BYTES_PER_HOLDER &&
           (disk.files == 0 || disk.ffree >= count * INODES_PER_HOLDER);
}

static struct dir_holder *holder_to_adjust(struct dir_holders *holders, uint64_t lease,
                                           enum reservation wanted)
{
    HOLD(&holders->mutex);
    struct dir_holder *holder = dir_holder_find_locked(holders, lease);
    return holder && holder->reservation != wanted ? holder : NULL;
}

/* Another program can fill the disk between two renewals. So a lease holds space while the disk has
 * room, and gives it to its queue when that ends. Returns whether it holds the space now. */
static bool reserve_room(struct dir_holders *holders, struct session *session, uint64_t lease)
{
    const bool was_held = !holder_to_adjust(holders, lease, RESERVATION_HELD);
    const bool holds = has_room(holders, session, was_held ? 0 : RESERVED_BYTES);
    const enum reservation wanted = holds ? RESERVATION_HELD : RESERVATION_RELEASED;

    if (!holder_to_adjust(holders, lease, wanted))
        return holds;
    FLOCK(&holders->changing);
    struct dir_holder *holder = holder_to_adjust(holders, lease, wanted);
    if (!holder)
        return holds;
    const int ret = journal_change(holders, IPC_DELEGATION_ADD, lease, holds ? RESERVED_BYTES : 0);
    HOLD(&holders->mutex);
    holder->reservation = ret < 0 ? RESERVATION_UNKNOWN : wanted;
    return holder->reservation == RESERVATION_HELD;
}

/* A request that is already running would not wait for the recall. */
static bool is_in_use_locked(const struct dir_holders *holders, const struct session *session,
                             const struct delegated_dir *dir)
{
    for (struct dir_access *one = LIST_FIRST(&holders->accesses); one; one = LIST_NEXT(one, link))
        if (one->session != session && dir_access_touches(one, dir))
            return true;
    return false;
}

static const struct held_dir *held_dir_find(const struct dir_holder *holder, const gfid_t *gfid)
{
    for (uint32_t i = 0; i < holder->count; i++)
        if (gfid_equal(&holder->dirs[i].id.gfid, gfid))
            return &holder->dirs[i];
    return NULL;
}

static int update(struct dir_holders *holders, const struct session *session,
                  const struct renewal *renewal, bool may_grant, uint64_t *ret_wanted)
{
    const uint64_t now_ns = env_now_ns();
    struct held_dir dirs[DELEGATION_DIRS_MAX];

    HOLD(&holders->mutex);
    struct dir_holder *holder = dir_holder_find_locked(holders, renewal->lease);
    if (!holder || holder->is_ending)
        return -EKEYREVOKED;
    if (renewal->serial <= holder->serial)
        return -EALREADY;
    may_grant &= now_ns >= holders->suspended_until_ns;
    for (uint32_t i = 0; i < renewal->count; i++) {
        const struct held_dir *known = held_dir_find(holder, &renewal->dirs[i].gfid);
        dirs[i] = known ? *known : (struct held_dir){ .id = renewal->dirs[i] };
        if (!may_grant || (!known && is_in_use_locked(holders, session, &dirs[i].id)))
            dirs[i].wanted_ns = dirs[i].wanted_ns ?: now_ns;
        holders->grants += !known && !dirs[i].wanted_ns;
        *ret_wanted |= (uint64_t)(dirs[i].wanted_ns != 0) << i;
    }
    memcpy(holder->dirs, dirs, renewal->count * sizeof(dirs[0]));
    memcpy(holder->session, session->identity.uuid, sizeof(holder->session));
    holder->client = session->client;
    holder->count = renewal->count;
    holder->serial = renewal->serial;
    holder->queued_bytes = renewal->queued_bytes;
    holder->heard_ns = now_ns;
    fcond_wake_all(&holders->changed);
    return 0;
}

static bool is_recent(const struct deferred_failure *failure)
{
    return failure->count && env_now_ns() < failure->reported_ns + FAILURE_SHOWN_NS;
}

static void note_failure(struct dir_holders *holders, const struct session *session,
                         const struct renewal *renewal)
{
    struct deferred_failure *failure = &holders->failure;

    HOLD(&holders->mutex);
    if (renewal->failures == 0 || failure->lease == renewal->lease)
        return;
    holders->failures += renewal->failures;
    const bool is_first = !is_recent(failure);
    failure->count = (is_first ? 0 : failure->count) + renewal->failures;
    failure->lease = renewal->lease;
    failure->reported_ns = env_now_ns();
    if (!is_first)
        return;
    snprintf(failure->client, sizeof(failure->client), "%s", session->client->address);
    snprintf(failure->text, sizeof(failure->text), "%s", renewal->first_failure);
}

int dir_holders_renew(struct dir_holders *holders, struct session *session,
                      const struct ipc_args *in, struct ipc_reply *out)
{
    struct renewal renewal;
    uint64_t wanted = 0;
    int ret = session->identity.uuid[0] ? renewal_get(in->xdata, &renewal) : -EOPNOTSUPP;

    if (ret < 0)
        return ret;
    if (renewal.flags & RENEWAL_ENDS) {
        note_failure(holders, session, &renewal);
        (void)lease_end(holders, renewal.lease);
        return 0;
    }
    if ((renewal.flags & RENEWAL_MAY_BEGIN) && is_new(holders, renewal.lease))
        ret = lease_begin(holders, session, renewal.lease);
    if (ret < 0)
        return ret;
    for (uint32_t i = 0; session->subdir && i < renewal.count; i++)
        if (gfid_is_root(&renewal.dirs[i].parent))
            renewal.dirs[i].parent = session->subdir->gfid;
    const bool may_grant = renewal.count && reserve_room(holders, session, renewal.lease) &&
                           holders->is_enabled;
    out->xdata = dict_new();
    if (!out->xdata)
        return -ENOMEM;
    return update(holders, session, &renewal, may_grant, &wanted)
               ?: dict_set_uint(out->xdata, DELEGATION_WANTED_KEY, wanted);
}

/* --- reports ---------------------------------------------------------------------------------- */

void dir_holders_add_metrics(struct dir_holders *holders, json_t *answer)
{
    json_int_t dirs = 0, bytes = 0;

    if (!holders->is_enabled)
        return;
    HOLD(&holders->mutex);
    for (struct dir_holder *one = LIST_FIRST(&holders->list); one; one = LIST_NEXT(one, link)) {
        dirs += one->count;
        bytes += one->queued_bytes;
    }
    json_object_set_new(answer, "delegation",
                        json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "directories", dirs, "queued",
                                  bytes, "grants", (json_int_t)holders->grants, "recalls",
                                  (json_int_t)holders->recalls, "revocations",
                                  (json_int_t)holders->revocations, "failures",
                                  (json_int_t)holders->failures));
}

void dir_holders_add_failure(struct dir_holders *holders, json_t *answer)
{
    const struct deferred_failure *failure = &holders->failure;

    HOLD(&holders->mutex);
    if (is_recent(failure))
        json_object_set_new(answer, "deferred-failure",
                            json_pack("{s:s, s:I, s:o}", "client", failure->client, "count",
                                      (json_int_t)failure->count, "first",
                                      name_to_json(failure->text)));
}

/* --- life cycle ------------------------------------------------------------------------------- */

void dir_holders_init(struct dir_holders *holders, struct xlator *server)
{
    holders->xl = server;
    fmutex_init(&holders->changing);
    pthread_mutex_init(&holders->mutex, NULL);
    fcond_init(&holders->changed);
}

int dir_holders_start(struct dir_holders *holders)
{
    struct ipc_reply out = { 0 };
    const struct dict_value *unused;
    const char *name;
    int ret = holders->is_enabled ? journal_call(holders, IPC_DELEGATION_LIST, NULL, &out) : 0;

    for (uint32_t i = 0; ret == 0 && (name = dict_at(out.xdata, i, &unused)); i++) {
        gfid_t uuid;
        uint64_t number;
        if (gfid_parse(name, &uuid) < 0)
            continue;
        memcpy(&number, &uuid, sizeof(number));
        ret = number ? holder_add(holders, be64toh(number), "") : 0;
    }
    ipc_reply_fini(&out);
    return ret;
}

void dir_holders_fini(struct dir_holders *holders)
{
    for (struct dir_holder *holder = LIST_FIRST(&holders->list), *next; holder; holder = next) {
        next = LIST_NEXT(holder, link);
        free(holder);
    }
}
