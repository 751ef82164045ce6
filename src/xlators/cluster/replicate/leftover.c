/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file that all bricks but a sidelined one lack. features/shard may delete its blocks only if no
 * heal can bring it back, which is so if the sidelined brick is blamed for the file's directory. */
#include <stdlib.h>
#include <string.h>

#include "fop/fop_codec.h"
#include "graph/subdir.h"
#include "xlators/cluster/replicate/heal/heal_job.h"
#include "xlators/cluster/replicate/operations.h"

/* 1: the others all blame the spare for that directory's names. -ENOENT: they all lack it. */
static int directory_blames(const struct heal *file, const gfid_t *gfid, brick_set spare)
{
    AUTO(heal) dir = NULL;
    int ret = heal_fork(file, gfid, &dir);

    if (ret < 0)
        return ret;
    dir->up &= ~spare;
    ret = heal_inspect(dir, NULL);
    if (ret < 0 || !dir->present)
        return ret < 0 ? 0 : -ENOENT;
    for_each_brick(i, dir->up)
        if (!(heal_accused(&replica_job(dir)->marks[MARK_ENTRY], BRICK_BIT(i)) & spare))
            return 0;
    return heal_sources(dir, MARK_ENTRY) != 0;
}

/* The deepest directory on the spare's path that the others still have decides. */
static bool name_is_doomed(struct heal *file, brick_set spare)
{
    AUTO_FREE char *path = heal_path(file, bricks_first(spare));
    bool is_doomed = false;
    gfid_t at;

    for (char *rest = subdir_walk_begin(file->xl, path, &at); rest;) {
        const char *name = strsep(&rest, "/");
        if (!*name)
            continue;
        const int ret = directory_blames(file, &at, spare);
        if (ret != -ENOENT)
            is_doomed = ret > 0;
        if (heal_find(file, bricks_first(spare), &at, name, &at) < 0)
            return false;
    }
    return is_doomed && gfid_equal(&at, &file->inode->gfid);
}

bool leftover_is_gone(const struct cluster_view *others, enum fop op, const void *args)
{
    const brick_set spare = others->spare;
    struct cluster_view view = *others;
    AUTO(heal) file = NULL;

    view_add_sidelined(&view);
    if (!spare || view.members != view.cluster->all || !fop_subject(op, args))
        return false;
    AUTO(fanout) fan = view_fanout(&view, spare, op, args);
    if (!legs_succeeded(fan))
        return legs_absent(fan) == spare;
    const struct iatt *stat = fop_reply_stat(op, &fan->leg[bricks_first(spare)].reply);
    /* With no link it is still open there, and a second link may be in any directory. */
    return S_ISREG(stat->mode) && stat->nlink == 1 &&
           heal_new_in_view(&view, &stat->gfid, &file) == 0 && name_is_doomed(file, spare);
}
