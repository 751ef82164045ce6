/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Repairs the names on which the bricks of a directory differ. */
#include <limits.h>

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

/* The oldest directory that some bricks have where others have the moved one. */
struct rival {
    bool exists;
    struct iatt_time ctime;
};

static int rival_find(struct rival *rival, struct heal *object, const gfid_t *parent,
                      const char *name, brick_set bricks, unsigned holder)
{
    struct iatt_time ctime;

    for_each_brick(i, bricks) {
        const int ret = has_own_directory(object, parent, name, i, holder, &ctime);
        if (ret < 0)
            return ret;
        if (ret > 0 && (!rival->exists || iatt_time_compare(ctime, rival->ctime) < 0))
            *rival = (struct rival){ true, ctime };
    }
    return 0;
}

/* The same, at the name that the object has on `mover`. */
static int rival_find_elsewhere(struct rival *rival, struct heal *object, brick_set keepers,
                                unsigned mover)
{
    AUTO_FREE char *path = heal_path(object, mover);
    AUTO(inode) parent = NULL;

    if (!path)
        return 0; /* nor can it be moved */
    return heal_parent_of(object, mover, path, &parent)
               ?: rival_find(rival, object, &parent->gfid, strrchr(path, '/') + 1, keepers, mover);
}

/* A rename that has replaced a directory cannot be undone, because too few bricks still have that
 * one. So the new name is repaired first, and the old one gets -EAGAIN until then. Clients sync
 * such a rename before the next mkdir (moves.c). So both names have a rival only if the new one was
 * vacant for a moment, and may be so again; the times merely decide which one waits. The search
 * here covers all that the other name's repair may find, so that only one of them does. */
static int undoing_check(const struct disperse_burst *burst, const struct heal *entry,
                         const char *name, unsigned winner)
{
    const gfid_t *gfid = &heal_stat(entry, winner)->gfid;
    const brick_set holders = heal_holders(entry, gfid);
    struct rival there = { 0 }, here = { 0 };
    AUTO(heal) object = NULL;

    int ret = heal_fork(entry, gfid, &object) ?: heal_inspect(object, NULL);
    if (ret < 0)
        return ret;
    const brick_set movers = object->present & ~holders;
    for_each_brick(i, movers & burst->current)
        ret = ret ?: rival_find_elsewhere(&there, object, holders & burst->current, i);
    if (ret < 0 || !there.exists)
        return ret;
    for_each_brick(i, holders)
        ret = ret ?: rival_find(&here, object, &entry->inode->gfid, name, movers, i);
    if (ret < 0)
        return ret;
    return !here.exists || iatt_time_compare(there.ctime, here.ctime) < 0 ? -EAGAIN : 0;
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

/* Repeats a rename over a directory on the bricks that have lost it. The repair of the old name
 * must not find the replaced one gone while the other has not yet arrived. So it is one step,
 * unless the brick still has names in the replaced one. */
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
    for_each_brick(i, ret < 0 ? 0 : lacking & object->present & entry->present) {
        ret = has_own_directory(object, &entry->inode->gfid, name, i, winner, &unused);
        if (ret > 0)
            ret = heal_add_name(object, entry, name, i);
        if (ret == -ENOTEMPTY || ret == -EEXIST)
            ret = heal_drop_name(entry, name, i) ?: heal_add_name(object, entry, name, i);
        if (ret < 0)
            break;
    }
    return ret < 0 ? ret : heal_inspect(entry, name);
}

static int repair_name(const struct repair *repair, const char *name, bool holds_disputes);

/* Whether the inode is parked on all other bricks, although no current one has deleted it. */
static bool has_last_name(const struct disperse_burst *burst, struct heal *object, unsigned brick)
{
    const struct iatt *stat = heal_stat(object, brick);

    return bricks_within(burst->current | BRICK_BIT(brick), object->present) &&
           is_decodable(burst->disperse, object->present) &&
           (S_ISDIR(stat->mode) || stat->nlink == 1) && heal_named_on(object) == BRICK_BIT(brick);
}

