/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A cheaper check for reads without cache leases, of a file whose copies were all clean lately.
 * A write that misses a brick leaves a mark on a majority, so any majority shows it. Asking by
 * descriptor also spares the bricks a hand-off to a worker. */
#include "xlators/cluster/replicate/operations.h"

#define REPLY_WAIT_NS (250 * NS_PER_MS) /* only a full check can leave a slow brick behind */

static brick_set majority_with(const struct replicate *rep, unsigned brick)
{
    brick_set set = BRICK_BIT(brick);

    while (2 * bricks_count(set) <= rep->cluster.count)
        set |= BRICK_BIT(bricks_first(rep->cluster.all & ~set));
    return set;
}

static bool has_marks(const struct replicate *rep, const struct fanout *fan)
{
    struct marks marks;

    marks_from_replies(rep, fan, &marks);
    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        if (marks_unclean(&marks, kind))
            return true;
    return false;
}

bool recheck_is_clean(struct replicate *rep, struct fd *fd)
{
    struct cluster_view view = view_connected(&rep->cluster, &(struct call){ 0 });

    if (rep->quorum_type != QUORUM_AUTO || rep->thin_arbiter_brick || rep->cluster.unfilled ||
        view.members != rep->cluster.all)
        return false;
    const unsigned chosen = sources_choose(rep, fd_gfid(fd), rep->cluster.all);
    const brick_set asked = majority_with(rep, chosen);
    AUTO(dict) xdata = marks_request(rep, NULL);
    const struct fstat_args in = { .fd = fd, .xdata = xdata };

    view.call.deadline_ns = env_now_ns() + REPLY_WAIT_NS;
    AUTO(fanout) fan = xdata ? view_fanout(&view, asked, FOP_FSTAT, &in) : NULL;
    if (legs_succeeded(fan) != asked || has_marks(rep, fan))
        return false;
    for_each_brick(i, asked & rep->cluster.data_bricks) {
        const struct iatt *stat = &fan->leg[i].reply.fstat.stat;
        if (stat->nlink == 0 || stat->size != fan->leg[chosen].reply.fstat.stat.size)
            return false;
    }
    return true;
}
