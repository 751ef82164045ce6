/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file whose rename has reached only some sources of a dirty directory. A merge alone would keep
 * both names as hard links, and a program that reused its temporary name would then empty the file.
 * So one name is dropped first. The holders have the name in question, and the rivals are sources
 * that have the file under one other name. A rival's existence proves that no sync covers the name.
 * A copy with further links is no rival: those may be links that the holders have yet to get. */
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

/* Between as many holders as rivals. The later ctime completes the rename. A power cut may have
 * taken that time: then the first brick decides, because it is the one that can serve alone. */
static bool is_newer_name(const struct heal *object, brick_set holders, brick_set rivals)
{
    const struct iatt *held = heal_stat(object, names_newest(object->lookups, holders));
    const struct iatt *rival = heal_stat(object, names_newest(object->lookups, rivals));
    const int order = iatt_time_compare(held->ctime, rival->ctime);

    return order ? order > 0 : bricks_first(holders) < bricks_first(rivals);
}

/* The file is parked unless it has another name, so the heal of its other name finds it. */
static int name_take(const struct heal_lock *placement, unsigned brick, struct inode *parent,
                     const char *name)
{
    return heal_note_name(placement->heal, brick, parent, name)
               ?: heal_remove_name(placement, brick, parent, name);
}

/* Returns 1, or 0 if the brick cannot tell the name: it records that after the rename itself. */
static int rival_name_take(const struct heal_lock *placement, unsigned brick)
{
    AUTO_FREE char *path = heal_path(placement->heal, brick);
    AUTO(inode) parent = NULL;

    assert(heal_stat(placement->heal, brick)->nlink == 1);
    if (!path || heal_parent_of(placement->heal, brick, path, &parent) < 0)
        return 0;
    const int ret = name_take(placement, brick, parent, strrchr(path, '/') + 1);
    return ret < 0 ? ret : 1;
}

/* Leaves those in `rivals` that keep their name. */
static int rival_names_take(const struct heal_lock *placement, brick_set *rivals)
{
    for_each_brick(i, *rivals) {
        const int ret = rival_name_take(placement, i);
        if (ret < 0)
            return ret;
        *rivals &= ret ? ~BRICK_BIT(i) : *rivals;
    }
    return 0;
}

/* A heal that was interrupted may have left a parked link beside the name, which must not count. */
static int parked_links_drop(struct heal *object)
{
    bool may_have_changed = false;

    for_each_brick(i, object->present) {
        if (heal_stat(object, i)->nlink != 2)
            continue;
        heal_unpark(object, i);
        may_have_changed = true;
    }
    return may_have_changed ? heal_inspect(object, NULL) : 0;
}

/* Whether only rivals have all changes of the unfinished burst. Another burst may have followed
 * them in the directory of their name, which is how the holders came by a further link. */
static int are_outranked(const struct heal *entry, brick_set holders, brick_set rivals)
{
    AUTO(heal) dir = NULL;
    const int ret = heal_fork(entry, &entry->inode->gfid, &dir) ?: heal_inspect(dir, NULL);

    if (ret < 0)
        return ret;
    const struct marks *marks = &replica_job(dir)->changelog;
    const brick_set intact = marks_dirty(marks, MARK_ENTRY) & ~marks_interrupted(marks, MARK_ENTRY);
    return (intact & rivals) && !(intact & holders);
}

/* A rival that keeps its name beside a majority's becomes a holder with a further link, and loses
 * that name when its turn comes. Without a majority the holders give way at once. */
static int decide(struct heal *object, struct heal *entry, const char *name, brick_set sources)
{
    HEAL_LOCK lock = { .heal = object, .domain = DOMAIN_PLACEMENT };
    int ret = heal_lock_placement(entry, name, &lock) ?: parked_links_drop(object);
    if (ret < 0)
        return ret;

    const brick_set holders = heal_holders(entry, &object->inode->gfid) & sources;
    const brick_set single = with_one_link(object) & heal_named_on(object);
    brick_set rivals = single & sources & ~holders;
    if (!holders || !rivals || !bricks_within(holders, object->present))
        return 0;
    const int lead = (int)bricks_count(holders) - (int)bricks_count(rivals);
    const bool is_only_name = bricks_within(holders, single);
    if (lead > 0 && !is_only_name && (ret = are_outranked(entry, holders, rivals)) <= 0)
        return ret; /* a link that the rivals have missed */
    if (is_only_name && (lead ? lead > 0 : is_newer_name(object, holders, rivals)))
        ret = rival_names_take(&lock, &rivals);
    for_each_brick(i, !is_only_name || (rivals && lead <= 0) ? holders : 0)
        ret = ret < 0 ? ret : name_take(&lock, i, entry->inode, name);
    return ret < 0 ? ret : 1;
}

int heal_settle_rename(struct heal *entry, const char *name, unsigned winner, brick_set sources)
{
    const struct iatt *stat = heal_stat(entry, winner);
    const brick_set lacking = sources & entry->up & ~heal_holders(entry, &stat->gfid);
    AUTO(heal) object = NULL;

    if (!lacking || S_ISDIR(stat->mode))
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
