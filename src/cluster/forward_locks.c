/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks and leases of applications and of translators above. One is granted when a quorum grants it
 * and no brick reports a conflict. Bricks are asked one by one in child order, so that the first
 * settles every race and clients cannot deadlock. Any lock is first tried on all, but an
 * application's lock on a contended file only after the first has granted it. */
#include "cluster/burst.h"
#include "cluster/lock_fence.h"
#include "cluster/relock.h"
#include "cluster/sideline.h"
#include "fop/keys.h"
#include "graph/locks/reconcile.h"

/* A later brick may not have processed an unlock that the first one already has, or may have
 * granted the lock to a rival that is about to give it back. */
enum {
    CONFLICT_RETRIES = 8
};
#define CONTENDED_NS (5 * NS_PER_S)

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
static int test(const struct cluster_view *view, enum fop op, const void *args, void *reply)
{
    AUTO(fanout) fan = view_fanout(view, view->members, op, args);
    brick_set done = legs_succeeded(fan);

    if (!cluster_is_quorum(view->cluster, done))
        return legs_error(fan, view->members);
    for_each_brick(i, op == FOP_LK ? done : 0)
        if (fan->leg[i].reply.lk.lock.type != RANGE_UNLOCK)
            return fanout_take(fan, i, reply);
    return fanout_take(fan, bricks_first(done), reply);
}

/* An interrupted migration can leave one copy sealed until it is healed. It refuses ordinary
 * requests, and would then keep locks that the others no longer have. */
static void repeat_on_sealed(struct cluster_view view, brick_set sealed, enum fop op,
                             const void *args)
{
    if (op != FOP_LK || !sealed)
        return;
    struct lk_args again = *(const struct lk_args *)args;
    again.cmd = LOCK_CMD_TRY;
    view.call.pid = PID_REBALANCE;
    fanout_free(view_fanout(&view, sealed, op, &again));
}

/* Disconnected children are told too, so that they do not reclaim the lock when they return. */
static int release(struct cluster_view *view, enum fop op, const void *args, void *reply)
{
    memset(view->link, 0, sizeof(view->link));
    AUTO(fanout) fan = view_fanout(view, view->cluster->all, op, args);
    brick_set done = legs_succeeded(fan);

    if (done) {
        repeat_on_sealed(*view, legs_failed_with(fan, -ESTALE), op, args);
        return fanout_take(fan, bricks_first(done), reply);
    }
    int ret = legs_error(fan, view->cluster->all);
    return ret == -ENOTCONN || error_is_absent(ret) ? 0 : ret;
}

/* One attempt to get a lock from every brick. */
struct taking {
    const struct cluster_view *view;
    enum fop op;
    const void *args;       /* for the first brick */
    const void *later_args; /* while another brick has granted it */
    void *reply;
    brick_set granted;
    unsigned busy;        /* the brick that has reported a conflict */
    struct lock_row lock; /* an application's */
    brick_set holders;    /* had all that it replaces */
};

static bool ends_attempt(int ret)
{
    return ret == -EAGAIN || ret == -EINTR || ret == -EDEADLK || ret == -EBUSY;
}

/* Of two clients that each hold a brick, the one with the later brick gives up at once. */
static int take_on(const struct taking *taking, unsigned child)
{
    const unsigned retries = taking->granted & (BRICK_BIT(child) - 1) ? CONFLICT_RETRIES : 0;
    union fop_reply discarded;

    if (!taking->granted) {
        fop_reply_fini(taking->op, taking->reply);
        return view_send(taking->view, child, taking->op, taking->args, taking->reply);
    }
    memset(&discarded, 0, sizeof(discarded));
    for (unsigned attempt = 0;; attempt++) {
        int ret = view_send(taking->view, child, taking->op, taking->later_args, &discarded);
        fop_reply_fini(taking->op, &discarded);
        if (ret != -EAGAIN || attempt == retries)
            return ret;
        env_sleep(NS_PER_MS << attempt);
    }
}

/* The race is settled, and a request that never waits cannot deadlock. */
static void try_others(struct taking *taking)
{
    const brick_set others = taking->view->members & ~taking->granted;

    if (taking->op != FOP_LK || !others)
        return;
    AUTO(fanout) fan = view_fanout(taking->view, others, FOP_LK, taking->later_args);
    taking->granted |= legs_succeeded(fan);
}

static int take(struct taking *taking)
{
    const struct cluster_view *view = taking->view;
    brick_set sealed = 0;
    int error = -ENOTCONN;

    for_each_brick(i, view->members) {
        if (taking->granted & BRICK_BIT(i))
            continue;
        const int ret = take_on(taking, i);
        taking->busy = i;
        if (ends_attempt(ret))
            return ret;
        if (ret >= 0)
            taking->granted |= BRICK_BIT(i);
        else if (ret != -ENOTCONN)
            error = ret;
        if (ret >= 0 && i == 0)
            try_others(taking);
        sealed |= ret == -ESTALE ? BRICK_BIT(i) : 0;
    }
    if (cluster_confirm_quorum(view->cluster, taking->granted) < 0)
        return error;
    repeat_on_sealed(*view, sealed, taking->op, taking->args);
    return 0;
}

