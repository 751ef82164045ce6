/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes the bricks agree on one name of a directory: removes it where it is wrong, and creates it
 * where it is missing. A new inode is empty, and is marked first so that its own heal fills it. */
#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "fop/migration.h"
#include "fop/standing.h"
#include "xlators/cluster/replicate/heal/heal_small_files.h"
#include "xlators/cluster/replicate/operations.h"

/* In this file, `entry` is a job on the directory whose latest inspection was that of the name. */

/* An interrupted change has left a file on the arbiter, and on no filled data brick. Restored, it
 * would have no source for its contents. */
static bool is_hollow(const struct heal *dir, const struct heal *entry, brick_set sources)
{
    const brick_set data_bricks = dir->cluster->data_bricks;
    const brick_set filled = data_bricks & ~dir->cluster->unfilled;

    return entry->up == entry->settings.all && (entry->present & ~data_bricks) &&
           !(entry->present & filled) && (sources & filled) &&
           heal_dirty(&replica_job(dir)->marks[MARK_ENTRY]) &&
           S_ISREG(heal_stat(entry, bricks_first(entry->present))->mode);
}

/* The brick that has the right inode under the name. -ENOENT: the name was deleted. */
static int winner_of(const struct heal *dir, const struct heal *entry, brick_set sources)
{
    const struct heal_settings *settings = &entry->settings;
    brick_set candidates = entry->present & sources;

    if (!candidates || is_hollow(dir, entry, sources))
        return -ENOENT;
    for_each_brick(i, candidates) {
        brick_set holders = heal_holders(entry, &heal_stat(entry, i)->gfid) & candidates;
        if (holders == candidates ||
            (replica_job(entry)->quorum && bricks_count(holders) >= replica_job(entry)->quorum))
            return (int)i;
    }
    /* As clients decide: under quorum, the tie comes from a change that was interrupted. */
    if (replicate_of(dir->cluster)->quorum_type == QUORUM_AUTO &&
        (heal_dirty(&replica_job(dir)->marks[MARK_ENTRY]) ||
         marks_blamed(&replica_job(dir)->changelog, MARK_ENTRY) == settings->all))
        return (int)names_newest(entry->lookups, candidates);
    return entry->up == settings->all ? heal_favorite(entry, replica_job(entry)->policy, candidates)
                                      : -EIO;
}

/* In a dirty directory, an inode that the sources have elsewhere may be half renamed. */
static int name_drop(const struct heal *dir, struct heal *entry, const char *name, unsigned brick,
                     brick_set sources)
{
    if (!replica_job(dir)->is_dirty && !heal_dirty(&replica_job(dir)->marks[MARK_ENTRY]))
        return heal_drop_name(entry, name, brick);
    AUTO(heal) object = NULL;
    int ret = heal_fork(entry, &heal_stat(entry, brick)->gfid, &object);
    if (ret < 0)
        return ret;

    HEAL_LOCK lock = { .heal = object, .domain = DOMAIN_PLACEMENT };
    ret = heal_lock_placement(entry, name, &lock);
    if (ret == 0 && !((sources | BRICK_BIT(brick)) & ~object->present))
        ret = heal_note_name(object, brick, entry->inode, name);
    return ret < 0 ? ret : heal_remove_name(&lock, brick, entry->inode, name);
}

/* --- creating --------------------------------------------------------------------------------- */

/* A demoted copy beside the arbiter's may have been made from it, so it adds nothing. */
static brick_set accusers_among(const struct heal *seen, brick_set holders)
{
    const brick_set credible = holders & ~marks_demoted(&replica_job(seen)->changelog, MARK_DATA);

    return credible && !(credible & seen->cluster->data_bricks) ? credible : holders;
}

/* Usually the client that created the inode has done this already. */
static int sinks_accuse(struct heal *object, const struct heal *seen, brick_set accusers,
                        brick_set sinks, uint32_t mode)
{
    /* An arbiter has no contents to offer, and copies that are made from it alone are demoted. */
    const bool has_data = (accusers & object->cluster->data_bricks) ||
                          (object->up & ~object->mortar);
    const bool applies[MARK_KINDS] = { (S_ISREG(mode) && has_data) || S_ISDIR(mode), true,
                                       S_ISDIR(mode) };
    struct heal_marks delta[MARK_KINDS] = { 0 };

    for (unsigned type = 0; type < MARK_KINDS; type++)
        for_each_brick(i, accusers)
            for_each_brick(sink, sinks)
                delta[type].pending[i][sink] = applies[type] &&
                                               !replica_job(seen)->marks[type].pending[i][sink];
    const int ret = heal_mark(object,
                              (const struct heal_marks *[]){ &delta[0], &delta[1], &delta[2] });
    /* A new mark ends a brick's record by itself. */
    if (ret < 0 || !S_ISDIR(mode) || !sinks || heal_accused(&delta[MARK_ENTRY], accusers))
        return ret;
    return heal_end_records(object, accusers);
}

