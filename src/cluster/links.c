/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/links.h"

#include <errno.h>

#include "cluster/heal/heal_job.h"
#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "fop/rename_flags.h"

enum {
    REMOVAL_ATTEMPTS = 3
};

struct link_counts links_count(const struct fanout *lookups)
{
    struct link_counts counts = {};

    for_each_brick(i, legs_succeeded(lookups)) {
        const struct iatt *stat = &lookups->leg[i].reply.lookup.stat;
        if (S_ISDIR(stat->mode) || stat->nlink != 1)
            continue;
        counts.gfid = counts.losing ? counts.gfid : stat->gfid;
        counts.losing |= BRICK_BIT(i);
    }
    for_each_brick(i, counts.losing ? legs_succeeded(lookups) & ~counts.losing : 0)
        if (gfid_equal(&lookups->leg[i].reply.lookup.stat.gfid, &counts.gfid))
            counts.keeping |= BRICK_BIT(i);
    return counts;
}

bool links_may_delete(enum fop op, const void *args)
{
    return op == FOP_UNLINK || (op == FOP_RENAME && !(rename_flags(args) & RENAME_EXCHANGE));
}

bool links_heal_for_removal(struct cluster *cluster, const gfid_t *gfid, unsigned attempt)
{
    char text[UUID_TEXT_SIZE];

    if (attempt < REMOVAL_ATTEMPTS)
        heal_links(cluster, gfid);
    else
        log_warn(cluster->xl, 0,
                 "a name of gfid %s cannot be removed until the file is healed: some current "
                 "copies lack its other name",
                 gfid_format(gfid, text));
    return attempt < REMOVAL_ATTEMPTS;
}

/* Whether a quorum may still have a name for the file that this brick has refused to delete. */
static bool may_live_on(const struct cluster_view *view, const struct fanout *fan, enum fop op,
                        brick_set refusing)
{
    const struct cluster *cluster = view->cluster;
    brick_set others = cluster->all & ~refusing;
    gfid_t gfid;

    if (cluster->count < 3 || !cluster_is_quorum(cluster, others))
        return false;
    if (dict_get_gfid(*fop_reply_xdata(op, &fan->leg[bricks_first(refusing)].reply),
                      UNLESS_NEEDED_KEY, &gfid) < 0)
        return true; /* the brick could not look at the file */
    const struct cluster_view internal = view_as_healer(view);
    AUTO(inode) inode = inode_get(cluster->xl->graph->inodes, &gfid);
    const struct stat_args in = { .inode = inode };
    AUTO(fanout) stats = inode ? view_fanout(&internal, legs_succeeded(fan), FOP_STAT, &in) : NULL;

    others &= ~legs_absent(stats);
    for_each_brick(i, legs_succeeded(stats))
        others &= stats->leg[i].reply.stat.stat.nlink == 0 ? ~BRICK_BIT(i) : cluster->all;
    return cluster_is_quorum(cluster, others);
}

void links_complete_removal(const struct cluster_view *view, struct fanout *fan, enum fop op,
                            const void *args)
{
    const brick_set refusing = legs_failed_with(fan, -ETOOMANYREFS);
    static const char *const guard[] = { UNLESS_NEEDED_KEY, NULL };

    if (refusing && !may_live_on(view, fan, op, refusing))
        view_fanout_without(view, fan, refusing, op, args, guard);
    for_each_brick(i, legs_failed_with(fan, -ETOOMANYREFS))
        fan->leg[i].ret = -EBUSY;
}
