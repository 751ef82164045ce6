/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: the brick holds at least the true ranges, under their own owner. Nothing is answered
 *           here after the term of the cache leases, on a later connection, or once the brick has
 *           asked for the lock to be narrowed.
 * Keeps:    a record and a fiber for each wide lock, until it has been narrowed.
 * Locks:    remote->mutex. While an owner has a record, its requests that are not answered here
 *           wait for that to end, so none of them races with the widening or the narrowing. */
#include "xlators/protocol/client/locks/wide_locks.h"

#include <endian.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "fop/proxied_locks.h"
#include "fop/wide_lock.h"
#include "xlators/protocol/client/cache/cache.h"
#include "xlators/protocol/client/handover.h"

#define IDLE_NS (NS_PER_S / 2)

enum {
    WIDE_LOCKS_MAX = 256
};

struct wide_lock {
    LIST_ENTRY(wide_lock) link;
    struct remote *remote;
    struct inode *inode; /* referenced */
    struct lkowner owner;
    const struct remote_fd *rfd; /* through which it was taken; NULL once that is released */
    int64_t number;              /* of rfd at that time */
    struct cache_term term;      /* when it was requested */
    uint32_t type;
    uint64_t used_ns;
    bool is_requested; /* a request to widen it is under way */
    bool is_ending;
    bool has_surplus; /* the brick may have more than the true ranges */
    bool is_in_doubt; /* it may have been sent on another connection, even to GlusterFS */
    struct fcond changed;
};

/* One LK or FLUSH, on its fiber's stack. */
struct lock_user {
    LIST_ENTRY(lock_user) link;
    struct remote *remote;
    struct call *call;
    struct fd *fd;
    const struct lk_args *lk; /* NULL: a FLUSH */
    struct remote_fd *rfd;    /* NULL: the request is not a program's ordinary one */
    struct cache_term term;
    struct wide_lock *requested; /* that it is to widen */
    enum wide_request request;
    bool ends_wide_lock;
};

#define for_each_wide_lock(wide, remote)                                                           \
    for (struct wide_lock *wide = LIST_FIRST(&(remote)->wide.list); (wide);                        \
         (wide) = LIST_NEXT(wide, link))

static void end_locked(struct wide_lock *wide)
{
    wide->is_ending = true;
    fcond_wake_all(&wide->changed);
}

void wide_locks_end_locked(struct remote *remote, const gfid_t *gfid, const struct lkowner *owner)
{
    for_each_wide_lock(wide, remote)
    {
        if (gfid_equal(&wide->inode->gfid, gfid) && (!owner || lkowner_equal(&wide->owner, owner)))
            end_locked(wide);
    }
}

void wide_locks_released_locked(struct remote *remote, const struct remote_fd *rfd)
{
    for_each_wide_lock(wide, remote)
    {
        if (wide->rfd != rfd)
            continue;
        wide->rfd = NULL;
        wide->has_surplus = false;
        end_locked(wide);
    }
}

void wide_locks_save_locked(struct handover *state, struct remote *remote)
{
    for_each_wide_lock(wide, remote)
    {
        remote_doubt_save(state, &wide->owner, &wide->inode->gfid);
    }
}

void wide_locks_stop(struct remote *remote)
{
    HOLD(&remote->mutex);
    for_each_wide_lock(wide, remote)
    {
        end_locked(wide);
    }
    while (remote->wide.count > 0)
        fcond_wait(&remote->wide.ended, &remote->mutex, "wide locks");
}

void wide_locks_dump(struct remote *remote, struct dump *dump)
{
    HOLD(&remote->mutex);
    dump_value(dump, "wide-locks", "%lu", (unsigned long)remote->wide.granted);
    dump_value(dump, "local-lock-answers", "%lu", (unsigned long)remote->wide.local_answers);
}

/* --- narrowing -------------------------------------------------------------------------------- */

/* A new dictionary with the owner's fcntl locks, in order. NULL: no memory, or too many. */
static struct dict *true_ranges_locked(const struct wide_lock *wide)
{
    const struct lock_row all = { .range = LOCK_RANGE_ALL, .owner = wide->owner };
    struct lock_walk walk = lock_walk_of((struct lock_filter){ .like = &all });
    AUTO_FREE struct migration_lock *list = calloc(WIDE_RANGES_MAX, sizeof(*list));
    AUTO(dict) dict = list ? dict_new() : NULL;
    size_t count = 0;

