/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Heals the names of one file before a client removes one of them (cluster/links.h). */
#include <stdlib.h>

#include "cluster/heal/heal_daemon.h"
#include "cluster/links.h"
#include "fop/journal.h"
#include "fop/keys.h"

/* The bricks with further names, as long as another brick has only one. */
static brick_set keeping_of(struct heal *file)
{
    return heal_inspect(file, NULL) == 0 ? links_count(file->lookups).keeping : 0;
}

/* Whether some bricks lack the inspected directory, and self-heal has parked it or an ancestor on
 * the others. If it still had a name, one brick of a quorum would know that. */
static bool is_removed(struct heal *dir)
{
    const brick_set present = dir->present;

    if (present == dir->up || !cluster_is_quorum(dir->cluster, dir->up))
        return false;
    for_each_brick(i, present) {
        AUTO_FREE char *path = heal_path(dir, i);
        if (!path || !heal_path_is_parked(path))
            return false;
    }
    return true;
}

static int name_heal(const struct heal *file, unsigned brick, const gfid_t *parent,
                     const char *name)
{
    AUTO(heal) dir = NULL;
    int ret = heal_fork(file, parent, &dir) ?: heal_inspect(dir, NULL);

    if (ret == 0 && dir->present != dir->up) {
        (void)heal_ancestry(dir, brick); /* it fails at a name that it has parked */
        ret = heal_inspect(dir, NULL);
    }
    if (ret < 0 || !is_removed(dir))
        return ret ?: file->healer->ops->run_name(dir, name);
    dir->up = dir->present;
    ret = heal_inspect(dir, name);
    if (ret < 0 || !(heal_holders(dir, &file->inode->gfid) & BRICK_BIT(brick)))
        return ret;
    return heal_drop_name(dir, name, brick);
}

/* A name that fails does not hold up the others. */
static void names_heal(struct heal *file, unsigned brick)
{
    if (heal_send(file, BRICK_BIT(brick), FOP_GETXATTR, getxattr, .inode = file->inode,
                  .name = NAMES_XATTR) < 0)
        return;
    AUTO_FREE void *records = NULL;
    struct reader reader = reader_of_names(heal_reply(file, brick)->getxattr.dict, &records);
    const char *name;
    gfid_t parent;

    while (reader_gfid(&reader, &parent) == 0 && reader_name(&reader, &name) == 0 &&
           (keeping_of(file) & BRICK_BIT(brick)))
        (void)name_heal(file, brick, &parent, name);
}

void heal_links(struct cluster *cluster, const gfid_t *gfid)
{
    AUTO(heal) file = NULL;

    if (heal_new(cluster->heal, gfid, &file) < 0)
        return;
    const brick_set keeping = keeping_of(file);
    for_each_brick(i, keeping)
        names_heal(file, i);
}
