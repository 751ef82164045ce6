/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The proof that an NFS client may reclaim a lock (fop/proxied_locks.h).
 * Promises: a reclaim is granted only if this brick has granted no conflicting lock since the owner
 *           had it, across restarts of NFS servers and of the brick.
 * Keeps:    a record for each owner and file. It is written to disk behind the first lock, as its
 *           absence only refuses a reclaim. It is off the disk before the lock goes to another.
 * Locks:    locks->mutex over all of it.
 *
 * Locks that end without an unlock, or whose session is unresponsive, are orphaned: the record
 * remembers what they spanned, which after a restart of the brick is the whole file. A conflicting
 * request waits for GRACE_MS, and then revokes the record. */
#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

#include "core/env.h"
#include "graph/gate.h"
#include "graph/ipc.h"
#include "xlators/features/locks/locks.h"

enum {
    NEXT_RECLAIM_MS = 3000, /* an owner's ranges are reclaimed one after another */
    RECORDS_MAX = 65536,    /* IPC_HOLDERS_MAX of them are on disk */
};

struct record_name { /* as a UUID, the name on disk */
    uint64_t file, owner;
};
static_assert(sizeof(struct record_name) == sizeof(gfid_t), "a name is a UUID");

struct proxied_record {
    LIST_ENTRY(proxied_record) in_bucket;
    TAILQ_ENTRY(proxied_record) by_age;
    struct record_name name;
    int32_t next_op;  /* IPC_PROXIED_ADD, IPC_PROXIED_DROP or 0 */
    int32_t sent_op;  /* in progress */
    bool is_on_disk;  /* possibly, or about to be */
    bool is_released; /* it is freed once it is off the disk */
    bool is_revoked;  /* and until then the file's locks wait */

    bool is_orphaned, was_exclusive, is_reclaimed;
    uint64_t start, end, grace_until_ns;
};

/* --- records ---------------------------------------------------------------------------------- */

static uint64_t file_hash(const gfid_t *gfid)
{
    return XXH64(gfid, sizeof(*gfid), 0);
}

static struct record_name name_of(const struct locks_inode *li, const struct lkowner *owner)
{
    return (struct record_name){ file_hash(&li->inode->gfid), XXH64(owner->data, owner->bytes, 0) };
}

static struct proxied_bucket *bucket_of(struct proxied *proxied, uint64_t file)
{
    return &proxied->buckets[file % PROXIED_BUCKETS];
}

static struct proxied_record *record_find(struct proxied *proxied, const struct locks_inode *li,
                                          const struct lkowner *owner)
{
    if (!owner_is_proxied(owner))
        return NULL;
    const struct record_name name = name_of(li, owner);
    struct proxied_record *record = LIST_FIRST(bucket_of(proxied, name.file));

    while (record && (record->name.file != name.file || record->name.owner != name.owner))
        record = LIST_NEXT(record, in_bucket);
    return record;
}

static struct proxied_record *record_new(struct proxied *proxied, struct record_name name)
{
    struct proxied_record *record = calloc(1, sizeof(*record));
    if (!record)
        return NULL;
    record->name = name;
    LIST_INSERT_HEAD(bucket_of(proxied, name.file), record, in_bucket);
    TAILQ_INSERT_TAIL(&proxied->records, record, by_age);
    proxied->count++;
    return record;
}

static void record_free(struct proxied *proxied, struct proxied_record *record)
{
    LIST_REMOVE(record, in_bucket);
    TAILQ_REMOVE(&proxied->records, record, by_age);
    proxied->count--;
    proxied->on_disk -= record->is_on_disk;
    free(record);
}

static void record_schedule(struct proxied *proxied, struct proxied_record *record, int32_t op)
{
    record->next_op = record->sent_op == op ? 0 : op;
    fcond_wake_all(&proxied->changed);
}

/* Returns whether it is gone already. */
static bool record_release(struct proxied *proxied, struct proxied_record *record, bool revokes)
{
    if (!record->is_on_disk) {
        record_free(proxied, record);
        return true;
    }
    record->is_released = true;
    record->is_revoked |= revokes;
    record->is_orphaned = false;
    record_schedule(proxied, record, IPC_PROXIED_DROP);
    return false;
}

static void record_orphan(struct proxied_record *record, uint64_t start, uint64_t end,
                          bool is_exclusive)
{
    const bool is_first = !record->is_orphaned;

    record->start = is_first ? start : MIN(record->start, start);
    record->end = is_first ? end : MAX(record->end, end);
    record->was_exclusive = is_exclusive || (!is_first && record->was_exclusive);
    record->is_orphaned = true;
    record->is_reclaimed = false;
    record->grace_until_ns = env_now_ns() + GRACE_MS * NS_PER_MS;
}