/* Whether a brick lacks the inode although it has a later version of the directory than `brick`.
 * It need not be current: a power cut may have taken only the version's last rise. */
static int later_brick_lacks(const struct disperse_burst *burst, const struct heal *object,
                             unsigned brick)
{
    struct survey survey;
    const int ret = burst_survey(burst, &survey);

    if (ret < 0 || survey.known != burst->disperse->cluster.all)
        return ret ?: -ENOTCONN;
    for_each_brick(i, survey.known & ~object->present)
        if (survey.of[i].version[PART_CONTENTS] > survey.of[brick].version[PART_CONTENTS])
            return 1;
    return 0;
}

/* Returns 1, and changes nothing, if it is the inode's last name. The names of a chain of renames
 * can be decided by different bricks, so that an inode loses both its old and its new one.
 * -ENOTCONN: a brick that is away may have another, and would miss that this one stays. */
static int drop_unless_last(const struct repair *repair, struct heal *entry, const char *name,
                            unsigned brick)
{
    AUTO(heal) object = NULL;

    int ret = heal_fork(entry, &heal_stat(entry, brick)->gfid, &object);
    if (ret < 0)
        return ret;
    HEAL_LOCK lock = { .heal = object, .domain = DOMAIN_PLACEMENT };
    ret = heal_lock_placement(entry, name, &lock);
    if (ret < 0)
        return ret;
    if (has_last_name(repair->burst, object, brick)) {
        ret = later_brick_lacks(repair->burst, object, brick);
        if (ret <= 0)
            return ret ?: 1;
    }
    return heal_remove_name(&lock, brick, entry->inode, name);
}

/* The other bricks take the name over from this one, which may be stale. */
static int last_name_keep(const struct repair *repair, struct heal *entry, const char *name,
                          unsigned brick)
{
    char gfid[UUID_TEXT_SIZE], parent[UUID_TEXT_SIZE];

    log_warn(entry->xl, 0,
             "an interrupted rename left gfid %s without a name: it is now '%s' in gfid %s",
             gfid_format(&heal_stat(entry, brick)->gfid, gfid), name,
             gfid_format(&entry->inode->gfid, parent));
    return place(repair, entry, name, brick);
}

static int last_name_move_aside(const struct repair *repair, struct heal *entry, const char *name,
                                unsigned brick)
{
    char unique[NAME_MAX + 1];

    heal_unique_name(name, &heal_stat(entry, brick)->gfid, unique);
    const int ret = heal_send(entry, BRICK_BIT(brick), FOP_RENAME, rename,
                              .oldparent = entry->inode, .oldname = name, .newparent = entry->inode,
                              .newname = unique);
    return ret < 0 ? ret : repair_name(repair, unique, true);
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
    if (winner >= 0 && S_ISDIR(heal_stat(entry, (unsigned)winner)->mode) && (current & ~holders)) {
        if (!holds_disputes)
            return 1;
        if (!is_decodable(repair->burst->disperse, holders & current))
            ret = undoing_check(repair->burst, entry, name, (unsigned)winner);
        ret = ret ?: replacement_repeat(repair, entry, name, (unsigned)winner);
        if (ret < 0 || !(entry->present & BRICK_BIT(winner)))
            return ret < 0 ? ret : -EAGAIN;
        holders = heal_holders(entry, &gfid);
    }
    for_each_brick(i, repair->targets & ~holders) {
        if (ret == 0 && (entry->present & BRICK_BIT(i)))
            ret = drop_unless_last(repair, entry, name, i);
        if (ret > 0 && winner < 0 && (entry->present & repair->targets) == BRICK_BIT(i))
            return last_name_keep(repair, entry, name, i);
        if (ret > 0)
            ret = last_name_move_aside(repair, entry, name, i) ?: heal_inspect(entry, name);
    }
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