    for (struct lock_row lock;
         dict && lock_grants_next(wide->inode, &wide->remote->brick, &walk, &lock); count++) {
        if (count == WIDE_RANGES_MAX)
            return NULL;
        list[count] = (struct migration_lock){ .start = htobe64(lock.range.start),
                                               .end = htobe64(lock.range.end),
                                               .pid = htobe32(lock.pid),
                                               .is_write = lock.type == RANGE_WRITE,
                                               .owner_bytes = (uint8_t)lock.owner.bytes };
        memcpy(list[count].owner, lock.owner.data, lock.owner.bytes);
    }
    if (count > 0 && dict_set_bytes(dict, MIGRATION_LOCKS_KEY, list, count * sizeof(*list)) < 0)
        return NULL;
    return TAKE(dict);
}

/* Returns whether the brick must be told the true ranges, which it puts into xdata if it can. */
static bool await_end(struct wide_lock *wide, struct dict **xdata)
{
    struct remote *remote = wide->remote;

    HOLD(&remote->mutex);
    while (wide->is_requested || (!wide->is_ending && env_now_ns() < wide->used_ns + IDLE_NS)) {
        if (wide->is_requested)
            fcond_wait(&wide->changed, &remote->mutex, "a wide lock");
        else
            (void)!fcond_wait_until(&wide->changed, &remote->mutex, "a wide lock",
                                    wide->used_ns + IDLE_NS);
    }
    wide->is_ending = true;
    if (!wide->has_surplus || remote->is_stopping)
        return false;
    *xdata = true_ranges_locked(wide);
    return true;
}

/* Through an anonymous descriptor, because the program may close its own at any time. */
static int narrow(const struct wide_lock *wide, struct dict *xdata)
{
    static const int64_t numbers[2] = { FD_ANONYMOUS, FD_NONE };
    struct remote *remote = wide->remote;
    const uint32_t generation = remote->generation;
    AUTO(fd) fd = fd_anonymous(wide->inode);
    struct call call = { .owner = wide->owner };
    const struct lk_args in = { .fd = fd,
                                .cmd = LK_SETLK,
                                .type = RANGE_UNLOCK,
                                .lock = { .type = RANGE_UNLOCK, .owner = wide->owner },
                                .xdata = xdata };
    struct lk_reply out = { 0 };
    enum fate fate;

    if (!fd || !xdata || dict_set_int(xdata, NARROW_KEY, 1) < 0)
        return -ENOMEM;
    /* A later connection may reach a brick of GlusterFS, which would unlock everything. */
    if (wide->is_in_doubt || generation != wide->term.generation)
        return -ENOTCONN;
    const int ret = remote_exchange(remote, &call, FOP_LK, &in, numbers, generation, &out, &fate);
    lk_reply_fini(&out);
    return ret;
}

static void wide_lock_remove(struct wide_lock *wide, int narrowed)
{
    HOLD(&wide->remote->mutex);
    if (narrowed < 0)
        remote_owner_settle_locked(wide->remote, &wide->owner, &wide->inode->gfid);
    LIST_REMOVE(wide, link);
}

static void wide_lock_run(void *arg)
{
    AUTO_FREE struct wide_lock *wide = arg;
    struct remote *remote = wide->remote;
    AUTO(dict) xdata = NULL;
    const int ret = await_end(wide, &xdata) ? narrow(wide, xdata) : 0;

    wide_lock_remove(wide, ret);
    inode_unref(wide->inode);
    HOLD(&remote->mutex);
    remote->wide.count--;
    fcond_wake_all(&remote->wide.ended);
}

/* --- deciding --------------------------------------------------------------------------------- */

static struct wide_lock *find_locked(const struct lock_user *user)
{
    for_each_wide_lock(wide, user->remote)
    {
        if (wide->inode == user->fd->inode && lkowner_equal(&wide->owner, &user->call->owner))
            return wide;
    }
    return NULL;
}

/* The number of the owner's true ranges; more than any limit if one has another open file. */
static unsigned ranges_count_locked(const struct lock_user *user)
{
    const struct lock_row all = { .range = LOCK_RANGE_ALL, .owner = user->call->owner };
    struct lock_walk walk = lock_walk_of((struct lock_filter){ .like = &all });
    unsigned count = 0;

    for (struct lock_row lock;
         lock_grants_next(user->fd->inode, &user->remote->brick, &walk, &lock);)
        if (lock.fd != user->fd || lock.is_mandatory || ++count > WIDE_RANGES_MAX)
            return UINT_MAX;
    return count;
}

