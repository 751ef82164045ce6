/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/locks.h"

#include <xxhash.h>

#include "core/env.h"
#include "fop/lock_keys.h"
#include "fop/proxied_locks.h"
#include "xlators/nfs/server/claims.h"
#include "xlators/nfs/server/waiters.h"

enum {
    BUCKETS = 256,
    OWNERS_MAX = 16384,
    REVIEW_EVERY_S = 2,
    REVIEWS_PER_S = 128
};

struct nfs_locks {
    _Atomic bool is_shut_down;
    pthread_mutex_t mutex;
    _Atomic unsigned count;
    LIST_HEAD(owners, nfs_owner) buckets[BUCKETS]; /* by inode */
    struct fmutex claim_mutexes[BUCKETS];
};

/* --- owners ----------------------------------------------------------------------------------- */

static struct owners *bucket_of(struct nfs_locks *locks, const struct inode *inode)
{
    return &locks->buckets[gfid_ino(&inode->gfid) % BUCKETS];
}

/* Linux numbers its lock owners separately for each server address. */
static struct lkowner id_of(const struct nfs_owner *owner, const nlm_object *name)
{
    uint64_t seed = XXH64(owner->address, strlen(owner->address), owner->pid);
    XXH128_canonical_t id;

    static_assert(sizeof(id) == PROXIED_ID_BYTES, "the hash fills the ID");
    seed = XXH64(owner->local_address, strlen(owner->local_address), seed);
    XXH128_canonicalFromHash(&id,
                             XXH3_128bits_withSeed(name->data.data_val, name->data.data_len, seed));
    return proxied_owner(&id);
}

static uint32_t token_new(void)
{
    uint32_t token;

    env_random(&token, sizeof(token));
    return token;
}

static struct nfs_owner *owner_find_or_add(const struct nfs_owner *wanted)
{
    struct nfs_locks *locks = wanted->export->locks;
    struct owners *bucket = bucket_of(locks, wanted->inode);
    struct nfs_owner *owner;
    HOLD(&locks->mutex);

    LIST_FOREACH(owner, bucket, link)
    if (owner->inode == wanted->inode && lkowner_equal(&owner->id, &wanted->id))
        break;
    if (!owner) {
        owner = locks->count < OWNERS_MAX ? malloc(sizeof(*owner)) : NULL;
        if (!owner)
            return NULL;
        *owner = *wanted;
        inode_ref(owner->inode);
        fmutex_init(&owner->mutex);
        LIST_INSERT_HEAD(bucket, owner, link);
        locks->count++;
    }
    owner->refs++;
    return owner;
}

int nfs_owner_get(struct nfs_request *req, const nlm_caller *caller, uint32_t pid,
                  struct nfs_owner **ret_owner)
{
    int ret = nfs_request_resolve(req, &caller->file);
    if (ret < 0)
        return ret;

    struct nfs_owner wanted = { .export = req->export, .inode = req->inode, .pid = pid };
    address_host(req->peer, wanted.address);
    memcpy(wanted.local_address, req->local_address, sizeof(wanted.local_address));
    wanted.id = id_of(&wanted, &caller->name);
    wanted.client = XXH32(caller->name.data.data_val, caller->name.data.data_len, 0);
    wanted.syncs = req->rules->syncs_metadata;
    wanted.token = token_new();
    wanted.reviewed_ns = env_now_ns();
    *ret_owner = owner_find_or_add(&wanted);
    return *ret_owner ? 0 : -ENOLCK;
}

struct nfs_owner *nfs_owner_ref(struct nfs_owner *owner)
{
    HOLD(&owner->export->locks->mutex);
    owner->refs++;
    return owner;
}

/* Closing the file releases its locks on the bricks. */
static void owner_free(struct nfs_owner *owner)
{
    assert(owner->refs == 0 && LIST_EMPTY(&owner->waiters));
    fd_unref(owner->fd);
    inode_unref(owner->inode);
    nfs_monitor_release(owner->host);
    fmutex_fini(&owner->mutex);
    lock_rows_clear(&owner->held);
    lock_rows_clear(&owner->lost);
    free(owner);
}

