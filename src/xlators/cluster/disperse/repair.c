/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes bricks agree on an inode's metadata and a directory's names, under a burst's lock. Clients
 * do it after an interrupted burst, and the heal daemon for stale bricks. */
#include "xlators/cluster/disperse/repair.h"

#include "cluster/heal/heal_daemon.h"

enum {
    CHUNK_NAMES = 64
};

/* Of the bricks with the newest version, one that most others match. */
static unsigned metadata_source(const struct heal *heal, brick_set candidates)
{
    unsigned best = 0, most = 0;

    for_each_brick(i, candidates) {
        unsigned count = 0;
        for_each_brick(j, candidates)
            count += heal_metadata_matches(heal, i, j);
        if (count > most) {
            best = i;
            most = count;
        }
        if (2 * most > bricks_count(candidates))
            break;
    }
    return best;
}

int repair_metadata(struct disperse_burst *burst)
{
    const brick_set targets = burst_active(burst);
    AUTO(heal) heal = NULL;
    brick_set differing = 0;
    struct survey survey;

    int ret = heal_new_in_view(&burst->view, &burst->base.inode->gfid, &heal);
    if (ret < 0)
        return ret;
    ret = heal_inspect(heal, NULL);
    if (targets & ~heal->present)
        return ret; /* 0: it is open and has no name, or is being removed */
    survey_read(heal->lookups, heal->present, &survey);
    const brick_set newest = survey_newest(burst->disperse, &survey, PART_METADATA);
    if (!newest ||
        survey.of[bricks_first(newest)].version[PART_METADATA] != burst->version[PART_METADATA])
        return -ENOTCONN;
    const unsigned source = metadata_source(heal, newest & burst->current ?: newest);
    for_each_brick(i, targets)
        differing |= heal_metadata_matches(heal, source, i) ? 0 : BRICK_BIT(i);
    ret = heal_metadata(heal, source, differing);
    if (ret == 0 && (burst->current & BRICK_BIT(source)))
        ret = heal_times(heal, source, targets & ~newest);
    if (ret == 0)
        ret = burst_promote(burst, &survey, targets & ~newest, PART_METADATA);
    burst->is_unsynced[PART_METADATA] |= (differing & newest) != 0;
    return ret < 0 ? ret : differing || (targets & ~newest);
}

static int sync_directory(struct heal *dir, brick_set bricks)
{
    return heal_send(dir, bricks, FOP_FSYNCDIR, fsyncdir, .fd = dir->fd);
}

/* The names are on disk before the version says so. */
static int admit(struct disperse_burst *burst, struct heal *dir, brick_set sinks)
{
    const unsigned source = bricks_first(burst->current);
    struct survey survey;

    int ret = heal_inspect(dir, NULL);
    if (ret == 0 && (dir->present & BRICK_BIT(source)))
        ret = heal_times(dir, source, sinks);
    if (ret == 0)
        ret = sync_directory(dir, sinks);
    if (ret == 0)
        ret = burst_survey(burst, &survey);
    if (ret == 0 && (sinks & ~survey.known))
        ret = -ENOTCONN;
    if (ret == 0)
        ret = burst_promote(burst, &survey, sinks, PART_CONTENTS);
    if (ret < 0)
        return ret;
    burst->current |= sinks;
    ret = repair_metadata(burst);
    if (ret < 0)
        burst_keep(burst, ~sinks);
    return ret;
}

int repair_read_records(struct disperse_burst *burst, struct names_search *search,
                        struct map *names)
{
    static const uint64_t zeros[PARTS];
    AUTO(heal) dir = NULL;
    AUTO(dict) marks = NULL;

    int ret = words_put(&marks, FRAGMENT_DIRTY_XATTR, zeros, sizeof(zeros));
    if (ret == 0)
        ret = heal_new_in_view(&burst->view, &burst->base.inode->gfid, &dir);
    if (ret < 0)
        return ret;
    assert(!burst->lock.is_shared && bricks_within(search->compared, burst->view.members));
    /* A restored brick may have the others' version from another history. */
    if (burst->disperse->restored && search->since != NAMES_SINCE_POSITION)
        search->since = NAMES_SINCE_NOW;
    search->asked = search->compared;
    search->type = XATTROP_ADD_64;
    search->zeros = marks;
    ret = names_recorded(dir, search, names);
    search->zeros = NULL;
    return ret;
}

int repair_names(struct disperse_burst *burst, brick_set sinks, struct map *names, void **next,
                 size_t count, struct small_fragments *small)
{
    const char *chunk[CHUNK_NAMES];
    void *values[CHUNK_NAMES];
    int error = 0;

    while (*next && count > 0 && error != -ENOTCONN) {
        unsigned taken = 0;
        for (; *next && count > 0 && taken < CHUNK_NAMES; count--, taken++) {
            values[taken] = *next;
            chunk[taken] = map_key(names, *next);
            *next = map_next(names, *next);
        }
        const int ret = names_repair(burst, sinks, chunk, taken, small);
        for (unsigned i = 0; ret == 0 && i < taken; i++)
            map_remove(names, values[i]);
        error = ret < 0 ? ret : error;
    }
    return error;
}

int repair_finish(struct disperse_burst *burst, brick_set sinks, struct map *names)
{
    const bool differs = names->count > 0 || sinks;
    void *next = map_next(names, NULL);
    AUTO(heal) dir = NULL;

    int ret = heal_new_in_view(&burst->view, &burst->base.inode->gfid, &dir);
    if (ret == 0)
        ret = repair_names(burst, sinks, names, &next, SIZE_MAX, NULL);
    assert(ret < 0 || names->count == 0);
    if (ret == 0)
        ret = sync_directory(dir, burst->current);
    if (ret == 0 && sinks)
        ret = admit(burst, dir, sinks);
    return ret < 0 ? ret : differs;
}

int repair_compare_all(struct disperse_burst *burst, brick_set bricks, struct map *names)
{
    AUTO(heal) dir = NULL;

    return heal_new_in_view(&burst->view, &burst->base.inode->gfid, &dir)
               ?: names_compare(dir, bricks, names);
}

/* A stale brick may have lost the mark of an interrupted burst without being repaired, so only the
 * current ones are compared by what they have changed since that burst began. */
int repair_directory(struct disperse_burst *burst, brick_set sinks)
{
    struct names_search search = { .since = sinks ? NAMES_SINCE_CLEAN : NAMES_SINCE_BURST,
                                   .compared = burst->current | sinks };
    NAME_SET names = name_set_empty();

    int ret = repair_read_records(burst, &search, &names);
    if (ret == 0)
        ret = repair_compare_all(burst, search.compared, &names);
    return ret < 0 ? ret : repair_finish(burst, sinks, &names);
}
