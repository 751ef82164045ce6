/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks and leases of applications and of translators above. One is granted when a quorum grants it
 * and no brick reports a conflict. Bricks are asked one by one in child order, so that the first
 * settles every race and clients cannot deadlock. */
#include <endian.h>

#include "fop/lock_keys.h"
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/held_locks.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/relock.h"

/* A later brick may not have processed an unlock that the first one already has. */
enum {
    CONFLICT_RETRIES = 6
};

enum action {
    ACTION_TEST,
    ACTION_TAKE,
    ACTION_RELEASE
};

static enum action range_to_unlock(uint32_t *cmd, uint32_t *type, struct lock *lock)
{
    enum action action = lock->type == RANGE_UNLOCK ? ACTION_RELEASE : ACTION_TAKE;

    if (*cmd == LOCK_CMD_GET)
        return ACTION_TEST;
    *cmd = LOCK_CMD_TRY;
    *type = lock->type = RANGE_UNLOCK;
    return action;
}

static enum action cmd_to_unlock(uint32_t *cmd, uint32_t unlock)
{
    enum action action = *cmd == unlock ? ACTION_RELEASE : ACTION_TAKE;

    *cmd = unlock;
    return action;
}

/* Turns a request into the one that undoes it, and returns what it asked for. */
static enum action to_unlock(enum fop op, union fop_args *in)
{
    switch (op) {
    case FOP_LK:
        return range_to_unlock(&in->lk.cmd, &in->lk.type, &in->lk.lock);
    case FOP_INODELK:
        return range_to_unlock(&in->inodelk.cmd, &in->inodelk.type, &in->inodelk.lock);
    case FOP_FINODELK:
        return range_to_unlock(&in->finodelk.cmd, &in->finodelk.type, &in->finodelk.lock);
    case FOP_ENTRYLK:
        return cmd_to_unlock(&in->entrylk.cmd, ENTRY_CMD_UNLOCK);
    case FOP_FENTRYLK:
        return cmd_to_unlock(&in->fentrylk.cmd, ENTRY_CMD_UNLOCK);
    default:
        assert(op == FOP_LEASE);
        if (in->lease.lease.cmd == LEASE_GET)
            return ACTION_TEST;
        return cmd_to_unlock(&in->lease.lease.cmd, LEASE_UNLOCK);
    }
}

/* A brick that was down when a lock was taken does not know it, so any conflict counts. */
static int test(const struct replica_view *view, enum fop op, const void *args, void *reply)
{
    AUTO(fanout) fan = replica_fanout(view, view->members, op, args);
    replica_set done = replica_succeeded(fan);

    if (!replica_is_quorum(view->rep, done))
        return replica_error(fan, view->members);
    for_each_replica(i, op == FOP_LK ? done : 0)
        if (fan->leg[i].reply.lk.lock.type != RANGE_UNLOCK)
            return fanout_take(fan, i, reply);
    return fanout_take(fan, replica_first(done), reply);
}

/* An interrupted migration can leave one copy sealed until it is healed. It refuses ordinary
 * requests, and would then keep locks that the others no longer have. */
static void repeat_on_sealed(struct replica_view view, replica_set sealed, enum fop op,
                             const void *args)
{
    if (op != FOP_LK || !sealed)
        return;
    struct lk_args again = *(const struct lk_args *)args;
    again.cmd = LOCK_CMD_TRY;
    view.call.pid = PID_REBALANCE;
    fanout_free(replica_fanout(&view, sealed, op, &again));
}

/* Disconnected children are told too, so that they do not reclaim the lock when they return. */
static int release(struct replica_view *view, enum fop op, const void *args, void *reply)
{
    memset(view->link, 0, sizeof(view->link));
    AUTO(fanout) fan = replica_fanout(view, view->rep->all, op, args);
    replica_set done = replica_succeeded(fan);

    if (done) {
        repeat_on_sealed(*view, replica_failed_with(fan, -ESTALE), op, args);
        return fanout_take(fan, replica_first(done), reply);
    }
    int ret = replica_error(fan, view->rep->all);
    return ret == -ENOTCONN || replica_is_absent(ret) ? 0 : ret;
}

static int take_on(const struct replica_view *view, unsigned child, bool is_first, enum fop op,
                   const void *args, void *reply)
{
    union fop_reply discarded;

    if (is_first) {
        fop_reply_fini(op, reply);
        return replica_call(view, child, op, args, reply);
    }
    memset(&discarded, 0, sizeof(discarded));
    for (unsigned attempt = 0;; attempt++) {
        int ret = replica_call(view, child, op, args, &discarded);
        fop_reply_fini(op, &discarded);
        if (ret != -EAGAIN || attempt == CONFLICT_RETRIES)
            return ret;
        env_sleep(NS_PER_MS << attempt);
    }
}

static int take(const struct replica_view *view, enum fop op, const void *args, void *reply,
                replica_set *ret_granted)
{
    replica_set sealed = 0;
    int error = -ENOTCONN;

    for_each_replica(i, view->members) {
        int ret = take_on(view, i, !*ret_granted, op, args, reply);
        if (ret >= 0)
            *ret_granted |= REPLICA(i);
        else if (ret == -EAGAIN || ret == -EINTR || ret == -EDEADLK || ret == -EBUSY)
            return ret;
        else if (ret != -ENOTCONN)
            error = ret;
        sealed |= ret == -ESTALE ? REPLICA(i) : 0;
    }
    if (replica_confirm_quorum(view->rep, *ret_granted) < 0)
        return error;
    repeat_on_sealed(*view, sealed, op, args);
    return 0;
}

/* --- fcntl locks that replace others ---------------------------------------------------------- */