void nfs_owner_unref(struct nfs_owner *owner)
{
    if (!owner)
        return;
    {
        struct nfs_locks *locks = owner->export->locks;
        HOLD(&locks->mutex);
        if (--owner->refs > 0 || lock_rows_count(&owner->held) > 0 || owner->is_fenced ||
            owner->share_access || owner->share_deny)
            return;
        LIST_REMOVE(owner, link);
        locks->count--;
    }
    owner_free(owner);
}

bool nfs_owner_file_is_reclaimed(const struct nfs_owner *owner)
{
    struct nfs_locks *locks = owner->export->locks;
    const struct nfs_owner *other;
    HOLD(&locks->mutex);

    LIST_FOREACH(other, bucket_of(locks, owner->inode), link)
    if (other->inode == owner->inode && other->reclaims > 0)
        return true;
    return false;
}

int nfs_owner_open_locked(struct nfs_owner *owner, struct nfs_request *req)
{
    if (owner->fd)
        return 0;
    graph_enter(req->export->graph);
    int ret = nfs_file_authorize(req, NFS_FOR_READ);
    if (ret == -EACCES)
        ret = nfs_file_authorize(req, NFS_FOR_WRITE);
    if (ret == 0)
        ret = nfs_file_open(req, O_RDONLY, &owner->fd);
    graph_leave(req->export->graph);
    return ret;
}

int nfs_owner_call(struct nfs_owner *owner, enum nfs_lock_command command, struct lock *lock,
                   struct call_cancel *cancel)
{
    struct graph *graph = owner->export->graph;
    struct call call = { .pid = NFS_PID, .owner = owner->id, .cancel = cancel };
    struct lk_args in = { .fd = owner->fd, .cmd = command, .type = lock->type, .lock = *lock };
    AUTO(dict) xdata = NULL;
    REPLY(lk) out = { 0 };

    assert(owner->fd);
    if (command == NFS_LOCK_RECLAIM || command == NFS_LOCK_RELEASE) {
        const bool is_reclaim = command == NFS_LOCK_RECLAIM;
        in.cmd = NFS_LOCK_TRY;
        in.xdata = xdata = dict_new();
        if (!xdata || (is_reclaim && dict_set_int(xdata, RECLAIM_KEY, 1) < 0) ||
            dict_set_int(xdata, is_reclaim ? PROXIED_RECLAIM_KEY : PROXIED_UNLOCK_KEY, 1) < 0)
            return -ENOMEM;
    }
    in.lock.pid = owner->pid;
    in.lock.owner = owner->id;
    int ret = graph_call(graph, &graph->top, &call, FOP_LK, &in, &out);
    if (ret >= 0 && command == NFS_LOCK_TEST)
        *lock = out.lock;
    return MIN(ret, 0);
}

static bool expects_reclaims(const struct nfs_owner *owner)
{
    return owner->is_fenced && env_now_ns() < owner->reclaim_until_ns;
}

/* Changes the lock on the bricks and in memory. */
static int owner_change_locked(struct nfs_owner *owner, enum nfs_lock_command command,
                               struct lock lock)
{
    struct lock_row row = nfs_lock_row(&lock);
    struct lock_spares for_held = { 0 }, for_lost = { 0 };
    bool is_unlock = lock.type == RANGE_UNLOCK;

    int ret = lock_spares_reserve(&for_held, &row) ?: lock_spares_reserve(&for_lost, &row);
    const bool has_memory = ret == 0;
    if (has_memory && (owner->fd || !is_unlock))
        ret = nfs_owner_call(owner, command, &lock, NULL);
    /* After a failed unlock too: closing the file will release the lock. */
    const bool is_changed = has_memory && (is_unlock || ret == 0);
    if (is_changed)
        lock_rows_apply(&owner->held, &row, &for_held);
    owner->has_locks = lock_rows_count(&owner->held) > 0;
    if (is_changed && owner->is_fenced) {
        row.type = RANGE_UNLOCK;
        lock_rows_apply(&owner->lost, &row, &for_lost);
        if (command == NFS_LOCK_RECLAIM && owner->lost_is_span) /* its gaps are never reclaimed */
            lock_rows_clear(&owner->lost);
        owner->is_fenced = lock_rows_count(&owner->lost) > 0;
    }
    lock_spares_fini(&for_held);
    lock_spares_fini(&for_lost);
    return has_memory ? ret : -ENOMEM;
}

