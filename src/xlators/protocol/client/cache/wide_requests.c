/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides whether a request is answered under a wide lock, asks for one, or waits for its end. The
 * promises are in locks/wide_locks.c. */
#include "xlators/protocol/client/cache/wide_requests.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "fop/proxied_locks.h"
#include "fop/wide_lock.h"
#include "xlators/protocol/client/cache/cache.h"
#include "xlators/protocol/client/calls/call.h"
#include "xlators/protocol/client/locks/wide_locks.h"

enum {
    WIDE_LOCKS_MAX = 256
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
    assert(remote->wide.count <= WIDE_LOCKS_MAX);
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
            wide_lock_end_locked(wide);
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
    assert(wide->is_requested);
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

static int request_wide(struct lock_user *user, struct lk_reply *out)
{
    AUTO(dict) xdata = dict_new();
    const uint64_t replays = user->remote->replays;
    struct lk_args in = *user->lk;
    int ret = -ENOMEM;

    in.xdata = xdata;
    if (xdata && dict_set_int(xdata, WIDE_KEY, user->request) == 0)
        ret = remote_send_lock(user->remote, user->call, FOP_LK, &in, out, false);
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
static int serve(struct lock_user *user, enum fop op, const void *args, void *reply)
{
    if (user->requested) {
        const int ret = request_wide(user, reply);
        if (ret != -EAGAIN || user->request != WIDE_UPGRADE)
            return ret;
        lk_reply_fini(reply);
        user->rfd = NULL;
        HOLD(&user->remote->mutex);
        (void)decide_locked(user); /* it only waits, since the request is no longer eligible */
    }
    return remote_send_lock(user->remote, user->call, op, args, reply, user->ends_wide_lock);
}

int wide_locks_call(struct remote *remote, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    struct lock_user user = { .remote = remote,
                              .call = call,
                              .fd = fop_subject_fd(op, args),
                              .lk = op == FOP_LK ? args : NULL };
    int ret = 0;

    if (user.lk && (user.lk->cmd == LK_GETLK || dict_get(user.lk->xdata, FLOCK_KEY)))
        return remote_send_lock(remote, call, op, args, reply, false);
    if (is_ordinary(call, op, args) && (user.lk || remote->uses_locks)) {
        user.rfd = slot_get(&user.fd->slots, remote->xl);
        user.term = cache_term(remote->cache);
    }
    if (!user_enter(&user)) {
        ret = serve(&user, op, args, reply);
    } else if (user.lk) {
        ((struct lk_reply *)reply)->lock = user.lk->lock;
        ((struct lk_reply *)reply)->lock.owner = call->owner;
    }
    user_leave(&user);
    return ret;
}
