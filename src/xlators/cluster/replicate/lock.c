/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Internal locks. All bricks are tried in parallel first. If anybody else holds the lock, it is
 * taken brick by brick in child order, as GlusterFS does, so that clients cannot deadlock. */
#include "xlators/cluster/replicate/replicate.h"

#define METADATA_LOCK_START ((uint64_t)INT64_MAX - 1)

enum lock_step {
    STEP_TRY,
    STEP_WAIT,
    STEP_UNLOCK
};

struct replica_lock replica_lock_of(const struct replicate *rep, struct inode *inode,
                                    enum mark_kind kind)
{
    return (struct replica_lock){
        .inode = inode,
        .domain = rep->xl->name,
        .is_entry = kind == MARK_ENTRY,
        .start = kind == MARK_METADATA ? METADATA_LOCK_START : 0,
    };
}

static enum fop make_request(const struct replica_lock *lock, enum lock_step step,
                             union fop_args *ret_args)
{
    static const uint32_t entry_cmd[] = { ENTRY_CMD_TRY, ENTRY_CMD_WAIT, ENTRY_CMD_UNLOCK };
    uint32_t type = step == STEP_UNLOCK ? RANGE_UNLOCK : RANGE_WRITE;

    if (lock->is_entry) {
        ret_args->entrylk = (struct entrylk_args){
            .inode = lock->inode,
            .cmd = entry_cmd[step],
            .type = RANGE_WRITE,
            .name = lock->name,
            .domain = lock->domain,
        };
        return FOP_ENTRYLK;
    }
    ret_args->inodelk = (struct inodelk_args){
        .inode = lock->inode,
        .cmd = step == STEP_WAIT ? LOCK_CMD_WAIT : LOCK_CMD_TRY,
        .type = type,
        .lock = { .type = type, .start = lock->start, .len = lock->len },
        .domain = lock->domain,
    };
    return FOP_INODELK;
}

void replica_unlock(const struct replica_view *view, struct replica_lock *lock)
{
    union fop_args args;
    enum fop op = make_request(lock, STEP_UNLOCK, &args);

    if (!lock->held)
        return;
    AUTO(fanout) fan = replica_fanout(view, lock->held, op, &args);
    /* Without memory for the unlock, ending the connection is the only way to release it. */
    for_each_replica(i, lock->held)
        if (!fan || fan->leg[i].ret == -ENOMEM || fan->leg[i].ret == -ENOLCK)
            xlator_disconnect(view->rep->xl->children[i], view->link[i].connection);
    lock->held = 0;
}

static int keep_if_quorum(struct replica_view *view, struct replica_lock *lock, int error)
{
    if (!replica_is_quorum(view->rep, lock->held)) {
        replica_unlock(view, lock);
        return error;
    }
    view->members = lock->held;
    return 0;
}

int replica_trylock(struct replica_view *view, struct replica_lock *lock)
{
    union fop_args args;
    enum fop op = make_request(lock, STEP_TRY, &args);

    assert(!lock->held);
    if (!replica_is_quorum(view->rep, view->members))
        return -ENOTCONN;
    AUTO(fanout) fan = replica_fanout(view, view->members, op, &args);
    lock->held = replica_succeeded(fan);
    if (!replica_failed_with(fan, -EAGAIN))
        return keep_if_quorum(view, lock, replica_error(fan, view->members));
    replica_unlock(view, lock);
    return -EAGAIN;
}

int replica_lock(struct replica_view *view, struct replica_lock *lock)
{
    union fop_args args;
    enum fop op = make_request(lock, STEP_WAIT, &args);
    int ret = replica_trylock(view, lock), error = -ENOTCONN;

    if (ret != -EAGAIN)
        return ret;
    for_each_replica(i, view->members) {
        union fop_reply reply;
        memset(&reply, 0, fop_info[op].reply_size);
        ret = replica_call(view, i, op, &args, &reply);
        fop_reply_fini(op, &reply);
        if (ret >= 0)
            lock->held |= REPLICA(i);
        else if (ret != -ENOTCONN)
            error = ret;
    }
    return keep_if_quorum(view, lock, error);
}
