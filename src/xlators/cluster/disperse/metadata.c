/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes to attributes and xattrs, which every brick stores whole, and syncs. */
#include "cluster/lock_fence.h"
#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "xlators/cluster/disperse/operations.h"

int claim_for_change(struct disperse *disperse, struct claim *claim, struct fd *fd)
{
    for (uint64_t until_ns = 0;;) {
        int ret = claim_join(disperse, claim, ACCESS_WRITE);
        if (ret < 0)
            return ret;
        const struct cluster_view view = view_connected(&disperse->cluster, &(struct call){ 0 });
        if (fd && !fence_is_clear(&view, fd))
            ret = fence_check(&disperse->cluster, fd);
        if (ret == 0)
            return 0;
        burst_leave(claim);
        if (ret != -ENOTCONN || !cluster_may_retry(&disperse->cluster, &until_ns))
            return ret;
    }
}

static bool touches_marks(enum fop op, const void *args)
{
    const struct dict *dict = op == FOP_SETXATTR    ? ((const struct setxattr_args *)args)->dict
                              : op == FOP_FSETXATTR ? ((const struct fsetxattr_args *)args)->dict
                              : op == FOP_XATTROP   ? ((const struct xattrop_args *)args)->dict
                              : op == FOP_FXATTROP  ? ((const struct fxattrop_args *)args)->dict
                                                    : *fop_args_xdata(op, args);
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(dict, i, &value)); i++)
        if (marks_is_key(key))
            return true;
    return marks_is_key(fop_subject_name(op, args));
}

static int change_claimed(struct disperse_burst *burst, struct call *call, enum fop op,
                          const void *args, void *reply)
{
    burst_keep(burst, view_alive(&burst->view));
    if (!burst_is_viable(burst, burst->current))
        return -ENOTCONN;
    int ret = burst_exclude_stale(burst, PART_METADATA);
    if (ret < 0)
        return ret;
    const struct cluster_view view = burst_view(burst, call);
    AUTO(fanout) fan = view_fanout(&view, view.members, op, args);
    const brick_set done = legs_succeeded(fan), lost = legs_failed_with(fan, -ENOTCONN);
    if (!done && !lost)
        return legs_error(fan, view.members);
    if (!burst_is_viable(burst, done)) { /* the next burst decides what the attributes are */
        burst->is_broken = true;
        burst_retire(&burst->base);
        if (lost || legs_failed_with(fan, -FOP_OUTDATED))
            return -ENOTCONN;
        return (done | legs_absent(fan)) == view.members ? -ESTALE : -EIO; /* it is being removed */
    }
    burst->is_changed[PART_METADATA] = burst->is_unsynced[PART_METADATA] = true;
    burst_keep_succeeded(burst, fan);
    ret = burst_exclude_stale(burst, PART_METADATA);
    if (ret < 0)
        return error_is_absent(ret) ? -ESTALE : -ENOTCONN;
    view_await_cache_leases(&view, done);
    ret = fanout_take(fan, bricks_first(done & burst->current), reply);
    if (fop_reply_poststat(op, reply)) {
        marks_scale(burst->disperse, fop_reply_prestat(op, reply), burst->size);
        marks_scale(burst->disperse, fop_reply_poststat(op, reply), burst->size);
    }
    return ret;
}

static bool is_repeatable(enum fop op, const void *args)
{
    return op == FOP_SETATTR || op == FOP_FSETATTR ||
           (op == FOP_SETXATTR && ((const struct setxattr_args *)args)->flags == 0) ||
           (op == FOP_FSETXATTR && ((const struct fsetxattr_args *)args)->flags == 0);
}

int disperse_change(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    struct claim claim = { .inode = fop_subject(op, args), .end = UINT64_MAX };

    if (touches_marks(op, args))
        return -EPERM;
    for (uint64_t until_ns = 0;;) {
        int ret = claim_for_change(disperse, &claim, fop_subject_fd(op, args));
        if (ret < 0)
            return ret;
        ret = change_claimed(claim_burst(&claim), call, op, args, reply);
        burst_leave(&claim);
        if (ret != -ENOTCONN || !is_repeatable(op, args) ||
            !cluster_may_retry(&disperse->cluster, &until_ns))
            return ret;
    }
}

/* --- syncs ------------------------------------------------------------------------------------ */

/* Whoever had the lock before has synced, or the opening of this burst has. The bricks still get
 * the request, for a new inode, for GlusterFS's writes, and to show that the lock is held. */
static int sync_claimed(struct disperse_burst *burst, struct call *call, enum fop op,
                        const void *args, void *reply)
{
    FLOCK(&burst->syncing);
    int ret = burst->is_broken ? -ENOTCONN : burst->lock.is_shared ? 0 : burst_sync(burst);

    if (ret < 0)
        return ret;
    const struct cluster_view view = burst_view(burst, call);
    AUTO(fanout) fan = view_fanout(&view, burst->view.members, op, args);
    const brick_set done = legs_succeeded(fan) | legs_failed_with(fan, -EBADFD);
    if (!is_decodable(burst->disperse, done) || !(legs_succeeded(fan) & burst->current))
        return legs_error(fan, burst->view.members);
    ret = fanout_take(fan, bricks_first(legs_succeeded(fan) & burst->current), reply);
    if (op == FOP_FSYNC) {
        marks_scale(burst->disperse, fop_reply_prestat(op, reply), burst->size);
        marks_scale(burst->disperse, fop_reply_poststat(op, reply), burst->size);
    }
    return ret;
}

static int sync_once(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    struct fd *fd = fop_subject_fd(op, args);
    struct claim claim = { .inode = fd->inode, .end = UINT64_MAX, .is_shared = true };

    int ret = claim_join(disperse, &claim, ACCESS_READ);
    if (ret == 0)
        ret = fence_check(&disperse->cluster, fd);
    if (ret == 0)
        ret = sync_claimed(claim_burst(&claim), call, op, args, reply);
    burst_leave(&claim);
    return ret;
}

static bool has_unsynced(struct disperse *disperse, struct disperse_inode *state)
{
    HOLD(&disperse->cluster.mutex);
    const struct disperse_burst *burst = (void *)burst_await_closed_locked(&disperse->cluster,
                                                                           &state->base, 0);
    return state->unsynced ||
           (burst && (burst->is_unsynced[PART_CONTENTS] || burst->is_unsynced[PART_METADATA]));
}

/* The end of a burst syncs it, or else leaves `unsynced`. */
static bool is_at_rest(struct disperse *disperse, struct disperse_inode *state)
{
    HOLD(&disperse->cluster.mutex);
    return !burst_await_closed_locked(&disperse->cluster, &state->base, 0) && !state->unsynced;
}

int disperse_sync(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                  void *reply)
{
    struct fd *fd = fop_subject_fd(op, args);
    const struct dict *xdata = *fop_args_xdata(op, args);
    struct disperse_inode *state = (void *)cluster_inode_of(&disperse->cluster, fd->inode);

    if (!state)
        return -ENOMEM;
    if (dict_get(xdata, IF_UNSYNCED_KEY))
        return has_unsynced(disperse, state) ? -ENOTCONN : fd_take_loss(fd);
    const bool is_synced = dict_get(xdata, BRICKS_SYNCED_KEY) && is_at_rest(disperse, state);
    int ret = is_synced ? 0 : sync_once(disperse, call, op, args, reply);
    if (ret == -EROFS) /* since the burst began; the next one completes it, see burst_open */
        ret = sync_once(disperse, call, op, args, reply);
    return ret < 0 || dict_get(xdata, ORDERING_KEY) ? ret : fd_take_loss(fd);
}
