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

brick_set sizes_intact(const struct cluster_view *view, struct fd *fd, brick_set set,
                       const uint64_t size[REPLICAS_MAX])
{
    AUTO(dict) xdata = dict_new();
    uint64_t least = INT64_MAX;

    set &= view->cluster->data_bricks;
    for_each_brick(i, set)
        least = MIN(least, size[i]);
    if (!fd || !xdata || dict_set_int(xdata, BITROT_CHECK_END_KEY, (int64_t)least) < 0)
        return 0;
    const struct fstat_args in = { .fd = fd, .xdata = xdata };
    AUTO(fanout) fan = view_fanout(view, set, FOP_FSTAT, &in);
    return fan ? set & ~legs_failed_with(fan, -EIO) : 0;
}
