/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file whose rename has reached only some sources of a dirty directory. A merge alone would keep
 * both names as hard links, and a program that reused its temporary name would then empty the file.
 * So one name is dropped first. Only copies with one link count: they prove that the bricks have
 * different names for it, whereas a further link may be one that another brick has yet to get. */
#include <stdlib.h>

#include "xlators/cluster/replicate/heal/heal_job.h"
#include "xlators/cluster/replicate/operations.h"

static brick_set with_one_link(const struct heal *object)
{
    brick_set set = 0;

    for_each_brick(i, object->present & ~object->cluster->unfilled)
        set |= heal_stat(object, i)->nlink == 1 ? BRICK_BIT(i) : 0;
    return set;
}

/* Positive if the holders' name stays, 0 if both do. A tie completes the rename, which has set the
 * ctime: undoing it could leave the name of a replaced file without any file. */
static int compare_sides(const struct heal *object, brick_set holders, brick_set rivals)
{
    const int lead = (int)bricks_count(holders) - (int)bricks_count(rivals);
    const struct iatt *held = heal_stat(object, names_newest(object->lookups, holders));
    const struct iatt *rival = heal_stat(object, names_newest(object->lookups, rivals));

    return lead ?: iatt_time_compare(held->ctime, rival->ctime);
}

/* The file is parked, so the heal of its other name finds it. */
static int name_take(const struct heal_lock *placement, unsigned brick, struct inode *parent,
                     const char *name)
{
    assert(heal_stat(placement->heal, brick)->nlink == 1);
    return heal_note_name(placement->heal, brick, parent, name)
               ?: heal_remove_name(placement, brick, parent, name);
}

static int rival_name_take(const struct heal_lock *placement, unsigned brick)
{
    AUTO_FREE char *path = heal_path(placement->heal, brick);
    AUTO(inode) parent = NULL;

    /* The name stays if the brick cannot tell it. */
    if (!path || heal_parent_of(placement->heal, brick, path, &parent) < 0)
        return 0;
    return name_take(placement, brick, parent, strrchr(path, '/') + 1);
}

static int decide(struct heal *object, struct heal *entry, const char *name, brick_set sources)
{
    HEAL_LOCK lock = { .heal = object, .domain = DOMAIN_PLACEMENT };
    int ret = heal_lock_placement(entry, name, &lock);
    if (ret < 0)
        return ret;

    const brick_set holders = heal_holders(entry, &object->inode->gfid) & sources;
    const brick_set single = with_one_link(object) & heal_named_on(object);
    const brick_set rivals = single & sources & ~holders;
    if (!holders || !rivals || !bricks_within(holders, single))
        return 0;
    const int verdict = compare_sides(object, holders, rivals);
    for_each_brick(i, verdict > 0 ? rivals : 0)
        ret = ret < 0 ? ret : rival_name_take(&lock, i);
    for_each_brick(i, verdict < 0 ? holders : 0)
        ret = ret < 0 ? ret : name_take(&lock, i, entry->inode, name);
    return ret < 0 ? ret : verdict != 0;
}

int heal_settle_rename(struct heal *entry, const char *name, unsigned winner, brick_set sources)
{
    const struct iatt *stat = heal_stat(entry, winner);
    const brick_set lacking = sources & entry->up & ~heal_holders(entry, &stat->gfid);
    AUTO(heal) object = NULL;

    if (!lacking || S_ISDIR(stat->mode) || stat->nlink != 1)
        return 0;
    const int ret = heal_fork(entry, &stat->gfid, &object) ?: heal_inspect(object, NULL);
    return ret < 0 || !(object->present & lacking) ? ret : decide(object, entry, name, sources);
}

int heal_renamed_name(const struct locked_dir *parent, const char *name, unsigned source)
{
    AUTO(heal) entry = NULL;
    const int ret = heal_new_in_view(parent->view, &parent->inode->gfid, &entry)
                        ?: heal_inspect(entry, name);

    assert(parent->is_dirty);
    if (ret < 0 || !(entry->present & BRICK_BIT(source)))
        return ret;
    return heal_settle_rename(entry, name, source, parent->sources);
}
