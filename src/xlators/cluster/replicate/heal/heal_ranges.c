/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides whether the bricks' records of changed ranges cover every difference between the copies
 * of a file. docs/spec/mortar-ranges.md has the proof, and tests/model/replica.pml checks it. */
#include "cluster/heal/heal_scope.h"
#include "fop/range_record.h"
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/heal/heal_job.h"

enum {
    MTIME_SLACK_S = 5 /* without features/utime, each brick uses its own clock */
};

/* What the records say together. */
struct evidence {
    bool uses_maps; /* otherwise a brick that has only a region map has lost its record */
    brick_set recorded;
    uint64_t floor;
    int64_t mtime_s;
};

static brick_set accusers_of(const struct heal *heal, const struct heal_marks *marks)
{
    brick_set accusers = 0;

    for_each_brick(i, heal->present)
        accusers |= heal_accused(marks, BRICK_BIT(i)) ? BRICK_BIT(i) : 0;
    return accusers;
}

static enum heal_scope scope_by_marks(const struct heal *heal, const struct heal_verdict *verdict)
{
    const struct heal_marks *marks = &verdict->marks;
    const brick_set data = heal->cluster->data_bricks & heal->up;
    const brick_set accused = heal_accused(marks, heal->present);

    if (heal->cluster->unfilled)
        return SCOPE_NEW_COPY;
    if (heal->is_full)
        return SCOPE_REQUESTED;
    if (!replicate_has_one_history(replicate_of(heal->cluster)))
        return SCOPE_NO_QUORUM;
    for_each_brick(i, data)
        if (heal_stat(heal, i)->size <= RANGES_SMALL_FILE)
            return SCOPE_SMALL;
    if ((heal->present & ~heal->mortar) || (!heal_dirty(marks) && (verdict->sinks & ~accused)))
        return SCOPE_NO_RECORD;
    for_each_brick(i, heal->present)
        if (marks->pending[i][i])
            return SCOPE_NO_RECORD;
    if ((accused & BRICK_BIT(verdict->source)) || (accused & data & ~heal_accused(marks, data)))
        return SCOPE_UNFINISHED;
    return SCOPE_RECORDED;
}

/* Adds the records to `changed`. -EIO: a disk has failed to write the file. */
static int records_gather(struct heal *heal, struct range_map *changed, struct evidence *evidence)
{
    const brick_set data = heal->cluster->data_bricks & heal->up;

    if (heal_ask_ranges(heal, data, RANGES_GET) < 0)
        return -ENODATA;
    for_each_brick(i, data) {
        RANGE_RECORD record = { 0 };
        const int ret = range_record_get(heal_reply(heal, i)->xattrop.xdata, &record);
        if (ret == -EIO)
            return ret;
        if (ret < 0 || (!evidence->uses_maps &&
                        dict_get(heal_reply(heal, i)->xattrop.xdata, RANGES_COARSE_KEY)))
            continue;
        evidence->recorded |= BRICK_BIT(i);
        evidence->floor = MIN(evidence->floor, record.floor);
        evidence->mtime_s = MIN(evidence->mtime_s, record.mtime_s);
        range_map_merge(changed, &record.map, RANGE_SLOTS_MAX);
        /* An earlier heal may have cut off this page because it was unreadable. */
        range_map_add(changed, record.floor - 1, record.floor, RANGE_SLOTS_MAX);
    }
    return 0;
}

/* A copy that no restore has been noticed on may still be from before the records. */
static bool has_older_copy(const struct heal *heal, const struct evidence *evidence,
                           brick_set dirty)
{
    for_each_brick(i, heal->cluster->data_bricks & heal->up) {
        const struct iatt *stat = heal_stat(heal, i);
        const bool may_have_lost_times = dirty & BRICK_BIT(i);
        if (stat->size < evidence->floor ||
            (!may_have_lost_times &&
             (double)stat->mtime.sec + MTIME_SLACK_S < (double)evidence->mtime_s))
            return true;
    }
    return false;
}

static enum heal_scope scope_by_records(struct heal *heal, const struct heal_verdict *verdict,
                                        bool uses_maps, struct range_map *changed)
{
    const struct heal_marks *marks = &verdict->marks;
    const brick_set dirty = heal_dirty(marks), accusers = accusers_of(heal, marks);
    struct evidence evidence = { uses_maps, .floor = UINT64_MAX, .mtime_s = INT64_MAX };

    const int ret = records_gather(heal, changed, &evidence);
    if (ret < 0)
        return ret == -EIO ? SCOPE_DAMAGED : SCOPE_NO_RECORD;
    /* A burst's loser keeps its record. Whoever demotes a new or restored copy ends it. */
    const brick_set demoted = marks_demoted(&replica_job(heal)->changelog, MARK_DATA);
    if (demoted && ((demoted & heal->cluster->data_bricks & ~evidence.recorded) ||
                    evidence.floor <= RANGES_REGION_BYTES))
        return SCOPE_NEW_COPY;
    const brick_set lost = (dirty | accusers) & heal->cluster->data_bricks & ~evidence.recorded;
    if ((lost & accusers) || (!evidence.recorded && !lost))
        return SCOPE_NO_RECORD;
    /* A sink may have lost its record only if the others have finished all their bursts. Then it
     * has no change of its own, except for one that came with its mark. */
    if (lost && (heal->is_partial || (dirty & ~lost) ||
                 (lost & ~heal_accused(marks, BRICK_BIT(verdict->source)))))
        return SCOPE_UNFINISHED;
    if (lost)
        range_map_add(changed, 0, EARLY_WRITE_FILE_BYTES_MAX, RANGE_SLOTS_MAX);
    return has_older_copy(heal, &evidence, dirty) ? SCOPE_NEW_COPY : SCOPE_RECORDED;
}

/* A map has every region that was in use, so it is the second choice. What the first attempt has
 * added to `changed` is part of what the second one adds. */
static enum heal_scope scope_by_records_or_maps(struct heal *heal,
                                                const struct heal_verdict *verdict,
                                                struct range_map *changed)
{
    const enum heal_scope scope = scope_by_records(heal, verdict, false, changed);

    if (scope == SCOPE_RECORDED || heal_stat(heal, verdict->source)->size <= RANGES_REGION_BYTES)
        return scope;
    return scope_by_records(heal, verdict, true, changed);
}

int heal_find_ranges(struct heal *heal, const struct heal_verdict *verdict,
                     struct range_map *changed)
{
    /* These two reasons last until a heal has ended. The full heal itself may remove others. */
    const bool is_demoted = marks_demoted(&replica_job(heal)->changelog, MARK_DATA);
    if (heal_stat(heal, verdict->source)->size <=
        (is_demoted ? RANGES_REGION_BYTES : RANGES_SMALL_FILE)) {
        heal_scope_count(heal, HEAL_OF_DATA, is_demoted ? SCOPE_NEW_COPY : SCOPE_SMALL);
        return 0;
    }
    enum heal_scope scope = scope_by_marks(heal, verdict);
    if (scope == SCOPE_RECORDED)
        scope = scope_by_records_or_maps(heal, verdict, changed);
    heal_scope_count(heal, HEAL_OF_DATA, scope);
    if (scope != SCOPE_RECORDED)
        return heal_ask_ranges(heal, heal->cluster->data_bricks & heal->mortar, RANGES_FORGET);
    range_map_sort(changed);
    return 1;
}
