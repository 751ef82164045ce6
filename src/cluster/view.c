/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Calls to the bricks of a set, pinned to their connections. */
#include <string.h>

#include "cluster/sideline.h"
#include "core/guards.h"
#include "fop/fop_codec.h"
#include "fop/glusterfs_writers.h"

/* A brick may take this many times as long as the quorum did, plus slow-brick-timeout. */
enum {
    SLOW_FACTOR = 4
};
#define SLOW_CHECK_NS (250 * NS_PER_MS)
#define GRACE_POLL_NS (50 * NS_PER_MS)

static void members_add(struct cluster_view *view, brick_set bricks, bool is_checked)
{
    const struct cluster *cluster = view->cluster;

    for_each_brick(i, bricks & cluster_reachable(cluster)) {
        const struct xlator_link link = xlator_link(cluster->xl->children[i]);
        if (!link.connection || (is_checked && (link.connection != cluster->checked[i] ||
                                                !(cluster->usable & BRICK_BIT(i)))))
            continue;
        view->link[i] = link;
        view->members |= BRICK_BIT(i);
    }
}

static struct cluster_view view_with(struct cluster *cluster, const struct call *call,
                                     bool is_checked)
{
    struct cluster_view view = {
        .cluster = cluster,
        .call = call_clone(call),
        .essential = cluster->data_bricks,
    };

    view.call.fail_fast = true;
    view.call.deadline_ns = 0; /* a request that timed out could still run after the unlock */
    members_add(&view, cluster->all, is_checked);
    view.spare = is_checked ? view.members & ~sideline_apply(cluster, view.members) : 0;
    view.members &= ~view.spare;
    for_each_brick(i, view.spare)
        view.link[i] = (struct xlator_link){ 0 };
    return view;
}

void view_add_sidelined(struct cluster_view *view)
{
    if (view->spare)
        members_add(view, view->spare, true);
    view->spare = 0;
}

struct cluster_view view_connected(struct cluster *cluster, const struct call *call)
{
    return view_with(cluster, call, cluster->ops->standings != NULL);
}

static struct call internal_call(struct cluster *cluster, int32_t pid)
{
    uint64_t owner = ++cluster->next_owner;
    struct call call = { .pid = pid, .owner.bytes = sizeof(owner) };

    memcpy(call.owner.data, &owner, sizeof(owner));
    return call;
}

struct cluster_view view_internal(struct cluster *cluster, int32_t pid)
{
    const struct call call = internal_call(cluster, pid);

    return view_connected(cluster, &call);
}

struct cluster_view view_reachable(struct cluster *cluster)
{
    const struct call call = internal_call(cluster, PID_SELF_HEAL);

    return view_with(cluster, &call, false);
}

struct cluster_view view_as_healer(const struct cluster_view *view)
{
    struct cluster_view healer = *view;

    healer.call = (struct call){ .pid = PID_SELF_HEAL, .fail_fast = true };
    return healer;
}

brick_set view_alive(const struct cluster_view *view)
{
    brick_set alive = 0;

    for_each_brick(i, view->members)
        if (xlator_connection(view->cluster->xl->children[i]) == view->link[i].connection)
            alive |= BRICK_BIT(i);
    return alive;
}

/* Another client may still be reading from its caches of bricks that have restarted or are away.
 * If those are a quorum, no recall has reached it, and its cache leases must run out. */
void view_await_cache_leases(const struct cluster_view *view, brick_set applied)
{
    const struct cluster *cluster = view->cluster;
    brick_set silent = 0;

    for_each_brick(i, applied)
        silent |= view->link[i].is_in_grace ? BRICK_BIT(i) : 0;
    while (silent && cluster_is_enough(cluster, silent | (cluster->all & ~applied))) {
        env_sleep(GRACE_POLL_NS);
        for_each_brick(i, silent)
            if (!xlator_link(cluster->xl->children[i]).is_in_grace)
                silent &= ~BRICK_BIT(i);
    }
}

/* GlusterFS's bricks find a deleted file that is still open only by a descriptor. Returns the
 * anonymous one with which *op and *args have been restated in storage, or NULL. */
