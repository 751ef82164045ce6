/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LOOKUP and STAT go to every brick with a request for the marks: one parallel round trip. */
#include "cluster/lock_fence.h"
#include "fop/cache_lease.h"
#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/early_lock.h"
#include "xlators/cluster/replicate/operations.h"

static int check_quorum(struct replicate *rep, const struct fanout *fan)
{
    brick_set answered = legs_succeeded(fan) | legs_absent(fan);

    if (!cluster_is_quorum(&rep->cluster, answered))
        return legs_error(fan, rep->cluster.all & ~answered);
    return cluster_confirm_quorum(&rep->cluster, answered);
}

static int absence_error(const struct fanout *fan)
{
    return legs_failed_with(fan, -ENOENT) ? -ENOENT : -ESTALE;
}

/* Also serves a LOOKUP by gfid. */
int replicate_stat(struct replicate *rep, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    AUTO(dict) xdata = marks_request(rep, *fop_args_xdata(op, args));
    struct sources_stamp stamp = sources_stamp(rep);
    struct cluster_view view = view_connected(&rep->cluster, call);
    struct cache_cover cover = CACHE_COVER_INIT;
    union fop_args in;

    if (!xdata || sources_ask_healed(rep, fop_subject(op, args), xdata) < 0)
        return -ENOMEM;
    view.call.cover = call->cover ? call->cover : &cover;
    memcpy(&in, args, fop_info[op].args_size);
    *fop_args_xdata(op, &in) = xdata;
    AUTO(fanout) fan = view_fanout(&view, view.members, op, &in);
    int ret = check_quorum(rep, fan);
    if (ret >= 0 && op == FOP_FSTAT && dict_get(xdata, CHECK_LOCKS_KEY))
        ret = fence_check(&rep->cluster, fop_subject_fd(op, args));
    if (ret < 0)
        return ret;

    brick_set holders = legs_succeeded(fan), lacking = legs_absent(fan);
    struct inode *inode = fop_subject(op, args);
    /* features/shard deletes a file's blocks on this answer, so every brick must agree. Those that
     * are away need not after a synced removal, unless they could have gone on by themselves. */
    const bool is_discarded = !holders && dict_get(xdata, DISCARDED_KEY) &&
                              replicate_has_one_history(rep) &&
                              cluster_is_enough(&rep->cluster, lacking & ~rep->cluster.unfilled);
    if (dict_get(xdata, UNLINKED_KEY) && !dict_get(xdata, QUORUM_SUFFICES_KEY) &&
        lacking != rep->cluster.all && !is_discarded &&
        !(lacking == view.members && leftover_is_gone(&view, op, &in))) {
        stamp.epoch = 0; /* not for reads: it may be a leftover on a stale brick */
        return holders ? sources_take_reply(rep, fan, holders, stamp, reply) : -EAGAIN;
    }
    if (!holders)
        return absence_error(fan);
    /* Either the holders missed its deletion, or the others its creation: its path tells. */
    if (cluster_is_quorum(&rep->cluster, lacking) && op != FOP_FSTAT && inode &&
        !names_restore(rep, inode))
        return -ESTALE;
    /* With a brick away, neither side may be a quorum. An open file needs no name. */
    const struct fd *fd = fop_subject_fd(op, args);
    if (!cluster_is_quorum(&rep->cluster, holders) && !cluster_is_quorum(&rep->cluster, lacking) &&
        inode && (!fd || fd->anonymous)) {
        if (dict_get(xdata, UNLINKED_KEY))
            stamp.epoch = 0;
        else if ((ret = names_check_partial(rep, inode)) < 0)
            return ret;
    }
    return sources_take_reply(rep, fan, holders, stamp, reply);
}

int replicate_restat(struct replicate *rep, struct iatt *stat)
{
    AUTO(inode) inode = inode_get(rep->cluster.xl->graph->inodes, &stat->gfid);
    const struct stat_args in = { .inode = inode };
    struct stat_reply out = { 0 };
    int ret = inode ? replicate_stat(rep, &(struct call){ 0 }, FOP_STAT, &in, &out) : -ENOMEM;

    if (ret >= 0)
        *stat = out.stat;
    stat_reply_fini(&out);
    return ret;
}

