/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Calls to the bricks of a replica set, pinned to their connections. */
#include <string.h>

#include "xlators/cluster/replicate/replicate.h"

/* A brick may take this many times as long as the quorum did, plus slow-brick-timeout. */
enum {
    SLOW_FACTOR = 4
};
#define SLOW_CHECK_NS (250 * NS_PER_MS)

static struct replica_view view_of(struct replicate *rep, const struct call *call, bool is_checked)
{
    struct replica_view view = {
        .rep = rep,
        .call = call_clone(call),
        .essential = rep->data_bricks,
    };

    view.call.fail_fast = true;
    view.call.deadline_ns = 0; /* a request that timed out could still run after the unlock */
    for_each_replica(i, replica_reachable(rep)) {
        const struct xlator_link link = xlator_link(rep->xl->children[i]);
        if (!link.connection ||
            (is_checked && (link.connection != rep->checked[i] || !(rep->usable & REPLICA(i)))))
            continue;
        view.link[i] = link;
        view.members |= REPLICA(i);
    }
    return view;
}

struct replica_view replica_view_of(struct replicate *rep, const struct call *call)
{
    return view_of(rep, call, true);
}

static struct call internal_call(struct replicate *rep, int32_t pid)
{
    uint64_t owner = ++rep->next_owner;
    struct call call = { .pid = pid, .owner.bytes = sizeof(owner) };

    memcpy(call.owner.data, &owner, sizeof(owner));
    return call;
}

struct replica_view replica_view_internal(struct replicate *rep, int32_t pid)
{
    const struct call call = internal_call(rep, pid);

    return view_of(rep, &call, true);
}

struct replica_view replica_view_reachable(struct replicate *rep)
{
    const struct call call = internal_call(rep, PID_SELF_HEAL);

    return view_of(rep, &call, false);
}

replica_set replica_view_alive(const struct replica_view *view)
{
    replica_set alive = 0;

    for_each_replica(i, view->members)
        if (xlator_link(view->rep->xl->children[i]).connection == view->link[i].connection)
            alive |= REPLICA(i);
    return alive;
}

/* GlusterFS's bricks find a deleted file that is still open only by a descriptor. Returns the
 * anonymous one with which *op and *args have been restated in storage, or NULL. */
static struct fd *use_descriptor(const struct replica_view *view, replica_set targets, enum fop *op,
                                 const void **args, union fop_args *storage)
{
    const struct inodelk_args *lock = *args;
    const struct xattrop_args *xattrop = *args;
    bool is_needed = false;

    if (*op != FOP_INODELK && *op != FOP_XATTROP)
        return NULL;
    struct inode *inode = fop_subject(*op, *args);
    for_each_replica(i, targets)
        is_needed |= !view->link[i].is_mortar && S_ISREG(inode->type);
    struct fd *fd = is_needed ? fd_anonymous(inode) : NULL;
    if (!fd)
        return NULL;
    if (*op == FOP_INODELK)
        storage->finodelk = (struct finodelk_args){ .fd = fd,
                                                    .cmd = lock->cmd,
                                                    .type = lock->type,
                                                    .lock = lock->lock,
                                                    .domain = lock->domain,
                                                    .xdata = lock->xdata };
    else
        storage->fxattrop = (struct fxattrop_args){
            .fd = fd, .op = xattrop->op, .dict = xattrop->dict, .xdata = xattrop->xdata
        };
    *op = *op == FOP_INODELK ? FOP_FINODELK : FOP_FXATTROP; /* their replies are alike */
    *args = storage;
    return fd;
}

int replica_call(const struct replica_view *view, unsigned child, enum fop op, const void *args,
                 void *reply)
{
    struct call call = view->call;
    union fop_args restated;
    AUTO(fd) fd = use_descriptor(view, REPLICA(child), &op, &args, &restated);

    call.connection = view->link[child].connection;
    return fop_call(view->rep->xl->children[child], &call, op, args, reply);
}

/* The legs that are still running long after a quorum has replied. */
static replica_set stragglers(const struct replica_view *view, const struct fanout *fan,
                              replica_set targets, uint64_t start_ns)
{
    replica_set running = 0, replied = 0;
    uint64_t last_ns = start_ns;

    for_each_replica(i, targets) {
        uint64_t done_ns = fan->leg[i].done_ns;
        if (!done_ns) {
            running |= REPLICA(i);
        } else if (fan->leg[i].ret >= 0 || replica_is_absent(fan->leg[i].ret)) {
            replied |= REPLICA(i);
            last_ns = MAX(last_ns, done_ns);
        }
    }
    if (!replica_is_quorum(view->rep, replied) || !(replied & view->essential))
        return 0;
    uint64_t allowed_ns = SLOW_FACTOR * (last_ns - start_ns) + view->rep->slow_brick_ns;
    return env_now_ns() >= start_ns + allowed_ns ? running : 0;
}

