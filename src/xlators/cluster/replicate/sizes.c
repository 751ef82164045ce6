/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/sizes.h"

#include "fop/bitrot.h"

bool sizes_differ(const struct replicate *rep, brick_set set, const uint64_t size[REPLICAS_MAX])
{
    set &= rep->cluster.data_bricks;
    for_each_brick(i, set)
        if (size[i] != size[bricks_first(set)])
            return true;
    return false;
}

/* A repair may have come between the two looks. It leaves the size that another replica had, if
 * there is one. */
static brick_set repaired_of(const struct fanout *fan, const uint64_t size[REPLICAS_MAX])
{
    const brick_set answered = legs_succeeded(fan);
    brick_set repaired = 0;

    for_each_brick(i, answered) {
        const uint64_t now = fan->leg[i].reply.fstat.stat.size;
        if (now != size[i] && answered == BRICK_BIT(i))
            return answered;
        for_each_brick(j, now != size[i] ? answered : 0)
            if (size[j] == now && fan->leg[j].reply.fstat.stat.size == now)
                repaired |= BRICK_BIT(i);
    }
    return repaired;
}

/* A leg fails with EIO if damage may have changed the brick's size. */
static struct fanout *ends_check(const struct cluster_view *view, struct fd *fd, brick_set set,
                                 const uint64_t size[REPLICAS_MAX])
{
    AUTO(dict) xdata = dict_new();
    uint64_t least = INT64_MAX;

    for_each_brick(i, set)
        least = MIN(least, size[i]);
    if (!fd || !xdata || dict_set_int(xdata, BITROT_CHECK_END_KEY, (int64_t)least) < 0)
        return NULL;
    const struct fstat_args in = { .fd = fd, .xdata = xdata };
    return view_fanout(view, set, FOP_FSTAT, &in);
}

brick_set sizes_intact(const struct cluster_view *view, struct fd *fd, brick_set set,
                       const uint64_t size[REPLICAS_MAX])
{
    set &= view->cluster->data_bricks;
    AUTO(fanout) fan = ends_check(view, fd, set, size);

    return fan ? set & ~legs_failed_with(fan, -EIO) & ~repaired_of(fan, size) : 0;
}

bool sizes_confirmed(const struct cluster_view *view, struct fd *fd, brick_set set,
                     const uint64_t size[REPLICAS_MAX])
{
    assert((set & ~view->cluster->data_bricks) == 0);
    AUTO(fanout) fan = ends_check(view, fd, set, size);

    if (!fan || legs_succeeded(fan) != set)
        return false;
    for_each_brick(i, set)
        if (fan->leg[i].reply.fstat.stat.size != size[i])
            return false;
    return true;
}