/* Nobody may ever want the file of an orphan. */
static void make_room(struct proxied *proxied)
{
    const uint64_t now_ns = env_now_ns();
    struct proxied_record *record = TAILQ_FIRST(&proxied->records);

    while (record &&
           (!record->is_orphaned || record->is_reclaimed || now_ns < record->grace_until_ns))
        record = TAILQ_NEXT(record, by_age);
    if (record)
        record_release(proxied, record, true);
}

/* --- what happens to locks -------------------------------------------------------------------- */

/* Whether the owner holds all of it now, through any session. With `except`: through another
 * one that responds. */
static bool is_held(const struct held *want, const struct locks_client *except)
{
    struct held_walk walk = held_walk_near(want->inode, want);
    uint64_t next = want->start;

    for (const struct held *held; (held = held_next_locked(&walk)) && held->start <= next;) {
        if (held->kind != want->kind || held->client == except ||
            (except && held->client->is_silent) || !lkowner_equal(&held->owner, &want->owner) ||
            (want->type == RANGE_WRITE && held->type != RANGE_WRITE))
            continue;
        if (held->end >= want->end)
            return true;
        next = MAX(next, held->end + 1);
    }
    return false;
}

bool proxied_may_reclaim_locked(struct locks *locks, const struct held *want)
{
    const struct proxied_record *record = record_find(&locks->proxied, want->inode, &want->owner);

    return is_held(want, NULL) ||
           (record && record->is_orphaned && record->start <= want->start &&
            want->end <= record->end && (record->was_exclusive || want->type == RANGE_READ));
}

bool proxied_may_restore_locked(struct locks *locks, const struct held *want)
{
    struct proxied *proxied = &locks->proxied;
    const struct proxied_record *record = record_find(proxied, want->inode, &want->owner);

    if (record)
        return !record->is_released;
    return !owner_is_proxied(&want->owner) || proxied->on_disk >= IPC_HOLDERS_MAX;
}

static bool orphan_conflicts(const struct proxied_record *record, const struct held *want)
{
    return record->is_orphaned && (want->kind == HELD_POSIX || want->client->is_vague) &&
           record->start <= want->end && want->start <= record->end &&
           (record->was_exclusive || want->type == RANGE_WRITE) &&
           record->name.owner != name_of(want->inode, &want->owner).owner;
}

static bool record_admits(struct proxied *proxied, struct proxied_record *record,
                          const struct held *want)
{
    if (record->is_revoked)
        return record_release(proxied, record, true); /* again, if the disk has failed */
    if (want->reclaims || want->reclaims_proxied || !orphan_conflicts(record, want))
        return true;
    if (env_now_ns() < record->grace_until_ns) {
        proxied->due_ns = MIN(proxied->due_ns, record->grace_until_ns);
        fcond_wake_all(&proxied->changed);
        return false;
    }
    if (want->mode == HELD_TEST)
        return true;
    if (!record->is_reclaimed)
        return record_release(proxied, record, true);
    record->is_orphaned = false; /* the NFS server has noted what was not reclaimed */
    return true;
}

bool proxied_admits_locked(struct locks *locks, const struct held *want)
{
    struct proxied *proxied = &locks->proxied;
    bool admits = true;

    if (proxied->is_unread) {
        proxied->due_ns = 0;
        fcond_wake_all(&proxied->changed);
        return false;
    }
    if (proxied->count == 0)
        return true;
    const uint64_t file = file_hash(&want->inode->inode->gfid);
    for (struct proxied_record *record = LIST_FIRST(bucket_of(proxied, file)), *next; record;
         record = next) {
        next = LIST_NEXT(record, in_bucket);
        if (record->name.file == file)
            admits &= record_admits(proxied, record, want);
    }
    return admits;
}

bool proxied_concerns_locked(struct locks *locks, const gfid_t *gfid)
{
    const uint64_t file = file_hash(gfid);

    for (const struct proxied_record *record = LIST_FIRST(bucket_of(&locks->proxied, file)); record;
         record = LIST_NEXT(record, in_bucket))
        if (record->name.file == file)
            return true;
    return locks->proxied.is_unread;
}

