/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Repairs the names on which the bricks of a directory differ. */
#include "cluster/heal/heal_daemon.h"
#include "xlators/cluster/disperse/burst.h"
#include "xlators/cluster/disperse/heal_small_fragments.h"

enum {
    PARALLEL_NAMES = 16,
};

/* --- deciding --------------------------------------------------------------------------------- */

/* `entry` is a job on the directory whose latest inspection was that of the name. */
static int bricks_with_inode(const struct heal *entry, unsigned brick, brick_set *ret_present)
{
    AUTO(heal) object = NULL;
    int ret = heal_fork(entry, &heal_stat(entry, brick)->gfid, &object);

    if (ret == 0)
        ret = heal_inspect(object, NULL);
    *ret_present = ret == 0 ? object->present : 0;
    return ret;
}

/* A brick that is away may have replaced that file, and freed the fragment that it needs. Stale
 * bricks must not then make a majority for its name. Returns the brick, or -errno. */
static int readable_confirm(const struct disperse *disperse, const struct heal *entry,
                            unsigned brick)
{
    const brick_set away = disperse->cluster.all & ~entry->up;
    brick_set present;

    if (!away || !S_ISREG(heal_stat(entry, brick)->mode))
        return (int)brick;
    const int ret = bricks_with_inode(entry, brick, &present);
    if (ret < 0)
        return ret;
    return is_decodable(disperse, present) ? (int)brick : -ENOTCONN;
}

/* The brick that has the right inode under the name, or -ENOENT. Current bricks differ only in
 * changes that were never synced, so either side is right. Without k that agree, the name stays if
 * its inode can be read: it may be all that a rename has left. -ENOTCONN: bricks that are away may
 * make the file readable, and a client that has it open could then sync it without a name. A
 * directory may hold the only name of a file that was moved. */
static int winner_of(const struct disperse_burst *burst, const struct heal *entry)
{
    const struct disperse *disperse = burst->disperse;
    const brick_set current = burst->current;
    const brick_set named = entry->present & current, away = disperse->cluster.all & ~entry->up;
    unsigned most = 0;
    int winner = -ENOENT;

    if (!named || is_decodable(disperse, current & ~named))
        return -ENOENT;
    for_each_brick(i, named) {
        const brick_set holders = heal_holders(entry, &heal_stat(entry, i)->gfid) & current;
        if (holders == current || is_decodable(disperse, holders))
            return burst->is_doubtful ? readable_confirm(disperse, entry, i) : (int)i;
    }
    for_each_brick(i, named) {
        const uint32_t mode = heal_stat(entry, i)->mode;
        brick_set present;
        const int ret = bricks_with_inode(entry, i, &present);
        if (ret < 0)
            return ret;
        if (bricks_count(present) > most &&
            (named == current || !(current & ~present) || is_decodable(disperse, present))) {
            most = bricks_count(present);
            winner = (int)i;
        }
        if (winner < 0 && (S_ISREG(mode) || S_ISDIR(mode)) &&
            is_decodable(disperse, present | away))
            winner = -ENOTCONN;
    }
    return winner;
}

/* Whether `brick` has a directory under the name that `other` has nowhere. */
static int has_own_directory(struct heal *heal, const gfid_t *parent, const char *name,
                             unsigned brick, unsigned other, struct iatt_time *ret_ctime)
{
    AUTO(heal) found = NULL;
    gfid_t gfid;

    int ret = heal_find(heal, brick, parent, name, &gfid);
    if (ret == 0)
        ret = heal_fork(heal, &gfid, &found);
    if (ret == 0)
        ret = heal_inspect(found, NULL);
    if (ret < 0)
        return ret == -ENOTCONN || ret == -ENOMEM ? ret : 0;
    if (!(found->present & BRICK_BIT(brick)) || (found->present & BRICK_BIT(other)))
        return 0;
    *ret_ctime = heal_stat(found, brick)->ctime;
    return S_ISDIR(heal_stat(found, brick)->mode);
}

/* `keeper` has the object under this name, and `mover` has it elsewhere. Returns whether it has
 * replaced a directory there. If each name has one, the younger was made after the move. */
