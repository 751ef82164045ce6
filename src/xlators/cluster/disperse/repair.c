/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes bricks agree on an inode's metadata and a directory's names, under a burst's lock. Clients
 * do it after an interrupted burst, and the heal daemon for stale bricks. */
#include "cluster/heal/heal_daemon.h"
#include "xlators/cluster/disperse/burst.h"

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

int repair_directory(struct disperse_burst *burst, brick_set sinks)
{
    __attribute__((cleanup(name_list_fini))) struct name_list list = { 0 };
    AUTO(heal) dir = NULL;

    int ret = heal_new_in_view(&burst->view, &burst->base.inode->gfid, &dir);
    if (ret == 0)
        ret = names_compare(dir, burst->current | sinks, &list);
    if (ret == 0)
        ret = names_repair(burst, sinks, list.names, list.count);
    if (ret == 0)
        ret = sync_directory(dir, burst->current);
    if (ret == 0 && sinks)
        ret = admit(burst, dir, sinks);
    return ret < 0 ? ret : list.count > 0 || sinks;
}
