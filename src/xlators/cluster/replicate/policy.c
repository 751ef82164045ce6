/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The decisions that the cluster layer leaves to cluster/replicate. */
#include "core/guards.h"
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/heal/heal.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/part_lock.h"
#include "xlators/cluster/replicate/standing.h"

/* Otherwise any brick may be the only one that has a change. */
static bool do_quorums_overlap(const struct replicate *rep)
{
    return rep->quorum_type == QUORUM_AUTO ||
           (rep->quorum_type == QUORUM_FIXED && 2 * rep->quorum_count > rep->cluster.count);
}

bool replicate_has_one_history(const struct replicate *rep)
{
    return do_quorums_overlap(rep) && !rep->thin_arbiter_brick;
}

bool replicate_outvotes(const struct replicate *rep)
{
    return bricks_count(rep->cluster.data_bricks) > 2 && replicate_has_one_history(rep);
}

static bool is_enough(const struct cluster *cluster, brick_set set)
{
    struct replicate *rep = replicate_of(cluster);
    unsigned count = bricks_count(set);

    if (count == 0)
        return false;
    if (rep->thin_arbiter_brick)
        return set == rep->cluster.all || cluster_child_is_up(cluster, rep->cluster.count);
    if (cluster->xl->graph->copies_volume && !do_quorums_overlap(rep))
        return (set | cluster->unfilled) == cluster->all;
    switch ((enum quorum_type)rep->quorum_type) {
    case QUORUM_AUTO:
        return 2 * count > rep->cluster.count ||
               (2 * count == rep->cluster.count && (set & BRICK_BIT(0)));
    case QUORUM_FIXED:
        return count >= rep->quorum_count;
    default:
        return true;
    }
}

static int confirm_quorum(struct cluster *cluster, brick_set set)
{
    struct replicate *rep = replicate_of(cluster);
    brick_set blamed = 0;

    if (!rep->thin_arbiter_brick || set == rep->cluster.all)
        return 0;
    if (thin_arbiter_query(rep, &blamed) < 0)
        return -ENOTCONN;
    if (!(blamed & set))
        return 0;
    guards_count(GUARD_NO_CURRENT_COPY);
    log_error(rep->cluster.xl, 0,
              "the thin arbiter says that %s is out of date: start the other brick",
              rep->cluster.xl->children[bricks_first(set)]->name);
    return -ENOTCONN;
}

static int confirm_lock(const struct cluster_view *view, struct fd *fd)
{
    struct replicate *rep = replicate_of(view->cluster);

    /* The bricks outside a reduced quorum may have the last holder's lock, and be a quorum soon. */
    if (rep->cluster.unfilled && !rep->thin_arbiter_brick &&
        !cluster_is_enough(&rep->cluster, view_alive(view)))
        return -ENOTCONN;
    /* A brick that is away may not know that the last holder has lost this lock, and still take
     * its writes. Other errors are for the next operation to report. */
    if ((rep->cluster.all & ~view_alive(view)) && sync_exclude_absent(rep, fd) == -ENOTCONN)
        return -ENOTCONN;
    return 0;
}

static void invalidate(struct cluster *cluster, struct inode *inode)
{
    sources_invalidate(replicate_of(cluster), inode);
}

static bool restore(struct cluster *cluster, struct inode *inode)
{
    return names_restore(replicate_of(cluster), inode);
}

static int list_sources(struct cluster *cluster, struct fd *fd, brick_set *ret_sources)
{
    return sources_get(replicate_of(cluster), fd->inode, fd, MARK_ENTRY, ret_sources);
}

static unsigned choose(const struct cluster *cluster, const gfid_t *gfid, brick_set set)
{
    return sources_choose_listed(replicate_of(cluster), gfid, set);
}

static int stat_current(struct cluster *cluster, struct call *call, const struct stat_args *in,
                        struct stat_reply *out)
{
    return replicate_stat(replicate_of(cluster), call, FOP_STAT, in, out);
}

static const struct standing_ops standing_ops = {
    .are_current = standings_are_current,
    .refresh = standings_refresh,
    .update = standings_update,
    .watch = standings_watch,
};

const struct cluster_ops replicate_cluster_ops = {
    .is_enough = is_enough,
    .confirm_quorum = confirm_quorum,
    .standings = &standing_ops,
    .watch = unsynced_watch,
    .inode_bytes = sizeof(struct replica_inode),
    .burst_bytes = sizeof(struct replica_burst),
    .burst_open = pre_op_run,
    .burst_close = post_op_run,
    .burst_suspend = turn_suspend,
    .burst_resume = pre_op_resume,
    .part_lock = part_lock,
    .burst_needs_sync = post_op_needs_sync,
    .sync_all = shared_sync_run,
    .burst_may_stay = warm_may_stay,
    .burst_settle = warm_settle,
    .confirm_lock = confirm_lock,
    .invalidate = invalidate,
    .restore = restore,
    .list_sources = list_sources,
    .choose = choose,
    .stat = stat_current,
    .heal = &replicate_heal_ops,
};
