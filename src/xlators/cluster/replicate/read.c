/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Operations that change nothing: reads from one up-to-date brick, and opens on all. */
#include <fcntl.h>

#include "cluster/sideline.h"
#include "fop/cluster_keys.h"
#include "graph/bypass.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/settle.h"
#include "xlators/cluster/replicate/txn.h"

/* After a power cut, self-heal may yet replace pages of the readable copy by the majority's. */
static bool is_undecided(const struct replicate *rep, struct inode *inode)
{
    const struct replica_inode *state = slot_get(&inode->slots, rep->cluster.xl);

    return state && state->may_be_outvoted && state->chosen_epoch != rep->cluster.epoch;
}

/* What a program has read must stay, so an empty burst first demotes the other copies. A volume
 * that takes no marks is read all the same. */
static int sources_for_data(struct replicate *rep, struct inode *inode, struct fd *fd,
                            brick_set *ret_sources)
{
    const uint64_t epoch = rep->cluster.epoch;
    struct txn txn = { .rep = rep };
    int ret = sources_get_current(rep, inode, fd, ret_sources);

    if (ret < 0 || !is_undecided(rep, inode))
        return ret;
    txn_claim(&txn, inode, MARK_DATA, 0, 0);
    ret = txn_begin(&txn, &(struct call){ 0 });
    txn_end(&txn);
    if (ret == -ENOTCONN)
        return ret;
    sources_invalidate(rep, inode);
    replica_inode_of(rep, inode)->chosen_epoch = epoch;
    return sources_get_current(rep, inode, fd, ret_sources);
}

/* A link's text never changes, and attributes may be a second old without cache leases. */
static int sources_for(struct replicate *rep, enum fop op, const void *args, brick_set *ret_sources)
{
    struct inode *inode = fop_subject(op, args);
    struct fd *fd = fop_subject_fd(op, args);

    if (op == FOP_READV || op == FOP_SEEK || op == FOP_RCHECKSUM)
        return sources_for_data(rep, inode, fd, ret_sources);
    return sources_get(rep, inode, fd, op == FOP_READLINK ? MARK_DATA : MARK_METADATA, ret_sources);
}

int replicate_read(struct replicate *rep, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    struct inode *inode = fop_subject(op, args);
    struct call direct = *call; /* keeps the caller's receive buffer */
    brick_set sources = 0;
    int ret = sources_for(rep, op, args, &sources);

    if (ret < 0)
        return ret;
    direct.fail_fast = true;
    direct.connection = 0;
    const bool is_copied = read_is_copied(rep, call, op);
    if (op == FOP_READV && !is_copied &&
        (ret = spread_read(rep, &direct, args, sources, reply)) != -EAGAIN)
        return ret;
    for (brick_set damaged = 0;;) {
        unsigned child = sources_choose_latest(rep, inode, sources);
        ret = is_copied ? copied_read(rep, &direct, child, op, args, reply)
                        : fop_call(rep->cluster.xl->children[child], &direct, op, args, reply);
        if (ret == -EAGAIN && is_copied) { /* unconfirmed */
            sources &= ~BRICK_BIT(child);
            fop_reply_fini(op, reply);
            if (sources)
                continue;
            ret = -ENOTCONN;
        }
        if (ret != -ENOTCONN && !error_is_read_failure(ret))
            return ret;
        if (ret == -ENOTCONN) /* the retry checks the marks, which may have changed meanwhile */
            sources_invalidate(rep, inode);
        sources &= ~BRICK_BIT(child);
        if (!sources && !error_is_absent(ret) && sideline_lift(&rep->cluster))
            return -ENOTCONN;
        damaged |= ret == -EIO && op == FOP_READV && !is_copied ? BRICK_BIT(child) : 0;
        if ((!sources && !damaged) || ret == -ENOTCONN)
            return ret;
        fop_reply_fini(op, reply);
        if (!sources)
            return settled_read(rep, call, damaged, args, reply);
    }
}

/* The choice of replicate_read, if that would need no request. It holds for one read only. */
unsigned replicate_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    struct replicate *rep = xl->state;
    const brick_set sources = cluster_standings_are_current(&rep->cluster)
                                  ? sources_cached(rep, inode)
                                  : 0;

    if (!sources || is_undecided(rep, inode))
        return 0;
    *child = xl->children[sources_choose_latest(rep, inode, sources)];
    return BYPASS_READ;
}

/* A brick that does not have the file yet counts toward quorum; one that deleted it does not. */
int replicate_on_all(struct replicate *rep, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    struct cluster_view view = view_connected(&rep->cluster, call);
    AUTO(fanout) fan = view_fanout(&view, view.members, op, args);
    brick_set done = legs_succeeded(fan), answered = done | legs_absent(fan);
    struct inode *inode = fop_subject(op, args);
    const int veto = legs_veto(fan, op, args);

    if (veto < 0)
        return veto;
    if (!cluster_is_quorum(&rep->cluster, answered))
        return legs_error(fan, rep->cluster.all & ~answered);
    if (!(done & rep->cluster.data_bricks))
        return legs_error(fan, rep->cluster.data_bricks);
    if (!cluster_is_quorum(&rep->cluster, done) && !(inode && names_restore(rep, inode)))
        return -ESTALE;
    return fanout_take(fan, sources_choose(rep, inode ? &inode->gfid : &gfid_root, done), reply);
}

static int truncate_opened(struct replicate *rep, struct call *call, const struct open_args *in)
{
    struct truncate_reply out = { 0 };
    int ret = replicate_change(rep, call, FOP_TRUNCATE,
                               &(struct truncate_args){ .inode = in->inode }, &out);

    truncate_reply_fini(&out);
    if (!error_is_absent(ret) || !dict_get(in->xdata, OPEN_AGAIN_KEY))
        return ret;

    /* The file has no name any more, so only its descriptor leads to it. */
    struct ftruncate_reply by_fd = { 0 };
    ret = replicate_change(rep, call, FOP_FTRUNCATE, &(struct ftruncate_args){ .fd = in->fd },
                           &by_fd);
    ftruncate_reply_fini(&by_fd);
    return ret;
}

/* Bricks that are down now open the file on first use. O_TRUNC is a transaction of its own. */
int replicate_open(struct replicate *rep, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    struct open_args in = *(const struct open_args *)args;
    bool truncates = in.flags & O_TRUNC;
    brick_set sources = 0;
    int ret = sources_get(rep, in.inode, NULL, MARK_DATA, &sources);

    if (ret < 0 && !error_is_absent(ret)) /* the bricks decide about a file without a name */
        return ret;
    sources_invalidate(rep, in.inode);
    in.flags &= ~(uint32_t)O_TRUNC;
    ret = replicate_on_all(rep, call, op, &in, reply);
    return ret >= 0 && truncates ? truncate_opened(rep, call, &in) : ret;
}

int replicate_statfs(struct replicate *rep, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    struct cluster_view view = view_connected(&rep->cluster, call);
    AUTO(fanout) fan = view_fanout(&view, view.members & rep->cluster.data_bricks, op, args);

    return legs_succeeded(fan) ? legs_take_space(fan, reply) : legs_error(fan, rep->cluster.all);
}