static int owner_unlock_locked(struct nfs_owner *owner, enum nfs_lock_command command,
                               struct lock lock)
{
    int inherited = nfs_claims_inherit_locked(owner, NFS_TO_UNLOCK);
    int ret = owner_change_locked(owner, command, lock);
    int saved = inherited < 0 ? inherited : nfs_claims_save_locked(owner);

    return ret < 0 ? ret : saved;
}

int nfs_owner_set_locked(struct nfs_owner *owner, struct lock lock)
{
    if (lock.type == RANGE_UNLOCK)
        return owner_unlock_locked(owner, NFS_LOCK_TRY, lock);
    int ret = nfs_claims_inherit_locked(owner, NFS_TO_LOCK);
    if (ret > 0) /* first: the bricks will take a new lock as proof of the lost ones */
        ret = nfs_claims_save_locked(owner);
    if (ret == 0)
        ret = expects_reclaims(owner) ? -ENOTCONN : owner_change_locked(owner, NFS_LOCK_TRY, lock);
    if (ret < 0)
        return ret;

    ret = nfs_claims_save_locked(owner);
    if (ret == 0 || owner->is_claimed) /* any claim is enough to stop its I/O */
        return 0;
    lock.type = RANGE_UNLOCK;
    (void)owner_unlock_locked(owner, NFS_LOCK_TRY, lock); /* or when the file is closed */
    return ret == -ENOTCONN ? ret : -ENOLCK;
}

int nfs_owner_release_locked(struct nfs_owner *owner, struct lock lock)
{
    lock.type = RANGE_UNLOCK;
    return owner_unlock_locked(owner, NFS_LOCK_RELEASE, lock);
}

int nfs_owner_reclaim_locked(struct nfs_owner *owner, struct lock lock)
{
    int ret = nfs_claims_inherit_locked(owner, NFS_TO_RECLAIM);
    if (ret < 0)
        return ret;
    if (!expects_reclaims(owner) && nfs_rows_overlap(&owner->lost, &lock))
        return -EBUSY;
    ret = owner_change_locked(owner, NFS_LOCK_RECLAIM, lock);
    return ret < 0 ? ret : nfs_claims_save_locked(owner);
}

void nfs_owner_fence_locked(struct nfs_owner *owner, const struct lock *lock)
{
    char gfid[UUID_TEXT_SIZE];

    if (!owner->is_fenced || expects_reclaims(owner))
        log_warn(owner->export->server->xl, 0,
                 "%s has lost a lock on gfid %s of volume %s: its reads and writes of that file "
                 "fail until the process unlocks it",
                 owner->address, gfid_format(&owner->inode->gfid, gfid), owner->export->name);
    const struct lock_row row = { .range = lock_range_of(lock), .type = RANGE_READ };
    (void)lock_rows_update(&owner->lost, &row); /* otherwise its next unlock ends the fence */
    owner->is_fenced = true;
    owner->reclaim_until_ns = 0;
    int ret = nfs_claims_save_locked(owner);
    if (ret < 0)
        log_warn(owner->export->server->xl, ret, "cannot record that %s has lost a lock",
                 owner->address);
}