/* A request can cut one range in two and add its own. */
static bool is_eligible_locked(const struct lock_user *user)
{
    const struct remote *remote = user->remote;
    const struct remote_fd *rfd = user->rfd;

    return rfd && !rfd->is_bad && !user->fd->is_void && user->term.generation &&
           user->term.generation == remote->generation &&
           (!user->call->connection || user->call->connection == remote->generation) &&
           !remote->is_frozen && !remote->is_stopping &&
           ranges_count_locked(user) <= WIDE_RANGES_MAX - 2;
}

static bool is_in_force_locked(const struct wide_lock *wide, const struct lock_user *user)
{
    return !wide->is_ending && is_eligible_locked(user) && wide->rfd == user->rfd &&
           wide->number == user->rfd->number && wide->term.generation == user->term.generation &&
           wide->term.resets == user->term.resets && env_now_ns() < user->term.until_ns;
}

/* A FLUSH that has nothing to release or announce leaves the wide lock to the file's release. */
static bool answer_locked(struct wide_lock *wide, const struct lock_user *user)
{
    if (!user->lk)
        return !remote_locks_use_locked(user->remote, user->rfd);
    const struct lock_row lock = lock_row_of(user->call, user->lk);
    if ((lock.type == RANGE_WRITE && wide->type != RANGE_WRITE) ||
        lock_grants_update(user->fd->inode, &user->remote->brick, &lock) < 0)
        return false;
    wide->used_ns = env_now_ns();
    user->remote->wide.local_answers++;
    return true;
}

/* A request that waits would keep the owner's others waiting behind it. */
static bool may_widen(const struct lock_user *user)
{
    return user->lk && user->lk->cmd == LK_SETLK && user->lk->lock.type != RANGE_UNLOCK;
}

static bool is_owners_only_request_locked(const struct lock_user *user)
{
    const struct lock_user *other;

    LIST_FOREACH(other, &user->remote->wide.users, link)
    {
        if (other != user && gfid_equal(fd_gfid(other->fd), fd_gfid(user->fd)) &&
            lkowner_equal(&other->call->owner, &user->call->owner))
            return false;
    }
    return true;
}

/* NULL: the request goes without one. */
static struct wide_lock *wide_lock_new_locked(const struct lock_user *user)
{
    struct remote *remote = user->remote;

    if (!may_widen(user) || remote->wide.count == WIDE_LOCKS_MAX || !is_eligible_locked(user) ||
        !is_owners_only_request_locked(user))
        return NULL;
    struct wide_lock *wide = malloc(sizeof(*wide));
    if (!wide)
        return NULL;
    *wide = (struct wide_lock){ .remote = remote,
                                .inode = user->fd->inode,
                                .owner = user->call->owner,
                                .rfd = user->rfd,
                                .term = user->term,
                                .is_requested = true };
    fcond_init(&wide->changed);
    if (fiber_start("wide lock", wide_lock_run, wide) < 0) {
        free(wide);
        return NULL;
    }
    inode_ref(wide->inode);
    LIST_INSERT_HEAD(&remote->wide.list, wide, link);
    remote->wide.count++;
    return wide;
}

/* Returns whether the request has been answered. Otherwise its owner has no wide lock, or only the
 * one in user->requested. */
static bool decide_locked(struct lock_user *user)
{
    for (struct wide_lock *wide; (wide = find_locked(user));) {
        const bool is_in_force = !wide->is_requested && is_in_force_locked(wide, user);
        if (is_in_force && answer_locked(wide, user))
            return true;
        if (is_in_force && may_widen(user)) {
            wide->is_requested = true;
            user->requested = wide;
            user->request = WIDE_UPGRADE;
            return false;
        }
        if (is_in_force && !user->lk) {
            wide->has_surplus = false;
            user->ends_wide_lock = true;
        }
        if (!wide->is_requested)
            end_locked(wide);
        fcond_wait(&user->remote->wide.ended, &user->remote->mutex, "a wide lock");
    }
    user->requested = wide_lock_new_locked(user);
    user->request = WIDE_IF_POSSIBLE;
    return false;
}