static int has_replaced_directory(struct heal *object, const gfid_t *parent, const char *name,
                                  unsigned keeper, unsigned mover)
{
    AUTO_FREE char *path = heal_path(object, mover);
    AUTO(inode) new_parent = NULL;
    struct iatt_time there = { 0 }, here = { 0 };

    if (!path)
        return 0; /* nor can it be moved */
    int ret = heal_parent_of(object, mover, path, &new_parent);
    if (ret == 0)
        ret = has_own_directory(object, &new_parent->gfid, strrchr(path, '/') + 1, keeper, mover,
                                &there);
    if (ret <= 0)
        return ret;
    ret = has_own_directory(object, parent, name, mover, keeper, &here);
    if (ret < 0)
        return ret;
    return ret == 0 || iatt_time_compare(there, here) < 0;
}

/* A rename that has replaced a directory cannot be undone, because too few bricks still have that
 * one. So the new name is repaired first, and the old one gets -EAGAIN until then. */
static int undoing_check(const struct disperse_burst *burst, const struct heal *entry,
                         const char *name, unsigned winner)
{
    const gfid_t *gfid = &heal_stat(entry, winner)->gfid;
    AUTO(heal) object = NULL;

    int ret = heal_fork(entry, gfid, &object);
    if (ret == 0)
        ret = heal_inspect(object, NULL);
    if (ret < 0)
        return ret;
    const brick_set keepers = burst->current & heal_holders(entry, gfid);
    for_each_brick(i, burst->current & object->present & ~keepers)
        for_each_brick(j, keepers)
            ret = ret ?: has_replaced_directory(object, &entry->inode->gfid, name, j, i);
    return ret > 0 ? -EAGAIN : ret;
}

/* --- repairing -------------------------------------------------------------------------------- */

struct repair {
    struct disperse_burst *burst;
    struct heal *dir;
    brick_set targets;
    const char *const *names;
    size_t count;
    struct small_fragments *small;
    struct fmutex disputes; /* both names of a renamed directory may claim it */
    _Atomic size_t next;
    _Atomic int error;
};

/* The new inode is blank. It is marked for its own heal before it exists, and after. */
static int create_on(const struct repair *repair, struct heal *object, const struct heal *entry,
                     const char *name, unsigned winner, brick_set sinks)
{
    const struct cluster_view *view = &repair->burst->view;
    const uint32_t mode = heal_stat(entry, winner)->mode;
    AUTO(dict) xdata = dict_new();

    int ret = xdata ? marks_of_new(repair->burst->disperse, mode, true, xdata) : -ENOMEM;
    if (ret == 0)
        ret = marks_request_heal(view, object->present, object->inode, mode);
    if (ret == 0)
        ret = heal_make(object, entry, name, winner, sinks, xdata);
    return ret < 0 ? ret : marks_request_heal(view, sinks, object->inode, mode);
}

static int place(const struct repair *repair, struct heal *entry, const char *name, unsigned winner)
{
    AUTO(heal) object = NULL;

    int ret = heal_fork(entry, &heal_stat(entry, winner)->gfid, &object);
    if (ret < 0)
        return ret;
    HEAL_LOCK lock = { .heal = object, .domain = DOMAIN_PLACEMENT };
    ret = heal_lock_placement(entry, name, &lock);
    if (ret < 0 || !(object->present & BRICK_BIT(winner)))
        return ret < 0 ? ret : -EAGAIN;
    const brick_set lacking = repair->targets & ~heal_holders(entry, &object->inode->gfid);
    const brick_set missing = lacking & ~object->present;
    for_each_brick(i, lacking & ~missing)
        ret = ret < 0 ? ret : heal_add_name(object, entry, name, i);
    return ret < 0 || !missing ? ret : create_on(repair, object, entry, name, winner, missing);
}

/* Repeats a rename over a directory on the bricks that have lost it. The lock keeps the repair of
 * the old name from finding the replaced one gone while the other has not yet arrived. */