static struct fd *use_descriptor(const struct cluster_view *view, brick_set targets, enum fop *op,
                                 const void **args, union fop_args *storage)
{
    const struct inodelk_args *lock = *args;
    const struct xattrop_args *xattrop = *args;
    bool is_needed = false;

    if (*op != FOP_INODELK && *op != FOP_XATTROP)
        return NULL;
    struct inode *inode = fop_subject(*op, *args);
    for_each_brick(i, targets)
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

int view_send(const struct cluster_view *view, unsigned child, enum fop op, const void *args,
              void *reply)
{
    struct call call = view->call;
    union fop_args restated;
    AUTO(fd) fd = use_descriptor(view, BRICK_BIT(child), &op, &args, &restated);

    call.connection = view->link[child].connection;
    return fop_call(view->cluster->xl->children[child], &call, op, args, reply);
}

/* Since it replied, a brick may have been too slow for another request. */
static brick_set staying_locked(const struct cluster_view *view, brick_set bricks)
{
    const struct cluster *cluster = view->cluster;

    for_each_brick(i, bricks)
        if (view->link[i].connection && cluster->dropped[i] == view->link[i].connection)
            bricks &= ~BRICK_BIT(i);
    return bricks;
}

/* The legs that are still running long after a quorum has replied. The caller must disconnect
 * them: they no longer count for the quorum of other requests. A brick that waits for room is not
 * slow, and ends that wait by itself. */
static brick_set stragglers(const struct cluster_view *view, const struct fanout *fan,
                            brick_set targets, uint64_t start_ns)
{
    brick_set running = 0, replied = 0;
    uint64_t last_ns = start_ns;

    for_each_brick(i, targets) {
        uint64_t done_ns = fan->leg[i].done_ns;
        if (!done_ns) {
            running |= xlator_link(view->cluster->xl->children[i]).awaits_room ? 0 : BRICK_BIT(i);
        } else if (fan->leg[i].ret >= 0 || error_is_absent(fan->leg[i].ret)) {
            replied |= BRICK_BIT(i);
            last_ns = MAX(last_ns, done_ns);
        }
    }
    const brick_set spare = view->spare & cluster_reachable(view->cluster);
    uint64_t allowed_ns = SLOW_FACTOR * (last_ns - start_ns) + view->cluster->slow_brick_ns;
    if (env_now_ns() < start_ns + allowed_ns)
        return 0;
    replied &= view_alive(view);
    HOLD(&view->cluster->mutex);
    replied = staying_locked(view, replied);
    if (!cluster_is_quorum(view->cluster, replied | spare) || !(replied & view->essential))
        return 0;
    for_each_brick(i, running)
        view->cluster->dropped[i] = view->link[i].connection;
    return running;
}

static void disconnect_stragglers(const struct cluster_view *view, struct fanout *fan,
                                  brick_set targets, uint64_t start_ns)
{
    struct cluster *cluster = view->cluster;
    uint64_t until_ns = start_ns + cluster->slow_brick_ns;
    brick_set slow = 0;

    while (!slow && fanout_wait_until(fan, until_ns) < 0) {
        slow = stragglers(view, fan, targets, start_ns);
        until_ns = env_now_ns() + SLOW_CHECK_NS;
    }
    for_each_brick(i, slow) {
        guards_count(GUARD_BRICK_SLOW);
        log_warn(cluster->xl, 0, "%s is far behind the other bricks with %s: continuing without it",
                 cluster->xl->children[i]->name, fop_info[fan->leg[i].op].title);
        count_add(&cluster->slow_disconnects, 1);
        xlator_disconnect(cluster->xl->children[i], view->link[i].connection);
    }
}

static void await_legs(const struct cluster_view *view, struct fanout *fan, brick_set targets,
                       uint64_t start_ns)
{
    /* Without enforced quorum, dropping a live brick would invite split-brain. */
    if (view->cluster->slow_brick_ns && view->cluster->enforces_quorum)
        disconnect_stragglers(view, fan, targets, start_ns);
    fanout_wait(fan);
    sideline_check_legs(view->cluster, fan);
}

/* An arbiter discards data, so it is sent only the first byte. Returns the arbiter if so. */
static brick_set shorten_write(const struct cluster *cluster, const struct writev_args *in,
                               struct writev_args *ret_short)
{
    if (cluster->all == cluster->data_bricks || in->payload.segs == 0 ||
        in->payload.iov[0].iov_len == 0)
        return 0;
    *ret_short = *in;
    ret_short->payload.segs = ret_short->payload.bytes = 1;
    ret_short->payload.iov[0].iov_len = 1;
    return cluster->all & ~cluster->data_bricks;
}

void view_fanout_more(const struct cluster_view *view, struct fanout *fan, brick_set targets,
                      enum fop op, const void *args)
{
    struct cluster *cluster = view->cluster;
    brick_set earlier = legs_succeeded(fan);
    uint64_t start_ns = env_now_ns();
    union fop_args restated;
    AUTO(fd) fd = use_descriptor(view, targets, &op, &args, &restated);
    struct writev_args short_write;
    brick_set shortened = op == FOP_WRITEV ? shorten_write(cluster, args, &short_write) : 0;

    for_each_brick(i, targets) {
        fan->leg[i].call.connection = view->link[i].connection;
        fanout_start(fan, i, cluster->xl->children[i], op,
                     shortened & BRICK_BIT(i) ? &short_write : args);
    }
    await_legs(view, fan, targets | earlier, start_ns);
    for_each_brick(i, shortened & legs_succeeded(fan))
        fan->leg[i].ret = (int)((const struct writev_args *)args)->payload.bytes;
}

void view_fanout_without(const struct cluster_view *view, struct fanout *fan, brick_set targets,
                         enum fop op, const void *args, const char *const keys[])
{
    AUTO(dict) xdata = dict_copy(*fop_args_xdata(op, args));
    union fop_args again;

    if (!xdata)
        return;
    while (*keys)
        dict_remove(xdata, *keys++);
    memcpy(&again, args, fop_info[op].args_size);
    *fop_args_xdata(op, &again) = xdata;
    view_fanout_more(view, fan, targets, op, &again);
    for_each_brick(i, targets)
        fan->leg[i].args = args;
}

struct fanout *view_fanout(const struct cluster_view *view, brick_set targets, enum fop op,
                           const void *args)
{
    struct fanout *fan = fanout_new(&view->call, view->cluster->count);

    if (fan)
        view_fanout_more(view, fan, targets, op, args);
    return fan;
}

struct fanout *view_fanout_each(const struct cluster_view *view, brick_set targets, enum fop op,
                                const void *const args[CLUSTER_BRICKS_MAX])
{
    struct fanout *fan = fanout_new(&view->call, view->cluster->count);
    const uint64_t start_ns = env_now_ns();

    if (!fan)
        return NULL;
    for_each_brick(i, targets) {
        fan->leg[i].call.connection = view->link[i].connection;
        fanout_start(fan, i, view->cluster->xl->children[i], op, args[i]);
    }
    await_legs(view, fan, targets, start_ns);
    return fan;
}

brick_set legs_succeeded(const struct fanout *fan)
{
    brick_set set = 0;

    for (unsigned i = 0; fan && i < fan->count; i++)
        if (fan->leg[i].ret >= 0)
            set |= BRICK_BIT(i);
    return set;
}

brick_set legs_failed_with(const struct fanout *fan, int error)
{
    brick_set set = 0;

    for (unsigned i = 0; fan && i < fan->count; i++)
        if (fan->leg[i].child && fan->leg[i].ret == error)
            set |= BRICK_BIT(i);
    return set;
}

brick_set legs_absent(const struct fanout *fan)
{
    return legs_failed_with(fan, -ENOENT) | legs_failed_with(fan, -ESTALE);
}

/* One brick may be the only one that has taken a GlusterFS writer's data. */
int legs_veto(const struct fanout *fan, enum fop op, const void *args)
{
    if (!fan || op != FOP_IPC || ((const struct ipc_args *)args)->op != GLUSTERFS_WRITERS_HOLD)
        return 0;
    for (unsigned i = 0; i < fan->count; i++)
        if (fan->leg[i].ret < 0 && fan->leg[i].ret != -ENOTCONN)
            return fan->leg[i].ret;
    return 0;
}

int legs_take_space(struct fanout *fan, struct statfs_reply *out)
{
    uint64_t free_bytes = UINT64_MAX, size_bytes = UINT64_MAX;
    unsigned fullest = bricks_first(legs_succeeded(fan));

    for_each_brick(i, legs_succeeded(fan)) {
        const struct fsstat *own = &fan->leg[i].reply.statfs.statfs;
        size_bytes = MIN(size_bytes, own->blocks * own->frsize);
        if (own->bavail * own->frsize < free_bytes) {
            free_bytes = own->bavail * own->frsize;
            fullest = i;
        }
    }
    const int ret = fanout_take(fan, fullest, out);
    out->statfs.blocks = size_bytes / (out->statfs.frsize ?: 1);
    out->statfs.bfree = MIN(out->statfs.bfree, out->statfs.blocks);
    return ret;
}

int legs_error(const struct fanout *fan, brick_set among)
{
    unsigned most = 0;
    int error = -ENOTCONN;

    if (!fan)
        return -ENOMEM;
    for_each_brick(i, among) {
        int ret = fan->leg[i].ret;
        unsigned count = bricks_count(legs_failed_with(fan, ret) & among);
        if (ret < 0 && ret != -ENOTCONN && count > most) {
            most = count;
            error = ret;
        }
    }
    return error;
}

bool error_is_read_failure(int ret)
{
    return ret == -EIO || ret == -EBADFD || ret == -EUCLEAN || ret == -EBADMSG ||
           ret == -EREMOTEIO || ret == -ESHUTDOWN || error_is_absent(ret);
}