/* READ and WRITE do not name a process, so this holds for the whole host. */
int nfs_locks_check_io(const struct nfs_request *req)
{
    struct nfs_locks *locks = req->export->locks;
    char address[INET6_ADDRSTRLEN];
    const struct nfs_owner *owner;
    int ret = nfs_monitor_expects_reclaims(req->server->monitor, req->peer) ? -EAGAIN : 0;
    HOLD(&locks->mutex);

    LIST_FOREACH(owner, bucket_of(locks, req->inode), link)
    {
        /* In this order: a reclaim that fails sets the fence before it ends. */
        if (owner->inode != req->inode || (owner->reclaims == 0 && !owner->is_fenced))
            continue;
        address_host(req->peer, address);
        if (strcmp(address, owner->address) != 0)
            continue;
        if (owner->is_fenced && !expects_reclaims(owner))
            return -EIO;
        ret = -EAGAIN;
    }
    return ret;
}

static struct nfs_owner *owner_find_unverified(const struct nfs_request *req, uint64_t since_ns)
{
    struct nfs_locks *locks = req->export->locks;
    char address[INET6_ADDRSTRLEN];
    struct nfs_owner *owner;
    HOLD(&locks->mutex);

    LIST_FOREACH(owner, bucket_of(locks, req->inode), link)
    {
        if (owner->inode != req->inode || !owner->has_locks || owner->verified_ns >= since_ns)
            continue;
        address_host(req->peer, address);
        if (strcmp(address, owner->address) == 0) {
            owner->refs++;
            break;
        }
    }
    return owner;
}

static int owner_verify(struct nfs_request *req, struct nfs_owner *owner)
{
    struct call call = { .pid = NFS_PID, .owner = owner->id };
    const uint64_t now_ns = env_now_ns();
    AUTO(dict) xdata = dict_new();
    REPLY(fstat) out = { 0 };

    if (!xdata || dict_set_int(xdata, CHECK_LOCKS_KEY, 1) < 0)
        return -ENOMEM;
    const struct fstat_args in = { .fd = owner->fd, .xdata = xdata };
    int ret = fop_fstat(nfs_top(req), &call, &in, &out);
    owner->verified_ns = ret >= 0 ? now_ns : 0;
    return ret == -EBADFD || ret == -EBADF ? -EIO : MIN(ret, 0);
}

int nfs_locks_verify(struct nfs_request *req, uint64_t since_ns)
{
    for (;;) {
        AUTO(nfs_owner) owner = owner_find_unverified(req, since_ns);
        if (!owner)
            return 0;
        int ret = owner_verify(req, owner);
        if (ret < 0)
            return ret;
    }
}

int nfs_owner_share(struct nfs_owner *owner, uint32_t access, uint32_t deny)
{
    struct nfs_locks *locks = owner->export->locks;
    const struct nfs_owner *other;
    HOLD(&locks->mutex);

    LIST_FOREACH(other, bucket_of(locks, owner->inode), link)
    if (other != owner && other->inode == owner->inode &&
        ((other->share_deny & access) || (other->share_access & deny)))
        return -EAGAIN;
    owner->share_access = access;
    owner->share_deny = deny;
    return 0;
}

/* --- the table -------------------------------------------------------------------------------- */

struct nfs_locks *nfs_locks_new(void)
{
    struct nfs_locks *locks = calloc(1, sizeof(*locks));

    if (!locks)
        return NULL;
    pthread_mutex_init(&locks->mutex, NULL);
    for (unsigned i = 0; i < BUCKETS; i++)
        fmutex_init(&locks->claim_mutexes[i]);
    return locks;
}

struct fmutex *nfs_locks_claim_mutex(struct nfs_locks *locks, const struct inode *inode)
{
    return &locks->claim_mutexes[bucket_of(locks, inode) - locks->buckets];
}

bool nfs_locks_have_token(struct nfs_locks *locks, const struct inode *inode, uint32_t token)
{
    const struct nfs_owner *owner;
    HOLD(&locks->mutex);

    LIST_FOREACH(owner, bucket_of(locks, inode), link)
    if (owner->inode == inode && owner->token == token)
        return true;
    return false;
}