/* The new inode is born demoted, in one step with its creation. */
static int demotion_request(const struct heal *object, uint32_t mode, struct dict *xdata)
{
    const uint32_t demoted = htobe32(DIRTY_DEMOTED);
    const uint32_t counters[] = { S_ISREG(mode) ? demoted : 0, demoted,
                                  S_ISDIR(mode) ? demoted : 0 };

    return dict_set_bytes(xdata, replicate_of(object->cluster)->dirty_key, counters,
                          sizeof(counters));
}

/* The accusers' blame is enough if they are a majority, or if the sink has no vote. The progress of
 * a filling is known from the demoted inodes in the brick's index. GlusterFS would take a demoted
 * directory for a dirty one, and bring deleted names back. */
static int object_create(struct heal *object, const struct heal *entry, const char *name,
                         unsigned winner, brick_set accusers, brick_set sinks)
{
    const brick_set voters = ~object->cluster->unfilled;
    const bool is_minority = 2 * bricks_count(accusers & voters) <= object->settings.count;
    const bool is_demoted = (sinks & replica_job(entry)->fills) ||
                            (is_minority && (sinks & voters) && !(object->up & ~object->mortar));
    AUTO(dict) xdata = dict_new();
    int ret = xdata ? 0 : -ENOMEM;

    if (ret == 0 && is_demoted)
        ret = demotion_request(object, heal_stat(entry, winner)->mode, xdata);
    if (ret == 0)
        ret = heal_make(object, entry, name, winner, sinks, xdata);

    return ret < 0 || !is_demoted ? ret : heal_refresh_index(object, sinks, false);
}

static int small_file_create(struct heal *object, const struct heal *entry, const char *name,
                             unsigned winner, brick_set sink)
{
    AUTO(dict) xdata = dict_new();

    if (!xdata || dict_set_int(xdata, INDEXES_NEW_KEY, 1) < 0)
        return -ENOMEM;
    return demotion_request(object, S_IFREG, xdata)
               ?: heal_make(object, entry, name, winner, sink, xdata);
}

/* The general case: the inode may have other names, on any brick. */
static int name_place(struct heal *object, struct heal *entry, const char *name, unsigned winner,
                      brick_set sources)
{
    HEAL_LOCK lock = { .heal = object, .domain = DOMAIN_PLACEMENT };
    int ret = heal_lock_placement(entry, name, &lock);
    if (ret < 0 || !(object->present & BRICK_BIT(winner)))
        return ret < 0 ? ret : -EAGAIN;

    uint32_t mode = heal_stat(entry, winner)->mode;
    brick_set holders = heal_holders(entry, &object->inode->gfid);
    brick_set elsewhere = object->present & ~holders, missing = entry->up & ~object->present;
    /* In a merge, a directory keeps the name that most bricks have for it. */
    if (S_ISDIR(mode) && 2 * bricks_count(elsewhere & sources) > entry->settings.count &&
        2 * bricks_count(elsewhere & heal_named_on(object)) > entry->settings.count) {
        for_each_brick(i, holders)
            ret = ret < 0 ? ret : heal_remove_name(&lock, i, entry->inode, name);
        return ret;
    }
    for_each_brick(i, elsewhere) {
        ret = heal_add_name(object, entry, name, i);
        if (ret < 0)
            return ret;
        heal_forget_name(object, i);
    }
    const brick_set accusers = accusers_among(object, object->present);
    ret = sinks_accuse(object, object, accusers, missing, mode);
    return ret < 0 ? ret : object_create(object, entry, name, winner, accusers, missing);
}

static int name_restore(struct heal *entry, const char *name, unsigned winner, brick_set sources)
{
    const struct iatt *stat = heal_stat(entry, winner);
    brick_set holders = heal_holders(entry, &stat->gfid), sinks = entry->up & ~holders;
    AUTO(heal) object = NULL;
    int ret = heal_fork(entry, &stat->gfid, &object);
    if (ret < 0)
        return ret;

    /* The common case needs no lock: a new file with one name, which one brick lacks. */
    if (S_ISDIR(stat->mode) || stat->nlink != 1 || bricks_count(sinks) != 1 ||
        !error_is_absent(
            heal_send(object, sinks, FOP_LOOKUP, lookup, .inode = object->inode, .name = "")))
        return name_place(object, entry, name, winner, sources);
    if (small_files_add(entry, sinks))
        return small_file_create(object, entry, name, winner, sinks);
    const brick_set accusers = accusers_among(entry, holders);
    ret = sinks_accuse(object, entry, accusers, sinks, stat->mode);
    return ret < 0 ? ret : object_create(object, entry, name, winner, accusers, sinks);
}

/* --- one name --------------------------------------------------------------------------------- */

int heal_check_name(const struct heal *dir, const char *name, brick_set sources)
{
    AUTO(heal) entry = NULL;
    int ret = heal_fork(dir, &dir->inode->gfid, &entry);

    if (ret == 0)
        ret = heal_inspect(entry, name);
    return ret == 0 && winner_of(dir, entry, sources) == -EIO ? -EIO : ret;
}