static int replacement_repeat(const struct repair *repair, struct heal *entry, const char *name,
                              unsigned winner)
{
    const gfid_t gfid = heal_stat(entry, winner)->gfid;
    AUTO(heal) object = NULL;
    struct iatt_time unused;

    int ret = heal_fork(entry, &gfid, &object);
    if (ret < 0)
        return ret;
    HEAL_LOCK lock = { .heal = object, .domain = DOMAIN_PLACEMENT };
    ret = heal_lock_placement(entry, name, &lock);
    const brick_set lacking = repair->burst->current & ~heal_holders(entry, &gfid);
    for_each_brick(i, ret < 0 ? 0 : lacking & object->present) {
        ret = entry->present & BRICK_BIT(i)
                  ? has_own_directory(object, &entry->inode->gfid, name, i, winner, &unused)
                  : 0;
        if (ret > 0)
            ret = heal_drop_name(entry, name, i) ?: heal_add_name(object, entry, name, i) ?: heal_inspect(entry, name);
        if (ret < 0)
            break;
    }
    return ret;
}

/* Returns 1, and changes nothing, if the name is disputed and `disputes` is not held. */
static int repair_name(const struct repair *repair, const char *name, bool holds_disputes)
{
    AUTO(heal) entry = NULL;

    int ret = heal_fork(repair->dir, &repair->dir->inode->gfid, &entry);
    if (ret == 0)
        ret = heal_inspect(entry, name);
    if (ret < 0)
        return ret;
    const int winner = winner_of(repair->burst, entry);
    if (winner < 0 && winner != -ENOENT)
        return winner;
    const gfid_t gfid = winner < 0 ? gfid_null : heal_stat(entry, (unsigned)winner)->gfid;
    const brick_set current = repair->burst->current;
    brick_set holders = heal_holders(entry, &gfid);
    if (winner >= 0 && S_ISDIR(heal_stat(entry, (unsigned)winner)->mode) && (current & ~holders) &&
        !is_decodable(repair->burst->disperse, holders & current)) {
        if (!holds_disputes)
            return 1;
        ret = undoing_check(repair->burst, entry, name, (unsigned)winner)
                  ?: replacement_repeat(repair, entry, name, (unsigned)winner);
        if (ret < 0 || !(entry->present & BRICK_BIT(winner)))
            return ret < 0 ? ret : -EAGAIN;
        holders = heal_holders(entry, &gfid);
    }
    for_each_brick(i, repair->targets & ~holders)
        if (ret == 0 && (entry->present & BRICK_BIT(i)))
            ret = heal_drop_name(entry, name, i);
    if (ret < 0 || winner < 0 || !(repair->targets & ~holders))
        return ret;
    if (heal_holders(entry, &gfid) != holders)
        return -EAGAIN;
    ret = small_fragments_create(repair->small, entry, name);
    return ret ? MIN(ret, 0) : place(repair, entry, name, (unsigned)winner);
}

/* A name that fails does not hold up the others. */
static void repair_some(void *arg)
{
    struct repair *repair = arg;

    for (size_t at; (at = repair->next++) < repair->count && repair->error != -ENOTCONN;) {
        int ret = repair_name(repair, repair->names[at], false);
        if (ret > 0) {
            FLOCK(&repair->disputes);
            ret = repair_name(repair, repair->names[at], true);
        }
        if (ret < 0)
            repair->error = error_is_absent(ret) || ret == -EEXIST ? -EAGAIN : ret;
    }
}

int names_repair(struct disperse_burst *burst, brick_set sinks, const char *const names[],
                 size_t count, struct small_fragments *small)
{
    AUTO(heal) dir = NULL;
    struct fgroup group;

    const int ret = count ? heal_new_in_view(&burst->view, &burst->base.inode->gfid, &dir) : 0;
    if (ret < 0 || !count)
        return ret;
    struct repair repair = { .burst = burst,
                             .dir = dir,
                             .targets = burst->current | sinks,
                             .names = names,
                             .count = count,
                             .small = small };
    assert(!burst->lock.is_shared && !(repair.targets & ~burst->view.members));
    fmutex_init(&repair.disputes);
    fgroup_init(&group, 0);
    for (size_t i = 1; i < MIN(count, (size_t)PARALLEL_NAMES); i++)
        if (fgroup_start(&group, "heal a name", repair_some, &repair) < 0)
            break;
    repair_some(&repair);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    fmutex_fini(&repair.disputes);
    return repair.error;
}