void nfs_locks_free(struct nfs_locks *locks)
{
    for (unsigned i = 0; locks && i < BUCKETS; i++) {
        for (struct nfs_owner *owner = LIST_FIRST(&locks->buckets[i]), *next; owner; owner = next) {
            next = LIST_NEXT(owner, link);
            owner_free(owner);
        }
        fmutex_fini(&locks->claim_mutexes[i]);
    }
    free(locks);
}

/* Trades the reference to `owner` (NULL at first) for one to the next in the table. */
static struct nfs_owner *owner_next(struct nfs_locks *locks, struct nfs_owner *owner)
{
    struct owners *bucket = owner ? bucket_of(locks, owner->inode) + 1 : locks->buckets;
    struct nfs_owner *next;
    {
        HOLD(&locks->mutex);
        next = owner ? LIST_NEXT(owner, link) : NULL;
        for (; !next && bucket < locks->buckets + BUCKETS; bucket++)
            next = LIST_FIRST(bucket);
        if (next)
            next->refs++;
    }
    nfs_owner_unref(owner);
    return next;
}

void nfs_locks_shut_down(struct nfs_locks *locks)
{
    locks->is_shut_down = true;
    for (struct nfs_owner *owner = NULL; (owner = owner_next(locks, owner));) {
        FLOCK(&owner->mutex);
        nfs_waiters_cancel_locked(owner, NULL);
    }
}

bool nfs_locks_are_shut_down(const struct nfs_locks *locks)
{
    return locks->is_shut_down;
}

void nfs_owner_abandon_locked(struct nfs_owner *owner)
{
    nfs_waiters_cancel_locked(owner, NULL);
    owner->token = token_new();
    lock_rows_clear(&owner->held);
    lock_rows_clear(&owner->lost);
    owner->has_locks = owner->is_fenced = owner->is_claimed = false;
    (void)nfs_owner_share(owner, 0, 0); /* conflicts with nothing */
}

/* An address can move by routing alone. Then another server writes or removes the claims. */
static int owner_review_locked(struct nfs_owner *owner)
{
    const unsigned period_s = REVIEW_EVERY_S + owner->export->locks->count / REVIEWS_PER_S;

    if (!owner->is_claimed || env_now_ns() < owner->reviewed_ns + period_s * NS_PER_S)
        return 0;
    owner->reviewed_ns = env_now_ns();
    int ret = nfs_claims_review_locked(owner);
    if (ret == -ENODATA &&
        lock_rows_count(&owner->held) > 0) { /* the client may still believe in them */
        ret = nfs_claims_save_locked(owner);
        if (ret < 0)
            return ret;
    } else if (ret != -ENODATA && ret != -ESTALE) {
        return ret;
    }
    nfs_owner_abandon_locked(owner);
    return 0;
}

void nfs_locks_abandon_moved(struct nfs_locks *locks)
{
    int ret = 0;

    for (struct nfs_owner *owner = NULL; (owner = owner_next(locks, owner));) {
        FLOCK(&owner->mutex);
        if (nfs_monitor_has_moved(owner->host))
            nfs_owner_abandon_locked(owner);
        else if (ret == 0 && !locks->is_shut_down) /* the bricks may be away */
            ret = owner_review_locked(owner);
    }
}

void nfs_locks_release_client(struct nfs_locks *locks, const char token[NSM_TOKEN_BYTES],
                              const uint32_t *state)
{
    for (struct nfs_owner *owner = NULL; (owner = owner_next(locks, owner));) {
        char own_token[NSM_TOKEN_BYTES];

        nfs_monitor_token(owner->address, own_token);
        if (memcmp(own_token, token, sizeof(own_token)) != 0)
            continue;
        FLOCK(&owner->mutex);
        if (state && owner->state == *state)
            continue;
        owner->reboots++;
        owner->knows_boot = false;
        nfs_waiters_cancel_locked(owner, NULL);
        (void)nfs_owner_set_locked(owner, (struct lock){ .type = RANGE_UNLOCK }); /* or at close */
        (void)nfs_owner_share(owner, 0, 0); /* conflicts with nothing */
    }
}