/* Returns false if the request is not for a translator's lock. */
static bool to_try(enum fop op, union fop_args *in)
{
    if (op == FOP_INODELK)
        in->inodelk.cmd = LOCK_CMD_TRY;
    else if (op == FOP_ENTRYLK)
        in->entrylk.cmd = ENTRY_CMD_TRY;
    return op == FOP_INODELK || op == FOP_ENTRYLK;
}

/* One round trip for a lock that is free on every brick. Otherwise it holds nothing. */
static bool take_at_once(const struct cluster_view *view, enum fop op, const void *args,
                         const union fop_args *unlock, void *reply)
{
    union fop_args attempt;

    memcpy(&attempt, args, fop_info[op].args_size);
    if (!to_try(op, &attempt))
        return false;
    AUTO(fanout) fan = view_fanout(view, view->members, op, &attempt);
    const brick_set granted = legs_succeeded(fan);
    if (granted == view->members && cluster_confirm_quorum(view->cluster, granted) == 0)
        return fanout_take(fan, bricks_first(granted), reply) >= 0;
    if (granted)
        fanout_free(view_fanout(view, granted, op, unlock));
    return false;
}

/* --- applications' locks, which replace others ------------------------------------------------ */

struct target {
    const struct cluster_view *view;
    unsigned child;
};

static int step_send(void *arg, const struct lk_args *in)
{
    const struct target *target = arg;

    return view_send_lock(*target->view, target->child, in);
}

/* A step that fails is left to relock.c, or its lock is lost with the brick. */
static void range_reconcile(const struct taking *taking, const struct cluster_view *view,
                            unsigned child, enum lock_goal goal)
{
    struct lock_plan plan = { .inode = taking->lock.fd->inode,
                              .brick = view->cluster->xl->children[child],
                              .filter.like = &taking->lock,
                              .goal = goal,
                              .is_unknown = taking->granted & BRICK_BIT(child),
                              .undoes = view->call.lock_change };

    lock_reconcile(&plan, step_send, &(struct target){ view, child });
    if (plan.is_incomplete || (plan.is_unknown && goal == GOAL_NOTHING && view->call.lock_change))
        relock_request(view->cluster);
}

/* A brick that missed a downgrade would keep the write lock, or get it back when it returns. It is
 * told to drop the range, and relock.c gives it the read lock. */
static void forget_write_locks(const struct taking *taking)
{
    struct cluster_view view = *taking->view;

    memset(view.link, 0, sizeof(view.link));
    for_each_brick(i, view.cluster->all & ~taking->granted)
        range_reconcile(taking, &view, i, GOAL_NOTHING);
}

/* Nobody can compete for a range that the caller has locked for writing on every brick. */
static bool is_downgrade(const struct taking *taking)
{
    struct lock_row written = taking->lock;

    written.type = RANGE_WRITE;
    for_each_brick(i, taking->view->members)
        if (written.is_flock ||
            !lock_grants_cover(written.fd->inode, taking->view->cluster->xl->children[i], &written))
            return false;
    return true;
}

/* A brick that lacked the old locks must not get them here: they may have been lost. */
static void give_back(struct taking *taking)
{
    for_each_brick(i, taking->granted)
        range_reconcile(taking, taking->view, i,
                        taking->holders & BRICK_BIT(i) ? GOAL_ROWS : GOAL_NOTHING);
    taking->granted = 0;
}

/* After a restart, the holder can lack a brick. A waiter that kept that brick would block the
 * holder's next request, so it waits at one brick and holds no other meanwhile. */
static int take_or_wait(struct taking *taking)
{
    const struct lk_args *in = taking->args;
    int ret = take(taking);

    while (ret == -EAGAIN && in->cmd == LOCK_CMD_WAIT && taking->granted) {
        give_back(taking);
        ret = take_on(taking, taking->busy);
        if (ends_attempt(ret))
            break;
        taking->granted = ret >= 0 ? BRICK_BIT(taking->busy) : 0;
        ret = take(taking);
    }
    return ret;
}

/* One round trip for a lock that is free. Returns whether the first brick has refused it. */
static bool try_all(struct taking *taking, struct cluster_inode *state)
{
    const struct cluster_view *view = taking->view;
    AUTO(fanout) fan = view_fanout(view, view->members, FOP_LK, taking->later_args);
    const brick_set busy = legs_failed_with(fan, -EAGAIN);

    taking->granted = legs_succeeded(fan);
    if (taking->granted)
        fanout_take(fan, bricks_first(taking->granted), taking->reply);
    if (busy)
        state->in_order_until_ns = env_now_ns() + CONTENDED_NS;
    return busy & BRICK_BIT(bricks_first(view->members));
}

/* Whether the lock would replace one that too few of these bricks had, and so hide its loss. */
static bool hides_loss(const struct taking *taking, brick_set bricks)
{
    const struct cluster *cluster = taking->view->cluster;

    return (bricks & ~taking->holders) && !cluster_is_quorum(cluster, bricks & taking->holders);
}

