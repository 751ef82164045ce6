/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Internal locks. All bricks are tried in parallel first. If anybody else holds the lock, the
 * client waits on the first brick and then tries the others. Like GlusterFS, it never waits on a
 * brick while it holds a later one, so clients cannot deadlock. */
#include "cluster/cluster.h"

enum lock_step {
    STEP_TRY,
    STEP_WAIT,
    STEP_UNLOCK
};

static enum fop make_request(const struct cluster_lock *lock, enum lock_step step,
                             union fop_args *ret_args)
{
    static const uint32_t entry_cmd[] = { ENTRY_CMD_TRY, ENTRY_CMD_WAIT, ENTRY_CMD_UNLOCK };
    uint32_t type = step == STEP_UNLOCK ? RANGE_UNLOCK : lock->is_shared ? RANGE_READ : RANGE_WRITE;

    if (lock->is_entry) {
        ret_args->entrylk = (struct entrylk_args){
            .inode = lock->inode,
            .cmd = entry_cmd[step],
            .type = RANGE_WRITE,
            .name = lock->name,
            .domain = lock->domain,
            .xdata = lock->xdata,
        };
        return FOP_ENTRYLK;
    }
    ret_args->inodelk = (struct inodelk_args){
        .inode = lock->inode,
        .cmd = step == STEP_WAIT ? LOCK_CMD_WAIT : LOCK_CMD_TRY,
        .type = type,
        .lock = { .type = type, .start = lock->start, .len = lock->len },
        .domain = lock->domain,
        .xdata = lock->xdata,
    };
    return FOP_INODELK;
}

void view_unlock(const struct cluster_view *view, struct cluster_lock *lock)
{
    union fop_args args;
    enum fop op = make_request(lock, STEP_UNLOCK, &args);

    if (!lock->held)
        return;
    AUTO(fanout) fan = view_fanout(view, lock->held, op, &args);
    /* Without memory for the unlock, ending the connection is the only way to release it. */
    for_each_brick(i, lock->held)
        if (!fan || fan->leg[i].ret == -ENOMEM || fan->leg[i].ret == -ENOLCK)
            xlator_disconnect(view->cluster->xl->children[i], view->link[i].connection);
    lock->held = 0;
}

static int keep_if_quorum(struct cluster_view *view, struct cluster_lock *lock, int error)
{
    if (!cluster_is_quorum(view->cluster, lock->held)) {
        view_unlock(view, lock);
        return error;
    }
    view->members = lock->held;
    return 0;
}

int view_trylock(struct cluster_view *view, struct cluster_lock *lock)
{
    union fop_args args;
    enum fop op = make_request(lock, STEP_TRY, &args);

    assert(!lock->held);
    if (!cluster_is_quorum(view->cluster, view->members))
        return -ENOTCONN;
    AUTO(fanout) fan = view_fanout(view, view->members, op, &args);
    lock->held = legs_succeeded(fan);
    if (!legs_failed_with(fan, -EAGAIN))
        return keep_if_quorum(view, lock, legs_error(fan, view->members));
    view_unlock(view, lock);
    return -EAGAIN;
}

static int wait_on(const struct cluster_view *view, struct cluster_lock *lock, unsigned brick)
{
    union fop_args args;
    union fop_reply reply;
    enum fop op = make_request(lock, STEP_WAIT, &args);

    assert(lock->held < BRICK_BIT(brick));
    memset(&reply, 0, fop_info[op].reply_size);
    const int ret = view_send(view, brick, op, &args, &reply);
    fop_reply_fini(op, &reply);
    lock->held |= ret >= 0 ? BRICK_BIT(brick) : 0;
    return ret;
}

/* Keeps what it gets before the first brick that fails. Returns the bricks that are left. */
static brick_set try_rest(const struct cluster_view *view, struct cluster_lock *lock,
                          brick_set rest)
{
    union fop_args args;
    enum fop op = make_request(lock, STEP_TRY, &args);
    AUTO(fanout) fan = view_fanout(view, rest, op, &args);
    const brick_set granted = legs_succeeded(fan), failed = rest & ~granted;
    const brick_set left = failed ? rest & ~(BRICK_BIT(bricks_first(failed)) - 1) : 0;
    struct cluster_lock surplus = *lock;

    lock->held |= granted & ~left;
    surplus.held = granted & left;
    view_unlock(view, &surplus);
    return left;
}

int view_lock(struct cluster_view *view, struct cluster_lock *lock)
{
    const int ret = view_trylock(view, lock);

    return ret == -EAGAIN ? view_lock_contended(view, lock) : ret;
}

int view_lock_contended(struct cluster_view *view, struct cluster_lock *lock)
{
    int error = -ENOTCONN;

    for (brick_set left = view->members; left;) {
        const int ret = wait_on(view, lock, bricks_first(left));
        if (ret < 0 && ret != -ENOTCONN)
            error = ret;
        left &= left - 1;
        if (ret >= 0 && bricks_count(left) > 1)
            left = try_rest(view, lock, left);
    }
    return keep_if_quorum(view, lock, error);
}