void proxied_granted_locked(struct locks *locks, const struct held *want)
{
    struct proxied *proxied = &locks->proxied;

    if (!owner_is_proxied(&want->owner))
        return;
    if (proxied->on_disk >= IPC_HOLDERS_MAX || proxied->count >= RECORDS_MAX)
        make_room(proxied);
    struct proxied_record *record = record_find(proxied, want->inode, &want->owner);
    if (!record && proxied->count < RECORDS_MAX)
        record = record_new(proxied, name_of(want->inode, &want->owner));
    if (!record || record->is_revoked)
        return;
    record->is_reclaimed |= !want->reclaims;
    if (want->reclaims_proxied)
        record->grace_until_ns = env_now_ns() + NEXT_RECLAIM_MS * NS_PER_MS;
    if (record->is_on_disk ? !record->is_released
                           : !proxied->has_disk || proxied->on_disk >= IPC_HOLDERS_MAX)
        return;
    proxied->on_disk += !record->is_on_disk;
    record->is_on_disk = true;
    record->is_released = false;
    record_schedule(proxied, record, IPC_PROXIED_ADD);
}

void proxied_unlocked_locked(struct locks *locks, const struct locks_inode *li,
                             const struct lkowner *owner)
{
    struct proxied_record *record = record_find(&locks->proxied, li, owner);
    const struct held *held = TAILQ_FIRST(&li->granted);

    while (record && held && !lkowner_equal(&held->owner, owner))
        held = TAILQ_NEXT(held, in_inode);
    if (record && !held)
        record_release(&locks->proxied, record, false);
}

void proxied_orphan_locked(struct locks *locks, const struct held *held)
{
    struct proxied_record *record = record_find(&locks->proxied, held->inode, &held->owner);

    if (record && !record->is_released && !is_held(held, held->client))
        record_orphan(record, held->start, held->end, held->type == RANGE_WRITE);
}

void proxied_restored_locked(struct locks *locks, const struct locks_client *lc)
{
    for (const struct held *held = TAILQ_FIRST(&lc->all); held;
         held = TAILQ_NEXT(held, in_client)) {
        struct proxied_record *record = record_find(&locks->proxied, held->inode, &held->owner);
        if (record && !held->wait)
            record->is_orphaned = false;
    }
}

bool proxied_revoke_locked(struct locks *locks, const struct held *held)
{
    struct proxied_record *record = record_find(&locks->proxied, held->inode, &held->owner);

    return !record || record_release(&locks->proxied, record, true);
}

void proxied_revoke_file_locked(struct locks *locks, const gfid_t *gfid)
{
    const uint64_t file = file_hash(gfid);

    for (struct proxied_record *record = LIST_FIRST(bucket_of(&locks->proxied, file)), *next;
         record; record = next) {
        next = LIST_NEXT(record, in_bucket);
        if (record->name.file == file)
            record_release(&locks->proxied, record, true);
    }
}

/* --- the disk --------------------------------------------------------------------------------- */

static int disk_call(struct locks *locks, int32_t op, struct dict *names, struct ipc_reply *out)
{
    struct call call = { 0 };

    return fop_ipc(first_child(locks->xl), &call, &(struct ipc_args){ .op = op, .xdata = names },
                   out);
}

static int records_add_locked(struct proxied *proxied, const struct dict *names)
{
    const struct dict_value *unused;
    struct record_name name;
    const char *text;
    gfid_t uuid;

    for (uint32_t i = 0; (text = dict_at(names, i, &unused)); i++) {
        if (gfid_parse(text, &uuid) < 0)
            continue;
        memcpy(&name, &uuid, sizeof(name));
        struct proxied_record *record = record_new(proxied, name);
        if (!record)
            return -ENOMEM;
        record->is_on_disk = true;
        proxied->on_disk++;
        record_orphan(record, 0, UINT64_MAX, true);
    }
    return 0;
}

static void records_free(struct proxied *proxied)
{
    for (struct proxied_record *record = TAILQ_FIRST(&proxied->records), *next; record;
         record = next) {
        next = TAILQ_NEXT(record, by_age);
        record_free(proxied, record);
    }
}

static int records_read(struct locks *locks)
{
    struct proxied *proxied = &locks->proxied;
    struct ipc_reply reply = { 0 };
    int ret = disk_call(locks, IPC_PROXIED_LIST, NULL, &reply);
    HOLD(&locks->mutex);

    records_free(proxied);
    if (ret >= 0)
        ret = records_add_locked(proxied, reply.xdata);
    ipc_reply_fini(&reply);
    proxied->has_disk = ret != -EOPNOTSUPP;
    proxied->is_unread = ret < 0 && proxied->has_disk;
    return proxied->is_unread ? ret : 0;
}