/* Inspects the name. Returns 1 if it has first decided an interrupted rename. */
static int name_inspect(const struct heal *dir, struct heal *entry, const char *name,
                        brick_set sources)
{
    int ret = heal_inspect(entry, name);

    if (ret < 0 || !heal_dirty(&replica_job(dir)->marks[MARK_ENTRY]))
        return ret;
    const int winner = winner_of(dir, entry, sources);
    ret = winner < 0 ? 0 : heal_settle_rename(entry, name, (unsigned)winner, sources);
    return ret <= 0 ? ret : heal_inspect(entry, name) ?: 1;
}

int heal_locked_name(const struct heal *dir, const char *name, brick_set sources)
{
    AUTO(heal) entry = NULL;
    int ret = heal_fork(dir, &dir->inode->gfid, &entry) ?: name_inspect(dir, entry, name, sources);

    assert(sources != 0);
    if (ret < 0)
        return ret;
    replica_job(entry)->fills = dir->cluster->unfilled &
                                (replica_job(dir)->fills |
                                 marks_demoted(&replica_job(dir)->changelog, MARK_ENTRY));
    replica_job(entry)->small_files = replica_job(dir)->small_files;
    int winner = winner_of(dir, entry, sources);
    if (winner == -EIO)
        return winner;
    gfid_t gfid = winner < 0 ? gfid_null : heal_stat(entry, (unsigned)winner)->gfid;
    brick_set holders = heal_holders(entry, &gfid);
    if (holders == entry->up || !entry->present)
        return ret;

    for_each_brick(i, entry->present & ~holders) {
        ret = entry->present & BRICK_BIT(i) ? name_drop(dir, entry, name, i, sources) : 0;
        if (ret < 0)
            return ret;
    }
    if (heal_holders(entry, &gfid) != holders)
        return -EAGAIN;
    if (winner >= 0)
        ret = name_restore(entry, name, (unsigned)winner, sources);
    return ret < 0 ? ret : 1;
}

int heal_one_name(struct heal *dir, const char *name)
{
    HEAL_LOCK lock = { .heal = dir, .is_entry = true, .name = name };
    unsigned needed = replica_job(dir)->quorum ? replica_job(dir)->quorum : dir->settings.count;

    if (heal_name_is_private(dir, name))
        return -ENOENT;
    bool has_quorum = bricks_count(dir->up) >= needed && cluster_is_quorum(dir->cluster, dir->up);
    int ret = has_quorum ? heal_lock(&lock) : -ENOTCONN;
    if (ret == 0)
        ret = heal_inspect(dir, NULL);
    if (ret < 0 || dir->present != dir->up)
        return ret < 0 ? ret : -ENOENT;
    if (dir->up != dir->settings.all && !heal_sources(dir, MARK_ENTRY))
        return -ENOTCONN;
    int healed = heal_locked_name(dir, name, heal_name_sources(dir));
    if (healed > 0)
        ret = heal_send(dir, dir->up, FOP_FSYNCDIR, fsyncdir, .fd = dir->fd);
    return ret < 0 ? ret : healed;
}

int heal_name(const struct locked_dir *parent, const char *name, unsigned source, brick_set sinks)
{
    AUTO(heal) dir = NULL;
    int ret = heal_new_in_view(parent->view, &parent->inode->gfid, &dir);
    if (ret < 0)
        return ret;

    /* Of the other bricks, only those that have the same inode take part: they accuse the sinks. */
    (void)heal_inspect(dir, name);
    dir->up = BRICK_BIT(source) | sinks | heal_holders(dir, &heal_stat(dir, source)->gfid);
    replica_job(dir)->fills = sinks; /* the directory's own marks are not known here */
    replica_job(dir)->is_dirty = parent->is_dirty;
    ret = heal_locked_name(dir, name, BRICK_BIT(source));
    return MIN(ret, 0);
}

int heal_empty_directory(const struct locked_dir *locked, unsigned source, unsigned sink)
{
    AUTO(heal) dir = NULL;
    DIRENTS page = { 0 };
    uint64_t offset = 0;
    bool has_changed = false;
    int ret = heal_new_in_view(locked->view, &locked->inode->gfid, &dir);
    if (ret < 0)
        return ret;

    while ((ret = heal_list(dir, source, &offset, &page)) > 0)
        if (page.first)
            return -ENOTEMPTY;
    offset = 0;
    while (ret >= 0 && (ret = heal_list(dir, sink, &offset, &page)) > 0) {
        for (const struct dirent_entry *entry = page.first; entry && ret >= 0; entry = entry->next)
            ret = heal_name(locked, entry->name, source, BRICK_BIT(sink));
        has_changed |= page.first != NULL;
    }
    return ret < 0 || !has_changed
               ? ret
               : heal_send(dir, BRICK_BIT(sink), FOP_FSYNCDIR, fsyncdir, .fd = dir->fd);
}