/* behind: bricks that are known to have missed the directory's creation. */
static int reconcile(struct cluster_view *view, const struct lookup_args *in, brick_set behind,
                     brick_set *ret_agreeing)
{
    struct replicate *rep = replicate_of(view->cluster);
    struct marks marks;
    int ret = marks_add(view, view->members, in->parent, &(struct mark_delta){ 0 }, &marks);

    if (cluster_confirm_quorum(&rep->cluster, marks.known) < 0 &&
        !(behind && marks.known && cluster_is_quorum(&rep->cluster, marks.known | behind)))
        return error_is_absent(ret) ? -ESTALE : ret < 0 ? ret : -ENOTCONN;
    view->members = marks.known;
    const struct locked_dir dir = {
        .view = view,
        .inode = in->parent,
        .sources = sources_of(rep, &marks, MARK_ENTRY),
        .is_dirty = marks_dirty(&marks, MARK_ENTRY),
    };
    if (!dir.sources)
        return sources_missing(rep, &in->parent->gfid, marks.known);
    return names_reconcile(&dir, in->name, ret_agreeing);
}

/* Under the name's lock, which also waits out an operation that has reached only some bricks. */
static int lookup_disputed(struct replicate *rep, struct call *call, const struct lookup_args *in,
                           brick_set behind, struct lookup_reply *out)
{
    struct cluster_view view = view_internal(&rep->cluster, PID_SELF_HEAL);
    struct cluster_lock lock = replica_lock_of(rep, in->parent, MARK_ENTRY);
    brick_set agreeing = 0;

    lock.name = in->name;
    burst_yield(&rep->cluster, in->parent, MARK_ENTRY);
    int ret = view_lock(&view, &lock);
    if (ret == 0)
        ret = reconcile(&view, in, behind, &agreeing);
    struct sources_stamp stamp = sources_stamp(rep);
    struct cluster_view caller = view_connected(&rep->cluster, call);
    AUTO(fanout) fan = ret < 0 ? NULL : view_fanout(&caller, agreeing, FOP_LOOKUP, in);
    view_unlock(&view, &lock);
    if (ret < 0)
        return ret;

    brick_set holders = legs_succeeded(fan);
    if (!holders)
        return legs_error(fan, agreeing);
    if (legs_failed_with(fan, -ENOTCONN))
        return -ENOTCONN;
    holders = names_same_file(fan, bricks_first(holders));
    if (!cluster_is_quorum(&rep->cluster, holders))
        stamp.epoch = 0; /* not for reads: bricks that have it under another name may blame these */
    return sources_take_reply(rep, fan, holders, stamp, out);
}

int replicate_lookup_name(struct replicate *rep, struct call *call, const struct lookup_args *args,
                          bool has_path, struct lookup_reply *out)
{
    AUTO(dict) xdata = marks_request(rep, args->xdata);
    struct sources_stamp stamp = sources_stamp(rep);
    struct cluster_view view = view_connected(&rep->cluster, call);
    struct cache_cover cover = CACHE_COVER_INIT;
    struct lookup_args in = *args;

    if (!xdata)
        return -ENOMEM;
    view.call.cover = call->cover ? call->cover : &cover;
    /* Without the lock, this could give a second gfid to a file that is just being created. */
    dict_remove(xdata, "gfid-req");
    in.xdata = xdata;
    AUTO(fanout) fan = view_fanout(&view, view.members, FOP_LOOKUP, &in);
    const brick_set behind = has_path ? legs_failed_with(fan, -ESTALE) : 0;
    if (legs_failed_with(fan, -ENODATA))
        return lookup_disputed(rep, call, &in, behind, out);
    int ret = check_quorum(rep, fan);
    if (ret < 0)
        return ret;

    brick_set holders = legs_succeeded(fan);
    if (!holders)
        return absence_error(fan);
    brick_set same = names_same_file(fan, bricks_first(holders));
    bool is_dot = strcmp(in.name, ".") == 0 || strcmp(in.name, "..") == 0;
    if (!is_dot && (same != holders || legs_absent(fan)))
        return lookup_disputed(rep, call, &in, behind, out);
    return sources_take_reply(rep, fan, same, stamp, out);
}

int replicate_lookup(struct replicate *rep, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    const struct lookup_args *in = args;

    if (!in->parent || !in->name || !in->name[0])
        return replicate_stat(rep, call, op, args, reply);
    if (names_is_private(call, in->parent, in->name))
        return -EPERM;
    const bool is_locking = call->pid >= 0 && early_lock_start(rep, in->parent, in->name);
    int ret = replicate_lookup_name(rep, call, in, false, reply);
    if (is_locking)
        early_lock_review(rep, in->parent, ret);
    if (ret == -ESTALE && names_restore(rep, in->parent))
        ret = replicate_lookup_name(rep, call, in, true, reply);
    return ret;
}