static void disconnect_stragglers(const struct replica_view *view, struct fanout *fan,
                                  replica_set targets, uint64_t start_ns)
{
    struct replicate *rep = view->rep;
    uint64_t until_ns = start_ns + rep->slow_brick_ns;
    replica_set slow = 0;

    while (!slow && fanout_wait_until(fan, until_ns) < 0) {
        slow = stragglers(view, fan, targets, start_ns);
        until_ns = env_now_ns() + SLOW_CHECK_NS;
    }
    for_each_replica(i, slow) {
        log_warn(rep->xl, 0, "%s is far behind the other bricks with %s: continuing without it",
                 rep->xl->children[i]->name, fop_info[fan->leg[i].op].title);
        count_add(&rep->slow_disconnects, 1);
        xlator_disconnect(rep->xl->children[i], view->link[i].connection);
    }
}

/* An arbiter discards data, so it is sent only the first byte. Returns the arbiter if so. */
static replica_set shorten_write(const struct replicate *rep, const struct writev_args *in,
                                 struct writev_args *ret_short)
{
    if (rep->all == rep->data_bricks || in->payload.segs == 0 || in->payload.iov[0].iov_len == 0)
        return 0;
    *ret_short = *in;
    ret_short->payload.segs = ret_short->payload.bytes = 1;
    ret_short->payload.iov[0].iov_len = 1;
    return rep->all & ~rep->data_bricks;
}

void replica_fanout_more(const struct replica_view *view, struct fanout *fan, replica_set targets,
                         enum fop op, const void *args)
{
    struct replicate *rep = view->rep;
    replica_set earlier = replica_succeeded(fan);
    uint64_t start_ns = env_now_ns();
    union fop_args restated;
    AUTO(fd) fd = use_descriptor(view, targets, &op, &args, &restated);
    struct writev_args short_write;
    replica_set shortened = op == FOP_WRITEV ? shorten_write(rep, args, &short_write) : 0;

    for_each_replica(i, targets) {
        fan->leg[i].call.connection = view->link[i].connection;
        fanout_start(fan, i, rep->xl->children[i], op,
                     shortened & REPLICA(i) ? &short_write : args);
    }
    /* Without enforced quorum, dropping a live brick would invite split-brain. */
    if (rep->slow_brick_ns && rep->quorum_type != QUORUM_NONE)
        disconnect_stragglers(view, fan, targets | earlier, start_ns);
    fanout_wait(fan);
    for_each_replica(i, shortened & replica_succeeded(fan))
        fan->leg[i].ret = (int)((const struct writev_args *)args)->payload.bytes;
}

struct fanout *replica_fanout(const struct replica_view *view, replica_set targets, enum fop op,
                              const void *args)
{
    struct fanout *fan = fanout_new(&view->call, view->rep->count);

    if (fan)
        replica_fanout_more(view, fan, targets, op, args);
    return fan;
}

replica_set replica_succeeded(const struct fanout *fan)
{
    replica_set set = 0;

    for (unsigned i = 0; fan && i < fan->count; i++)
        if (fan->leg[i].ret >= 0)
            set |= REPLICA(i);
    return set;
}

replica_set replica_failed_with(const struct fanout *fan, int error)
{
    replica_set set = 0;

    for (unsigned i = 0; fan && i < fan->count; i++)
        if (fan->leg[i].child && fan->leg[i].ret == error)
            set |= REPLICA(i);
    return set;
}

replica_set replica_absent(const struct fanout *fan)
{
    return replica_failed_with(fan, -ENOENT) | replica_failed_with(fan, -ESTALE);
}

int replica_error(const struct fanout *fan, replica_set among)
{
    unsigned most = 0;
    int error = -ENOTCONN;

    if (!fan)
        return -ENOMEM;
    for_each_replica(i, among) {
        int ret = fan->leg[i].ret;
        unsigned count = replica_count(replica_failed_with(fan, ret) & among);
        if (ret < 0 && ret != -ENOTCONN && count > most) {
            most = count;
            error = ret;
        }
    }
    return error;
}
