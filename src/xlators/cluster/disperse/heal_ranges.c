/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A version stands for one content, and a change has the same range in every fragment. So a current
 * brick whose record goes back to a sink's version knows all that the sink lacks. */
#include "xlators/cluster/disperse/heal_ranges.h"

#include "cluster/heal/heal_blocks.h"
#include "fop/range_record.h"

/* Whether a rollback leaves the fragment as its version says. */
static enum heal_scope scope_of_sink(const struct disperse *disperse, const struct survey *survey,
                                     unsigned sink)
{
    const struct brick_marks *marks = &survey->of[sink];

    if (marks->length == 0 || marks_deep(marks) || (disperse->restored & BRICK_BIT(sink)))
        return SCOPE_NEW_COPY;
    if (marks->version[PART_CONTENTS] & VERSION_HEALING)
        return SCOPE_UNFINISHED;
    /* GlusterFS changes a fragment without a log, and before its version. */
    if (!(survey->logging & BRICK_BIT(sink)) || marks->dirty[PART_CONTENTS] % DIRTY_PENDING)
        return SCOPE_NO_RECORD;
    if (marks->config != disperse->config || marks->size > INT64_MAX ||
        marks->length < fragment_length(marks->size, disperse->data_count))
        return SCOPE_DAMAGED;
    return SCOPE_RECORDED;
}

static int records_request(struct heal *heal, brick_set bricks)
{
    static const uint64_t zeros[PARTS];
    AUTO(dict) dict = NULL;
    AUTO(dict) xdata = dict_new();

    if (!xdata || dict_set_int(xdata, RANGES_KEY, RANGES_GET) < 0 ||
        words_put(&dict, FRAGMENT_VERSION_XATTR, zeros, sizeof(zeros)) < 0)
        return -ENOMEM;
    return heal_send(heal, bricks, FOP_XATTROP, xattrop, .inode = heal->inode, .op = XATTROP_ADD_64,
                     .dict = dict, .xdata = xdata);
}

static bool goes_back_to(const struct range_record *record, const struct survey *survey,
                         brick_set sinks)
{
    for_each_brick(i, sinks)
        if (!range_record_has_version(record, survey->of[i].version[PART_CONTENTS]))
            return false;
    return true;
}

static enum heal_scope record_choose(struct heal *heal, brick_set current,
                                     const struct survey *survey, brick_set sinks,
                                     struct range_map *changed)
{
    if (records_request(heal, current | sinks) < 0)
        return SCOPE_NO_RECORD;
    for_each_brick(i, sinks)
        if (dict_get(heal_reply(heal, i)->xattrop.xdata, RANGES_DAMAGED_KEY))
            return SCOPE_DAMAGED;
    for_each_brick(i, current) {
        RANGE_RECORD record = { 0 };
        if (range_record_get(heal_reply(heal, i)->xattrop.xdata, &record) < 0 ||
            !goes_back_to(&record, survey, sinks))
            continue;
        *changed = record.map;
        record.map = (struct range_map){ 0 };
        range_map_sort(changed);
        return SCOPE_RECORDED;
    }
    return SCOPE_NO_RECORD;
}

/* The log may have changes that reached no other brick. Nobody commits the version that this
 * prepares. */
static int sink_roll_back(struct heal *heal, const struct brick_marks *marks, unsigned sink)
{
    const uint64_t version = marks->version[PART_CONTENTS];
    const struct undo_request request = {
        .step = UNDO_PREPARE,
        .data_bricks = disperse_of(heal->cluster)->data_count,
        .version = version,
        .base_size = marks->size,
        .next_version = (version + version_jump()) % (VERSION_HEALING - 1) + 1,
    };
    AUTO(dict) xdata = NULL;

    if (words_put(&xdata, UNDO_KEY, &request, sizeof(request)) < 0)
        return -ENOMEM;
    return heal_send(heal, BRICK_BIT(sink), FOP_FSYNC, fsync, .fd = heal->fd, .xdata = xdata);
}

enum heal_scope fragments_find_ranges(struct heal *heal, const struct disperse_burst *burst,
                                      const struct survey *survey, brick_set sinks,
                                      struct range_map *changed)
{
    const struct disperse *disperse = burst->disperse;
    enum heal_scope scope = SCOPE_RECORDED;

    assert(!(sinks & burst->current) && !(sinks & ~survey->known) && burst->sent == 0);
    for_each_brick(i, sinks)
        scope = scope == SCOPE_RECORDED ? scope_of_sink(disperse, survey, i) : scope;
    if (scope != SCOPE_RECORDED)
        return scope;
    for_each_brick(i, sinks | burst->current)
        if (survey->of[i].length <= RANGES_SMALL_FILE)
            return SCOPE_SMALL;
    if (heal->is_full)
        return SCOPE_REQUESTED;
    scope = record_choose(heal, burst->current & heal->up, survey, sinks, changed);
    for_each_brick(i, scope == SCOPE_RECORDED ? sinks : 0)
        if (survey->of[i].log.has_log && sink_roll_back(heal, &survey->of[i], i) < 0)
            return SCOPE_DAMAGED;
    return scope;
}