static bool user_enter(struct lock_user *user)
{
    HOLD(&user->remote->mutex);
    LIST_INSERT_HEAD(&user->remote->wide.users, user, link);
    return decide_locked(user);
}

static void user_leave(struct lock_user *user)
{
    HOLD(&user->remote->mutex);
    LIST_REMOVE(user, link);
}

/* --- requests --------------------------------------------------------------------------------- */

/* A request that was sent again may have widened the lock the first time. */
static void request_end(struct lock_user *user, const struct dict *reply, int ret, bool was_resent)
{
    struct wide_lock *wide = TAKE(user->requested);
    struct remote *remote = user->remote;
    int64_t type = RANGE_UNLOCK;

    HOLD(&remote->mutex);
    const bool is_wide = ret >= 0 && dict_get_int(reply, WIDE_KEY, &type) == 0;
    wide->is_in_doubt = was_resent || wide->term.generation != remote->generation;
    wide->has_surplus |= is_wide || wide->is_in_doubt;
    wide->is_ending |= !is_wide || wide->is_in_doubt;
    wide->is_requested = false;
    wide->type = type == RANGE_WRITE ? RANGE_WRITE : RANGE_READ;
    wide->number = user->rfd->number;
    wide->used_ns = env_now_ns();
    remote->wide.granted += is_wide;
    fcond_wake_all(&wide->changed);
    fcond_wake_all(&remote->wide.ended);
}

static int request_wide(struct lock_user *user, struct lk_reply *out, lock_send_fn *forward)
{
    AUTO(dict) xdata = dict_new();
    const uint64_t replays = user->remote->replays;
    struct lk_args in = *user->lk;
    int ret = -ENOMEM;

    in.xdata = xdata;
    if (xdata && dict_set_int(xdata, WIDE_KEY, user->request) == 0)
        ret = forward(user->remote, user->call, FOP_LK, &in, out, false);
    request_end(user, out->xdata, ret, user->remote->replays != replays);
    return ret;
}

/* The brick refuses what is left out here, or treats it in its own way. */
static bool is_ordinary(const struct call *call, enum fop op, const void *args)
{
    const struct lk_args *in = args;

    if (call->pid < 0 || owner_is_proxied(&call->owner) || dict_count(*fop_args_xdata(op, args)))
        return false;
    return op == FOP_FLUSH || ((in->cmd == LK_SETLK || in->cmd == LK_SETLKW) &&
                               in->lock.type <= RANGE_UNLOCK && in->lock.whence == SEEK_SET &&
                               in->lock.start <= INT64_MAX && in->lock.len <= INT64_MAX);
}

/* After a refused upgrade, the lock is narrowed and requested as usual. */
static int serve(struct lock_user *user, enum fop op, const void *args, void *reply,
                 lock_send_fn *forward)
{
    if (user->requested) {
        const int ret = request_wide(user, reply, forward);
        if (ret != -EAGAIN || user->request != WIDE_UPGRADE)
            return ret;
        lk_reply_fini(reply);
        user->rfd = NULL;
        HOLD(&user->remote->mutex);
        (void)decide_locked(user); /* it only waits, since the request is no longer eligible */
    }
    return forward(user->remote, user->call, op, args, reply, user->ends_wide_lock);
}

int wide_locks_call(struct remote *remote, struct call *call, enum fop op, const void *args,
                    void *reply, lock_send_fn *forward)
{
    struct lock_user user = { .remote = remote,
                              .call = call,
                              .fd = fop_subject_fd(op, args),
                              .lk = op == FOP_LK ? args : NULL };
    int ret = 0;

    if (user.lk && (user.lk->cmd == LK_GETLK || dict_get(user.lk->xdata, FLOCK_KEY)))
        return forward(remote, call, op, args, reply, false);
    if (is_ordinary(call, op, args) && (user.lk || remote->uses_locks)) {
        user.rfd = slot_get(&user.fd->slots, remote->xl);
        user.term = cache_term(remote->cache);
    }
    if (!user_enter(&user)) {
        ret = serve(&user, op, args, reply, forward);
    } else if (user.lk) {
        ((struct lk_reply *)reply)->lock = user.lk->lock;
        ((struct lk_reply *)reply)->lock.owner = call->owner;
    }
    user_leave(&user);
    return ret;
}