/* The names of the records that wait for `op`. Without memory they fail. */
static bool batch_take_locked(struct proxied *proxied, int32_t op, struct dict **ret_names)
{
    char text[UUID_TEXT_SIZE];
    AUTO(dict) names = NULL;
    bool is_any = false;
    gfid_t uuid;

    for (struct proxied_record *record = TAILQ_FIRST(&proxied->records); record;
         record = TAILQ_NEXT(record, by_age)) {
        if (record->next_op != op)
            continue;
        if (!is_any)
            names = dict_new();
        is_any = true;
        record->next_op = 0;
        record->sent_op = op;
        memcpy(&uuid, &record->name, sizeof(uuid));
        if (names && dict_set_int(names, gfid_format(&uuid, text), 1) < 0)
            dict_unref(TAKE(names));
    }
    *ret_names = TAKE(names);
    return is_any;
}

/* Returns the error if locks depend on it. */
static int batch_end_locked(struct proxied *proxied, int result)
{
    int ret = 0;

    for (struct proxied_record *record = TAILQ_FIRST(&proxied->records), *next; record;
         record = next) {
        const bool was_dropped = record->sent_op == IPC_PROXIED_DROP;
        next = TAILQ_NEXT(record, by_age);
        record->sent_op = 0;
        if (was_dropped && result < 0 && record->is_released) {
            ret = record->is_revoked ? result : ret;
            record->is_revoked = true;
        } else if (was_dropped && record->is_released) {
            record_free(proxied, record);
        }
    }
    return ret;
}

/* Returns the next request, 0 if a grace period has ended, or -1 to stop. */
static int32_t work_await(struct locks *locks, struct dict **ret_names)
{
    struct proxied *proxied = &locks->proxied;
    HOLD(&locks->mutex);

    for (;;) {
        if (batch_take_locked(proxied, IPC_PROXIED_DROP, ret_names))
            return IPC_PROXIED_DROP;
        if (batch_take_locked(proxied, IPC_PROXIED_ADD, ret_names))
            return IPC_PROXIED_ADD;
        if (proxied->is_stopping)
            return -1;
        if (env_now_ns() >= proxied->due_ns) {
            proxied->due_ns = UINT64_MAX;
            return proxied->is_unread ? IPC_PROXIED_LIST : 0;
        }
        if (proxied->due_ns == UINT64_MAX)
            fcond_wait(&proxied->changed, &locks->mutex, "proxied locks");
        else /* the loop reads the clock */
            (void)fcond_wait_until(&proxied->changed, &locks->mutex, "grace", proxied->due_ns);
    }
}

static int work_do(struct locks *locks, int32_t op, struct dict *names)
{
    struct ipc_reply reply = { 0 };
    int ret = -ENOMEM;

    graph_enter(locks->xl->graph);
    if (op == IPC_PROXIED_LIST)
        ret = records_read(locks);
    else if (names)
        ret = disk_call(locks, op, names, &reply);
    graph_leave(locks->xl->graph);
    ipc_reply_fini(&reply);
    return ret;
}

static void writer_run(void *arg)
{
    struct locks *locks = arg;
    struct proxied *proxied = &locks->proxied;
    struct dict *names = NULL;

    for (int32_t op; (op = work_await(locks, &names)) >= 0; dict_unref(TAKE(names))) {
        int ret = op ? work_do(locks, op, names) : 0;
        LOCKS_HOLD(locks);
        if (ret < 0 && !proxied->is_failing)
            log_error(locks->xl, ret,
                      "cannot use .glusterfs/mortar/proxied: NFS clients may lose their locks in a "
                      "restart, and locks that they might reclaim are refused");
        proxied->is_failing = ret < 0;
        if (op != IPC_PROXIED_LIST)
            ret = batch_end_locked(proxied, ret);
        if (ret < 0)
            postponed_refuse_locked(locks, -ENOLCK);
        else
            postponed_settle_locked(locks);
    }
    HOLD(&locks->mutex);
    proxied->is_running = false;
    fcond_wake_all(&proxied->changed);
}

void proxied_init(struct locks *locks)
{
    TAILQ_INIT(&locks->proxied.records);
    fcond_init(&locks->proxied.changed);
    locks->proxied.due_ns = UINT64_MAX;
}

int proxied_start(struct locks *locks)
{
    (void)records_read(locks); /* the first lock tries again */
    locks->proxied.is_stopping = false;
    int ret = fiber_start("proxied-locks", writer_run, locks);
    locks->proxied.is_running = ret == 0;
    return ret;
}

void proxied_stop(struct locks *locks)
{
    struct proxied *proxied = &locks->proxied;
    HOLD(&locks->mutex);

    proxied->is_stopping = true;
    fcond_wake_all(&proxied->changed);
    while (proxied->is_running)
        fcond_wait(&proxied->changed, &locks->mutex, "proxied locks to stop");
}

void proxied_fini(struct locks *locks)
{
    records_free(&locks->proxied);
}