static int take_on_quorum(struct taking *taking, struct cluster_inode *state, bool *ret_hides_loss)
{
    const struct lk_args *in = taking->args;
    const struct cluster_view *view = taking->view;

    if ((*ret_hides_loss = hides_loss(taking, view->members)))
        return -ENOTCONN;
    /* Under contention, a try would get in the way of the waiter whose turn it is. */
    if ((env_now_ns() >= state->in_order_until_ns || is_downgrade(taking)) &&
        try_all(taking, state) && in->cmd != LOCK_CMD_WAIT)
        return -EAGAIN;
    const int ret = take_or_wait(taking);
    *ret_hides_loss = ret == 0 && hides_loss(taking, taking->granted);
    return *ret_hides_loss ? -ENOTCONN : ret;
}

/* Whether the owner's other fcntl locks stand, but have yet to reach a member. That brick would
 * take it for a newcomer to a mapped file (features/locks/mapped.c). */
static bool is_catching_up(const struct cluster_view *view, const struct lk_args *in)
{
    struct lock_row any = lock_row_of(&view->call, in);

    if (any.is_flock)
        return false;
    any.range = LOCK_RANGE_ALL;
    const brick_set granting = view->members &
                               bricks_granting(view->cluster, in->fd->inode,
                                               (struct lock_filter){ .like = &any });
    return granting != view->members && cluster_is_quorum(view->cluster, granting);
}

static int take_application_lock(struct cluster_view *view, const struct lk_args *in,
                                 struct lk_reply *out)
{
    struct cluster *cluster = view->cluster;
    struct cluster_inode *state = cluster_inode_of(cluster, in->fd->inode);
    const struct lock_voters voters = cluster_voters(cluster);
    struct lk_args attempt = *in;
    struct taking taking = {
        view, FOP_LK, in, &attempt, out, .lock = lock_row_of(&view->call, in)
    };
    bool is_doubtful;

    if (!state)
        return -ENOMEM;
    attempt.cmd = LOCK_CMD_TRY;
    taking.holders = lock_conversion_begin(view->call.lock_change, &voters);
    int ret = take_on_quorum(&taking, state, &is_doubtful);
    view->call.cancel = NULL;
    if (ret == 0 && cluster->ops->confirm_lock)
        ret = cluster->ops->confirm_lock(view, in->fd);
    if (ret == 0 && in->lock.type == RANGE_READ)
        forget_write_locks(&taking);
    if (ret < 0)
        give_back(&taking);
    lock_conversion_end(view->call.lock_change, taking.granted);
    if (is_doubtful || (ret == 0 && (cluster_connected(cluster) & ~taking.granted)))
        relock_request(cluster);
    if (ret == 0 && (cluster->sideline.omitted & ~taking.granted))
        sideline_note_missed_lock(cluster);
    return is_doubtful ? fence_check(cluster, in->fd) ?: ret : ret;
}

static int take_noting_catch_up(struct cluster_view *view, const struct lk_args *in,
                                struct lk_reply *out)
{
    if (!is_catching_up(view, in))
        return take_application_lock(view, in, out);
    AUTO(dict) xdata = in->xdata ? dict_copy(in->xdata) : dict_new();
    struct lk_args noted = *in;

    noted.xdata = xdata;
    if (!xdata || dict_set_int(xdata, CATCH_UP_KEY, 1) < 0)
        return -ENOMEM;
    return take_application_lock(view, &noted, out);
}

/* --- handlers --------------------------------------------------------------------------------- */

int cluster_forward_lock(struct cluster *cluster, struct call *call, enum fop op, const void *args,
                         void *reply)
{
    struct cluster_view view = view_connected(cluster, call);
    struct taking taking = { &view, op, args, args, .reply = reply };
    union fop_args unlock;

    if (op == FOP_LK)
        view_add_sidelined(&view);
    memcpy(&unlock, args, fop_info[op].args_size);
    enum action action = to_unlock(op, &unlock);
    if (action == ACTION_RELEASE)
        return release(&view, op, args, reply);
    if (!cluster_is_quorum(cluster, view.members))
        return -ENOTCONN;
    if (action == ACTION_TEST)
        return test(&view, op, args, reply);

    int ret = 0;
    if (!take_at_once(&view, op, args, &unlock, reply)) {
        view.call.cancel = call->cancel;
        ret = op == FOP_LK ? take_noting_catch_up(&view, args, reply) : take(&taking);
    }
    if (ret == 0 && cluster->ops->invalidate)
        cluster->ops->invalidate(cluster, fop_subject(op, args)); /* see the last holder's writes */
    if (ret != 0 && taking.granted)
        fanout_free(view_fanout(&view, taking.granted, op, &unlock));
    if (error_is_absent(ret) && cluster->ops->restore &&
        cluster->ops->restore(cluster, fop_subject(op, args)))
        return -ENOTCONN; /* makes the caller try again */
    return ret;
}

/* No write is buffered here, so a flush only releases the caller's locks. */
int cluster_flush(struct cluster *cluster, struct call *call, const void *args, void *reply)
{
    struct cluster_view view = view_connected(cluster, call);

    return release(&view, FOP_FLUSH, args, reply);
}