static void set_range(const struct replica_view *view, unsigned child, struct lk_args args,
                      uint32_t type, uint64_t start, uint64_t end)
{
    struct lk_reply reply = { 0 };

    args.cmd = LOCK_CMD_TRY;
    args.type = args.lock.type = type;
    args.lock.start = start;
    args.lock.len = end == UINT64_MAX ? 0 : end - start + 1;
    (void)!replica_call(view, child, FOP_LK, &args, &reply); /* a lock is lost with its brick */
    lk_reply_fini(&reply);
}

/* The caller's first fcntl lock in the list that ends at `start` or later. */
static bool next_own(const struct call *call, const struct dict *list, uint64_t start,
                     struct migration_lock *ret_lock)
{
    struct migration_lock lock;
    bool is_found = false;

    for (size_t at = 0; migration_lock_at(list, at, &lock); at++) {
        const struct lock decoded = migration_lock_decode(&lock);
        if (lock.is_flock || !lkowner_equal(&decoded.owner, &call->owner) ||
            be64toh(lock.end) < start || (is_found && decoded.start > be64toh(ret_lock->start)))
            continue;
        *ret_lock = lock;
        is_found = true;
    }
    return is_found;
}

/* Undoes a request that one brick granted: the caller gets back what it had in the range. */
static void restore(const struct replica_view *view, unsigned child, const struct lk_args *in,
                    const struct dict *before)
{
    const uint64_t last = in->lock.len ? in->lock.start + in->lock.len - 1 : UINT64_MAX;
    struct migration_lock own = { 0 };

    for (uint64_t start = in->lock.start, end;; start = end + 1) {
        bool has_next = next_own(&view->call, before, start, &own) && be64toh(own.start) <= last;
        bool is_held = has_next && be64toh(own.start) <= start;
        end = is_held ? MIN(be64toh(own.end), last) : has_next ? be64toh(own.start) - 1 : last;
        set_range(view, child, *in,
                  !is_held       ? RANGE_UNLOCK
                  : own.is_write ? RANGE_WRITE
                                 : RANGE_READ,
                  start, end);
        if (end == last)
            return;
    }
}

/* A brick that missed a downgrade would keep the write lock, or get it back when it returns. It is
 * told to drop the range, and relock.c gives it the read lock. */
static void forget_write_locks(struct replica_view view, replica_set missed,
                               const struct fanout *before, const struct lk_args *unlock)
{
    struct migration_lock lock;
    replica_set writers = 0;

    for_each_replica(i, missed & replica_succeeded(before))
        for (size_t at = 0; migration_lock_at(held_locks_of(before, i), at, &lock); at++)
            writers |= lock.is_write ? REPLICA(i) : 0;
    memset(view.link, 0, sizeof(view.link));
    if (writers)
        fanout_free(replica_fanout(&view, writers, FOP_LK, unlock));
}

static int take_application_lock(struct replica_view *view, const struct lk_args *in,
                                 const struct lk_args *unlock, struct lk_reply *out)
{
    struct replicate *rep = view->rep;
    struct replica_inode *state = replica_inode_of(rep, in->fd->inode);
    AUTO(fanout) before = held_locks_list(rep, in->fd, &in->lock);
    replica_set granted = 0;

    if (!state || !before)
        return -ENOMEM;
    state->locking++;
    int ret = take(view, FOP_LK, in, out, &granted);
    view->call.cancel = NULL;
    /* The bricks outside a reduced quorum may have the last holder's lock, and be a quorum soon. */
    if (ret == 0 && rep->unfilled && !rep->thin_arbiter_brick &&
        !replica_is_enough(rep, replica_view_alive(view)))
        ret = -ENOTCONN;
    /* A brick that is away may not know that the last holder has lost this lock, and still take
     * its writes. Other errors are for the next operation to report. */
    if (ret == 0 && (rep->all & ~replica_view_alive(view)) &&
        sync_exclude_absent(rep, in->fd) == -ENOTCONN)
        ret = -ENOTCONN;
    if (ret == 0 && in->lock.type == RANGE_READ)
        forget_write_locks(*view, rep->all & ~granted, before, unlock);
    for_each_replica(i, ret < 0 ? granted : 0)
        restore(view, i, in, dict_get(in->xdata, FLOCK_KEY) ? NULL : held_locks_of(before, i));
    state->locking--;
    if (ret == 0 && (replica_connected(rep) & ~granted))
        relock_request(rep);
    return ret;
}

/* --- handlers --------------------------------------------------------------------------------- */

int replicate_lock(struct replicate *rep, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    struct replica_view view = replica_view_of(rep, call);
    replica_set granted = 0;
    union fop_args unlock;

    memcpy(&unlock, args, fop_info[op].args_size);
    enum action action = to_unlock(op, &unlock);
    if (action == ACTION_RELEASE)
        return release(&view, op, args, reply);
    if (!replica_is_quorum(rep, view.members))
        return -ENOTCONN;
    if (action == ACTION_TEST)
        return test(&view, op, args, reply);

    view.call.cancel = call->cancel;
    int ret = op == FOP_LK ? take_application_lock(&view, args, &unlock.lk, reply)
                           : take(&view, op, args, reply, &granted);
    if (ret == 0)
        sources_invalidate(rep, fop_subject(op, args)); /* see the last holder's writes */
    else if (granted)
        fanout_free(replica_fanout(&view, granted, op, &unlock));
    if (replica_is_absent(ret) && names_restore(rep, fop_subject(op, args)))
        return -ENOTCONN; /* makes the caller try again */
    return ret;
}

/* No write is buffered here, so a flush only releases the caller's locks. */
int replicate_flush(struct replicate *rep, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    struct replica_view view = replica_view_of(rep, call);

    return release(&view, op, args, reply);
}
