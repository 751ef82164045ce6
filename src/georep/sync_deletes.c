/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Tells a deleted inode from a lost one. That the primary lacks it proves nothing: its brick may
 * have been emptied, in any way. Only a journal's record of the removal does. */
#include "core/env.h"
#include "core/log.h"
#include "georep/sync.h"

enum {
    SLOTS_MIN = 1 << 10,
    SLOTS_MAX = 1 << 21,
};

/* --- the recorded removals -------------------------------------------------------------------- */

static uint64_t key_of(const gfid_t *gfid)
{
    return geo_block_sum(gfid, sizeof(*gfid), 0) ?: 1;
}

static uint64_t *slot_find(const struct removals *removals, uint64_t key)
{
    size_t at = key % removals->slot_count;

    while (removals->slots[at] && removals->slots[at] != key)
        at = (at + 1) % removals->slot_count;
    return &removals->slots[at];
}

static bool is_full(const struct removals *removals)
{
    return removals->count >= removals->slot_count / 4 * 3;
}

static void removals_grow(struct removals *removals)
{
    const size_t old_count = removals->slot_count, count = MAX(2 * old_count, (size_t)SLOTS_MIN);
    uint64_t *slots = count <= SLOTS_MAX ? calloc(count, sizeof(*slots)) : NULL;

    if (!slots)
        return;
    AUTO_FREE uint64_t *old = removals->slots;
    removals->slots = slots;
    removals->slot_count = count;
    for (size_t i = 0; i < old_count; i++)
        if (old[i])
            *slot_find(removals, old[i]) = old[i];
}

/* One that does not fit counts as not recorded. */
void removals_note(struct removals *removals, const struct journal_record *record)
{
    if (record->kind != JOURNAL_REMOVED || (record->flags & JOURNAL_IS_INCIDENTAL) ||
        gfid_equal(&record->parent, &geo_staging))
        return;
    if (is_full(removals))
        removals_grow(removals);
    if (is_full(removals))
        return;
    uint64_t *slot = slot_find(removals, key_of(&record->gfid));
    removals->count += !*slot;
    *slot = key_of(&record->gfid);
}

static bool is_recorded(const struct removals *removals, const gfid_t *gfid)
{
    return removals->count > 0 && *slot_find(removals, key_of(gfid));
}

void removals_clear(struct removals *removals)
{
    free(TAKE(removals->slots));
    json_decref(TAKE(removals->position));
    removals->count = removals->slot_count = 0;
    removals->has_earlier = false;
}

static int removal_note(void *removals, unsigned brick, const struct journal_record *record)
{
    (void)brick;
    removals_note(removals, record);
    return 0;
}

/* Reads on to the present: from where it was, or else from before the last complete round. */
static int removals_read(struct sync *sync, bool goes_back)
{
    struct removals *removals = &sync->removals;
    const uint64_t from_ns = (uint64_t)MAX(sync->clean_s - CLOCK_MARGIN_S, 0) * NS_PER_S;
    AUTO(feed) feed = NULL;
    char why[FEED_WHY_SIZE];
    int ret = goes_back ? feed_open_span(sync->graph, from_ns, UINT64_MAX, &feed)
                        : feed_open(sync->graph, removals->position, &feed);

    ret = ret ?: feed_read(feed, removal_note, removals);
    if (ret < 0 || feed_judge(feed, why) == FEED_UNREACHABLE)
        return ret ?: -EHOSTDOWN;
    json_decref(removals->position);
    removals->position = feed_position(feed);
    removals->has_earlier |= goes_back;
    return 0;
}

/* --- the verdict ------------------------------------------------------------------------------ */

static bool is_decided(const struct sync *sync, const gfid_t *gfid)
{
    return sync->holds_deletes || sync->may_delete_unrecorded || sync->settings.ignores_deletes ||
           is_recorded(&sync->removals, gfid);
}

int deletion_check(struct sync *sync, const gfid_t *gfid)
{
    char text[UUID_TEXT_SIZE];

    int ret = sync->holds_deletes ? 0 : failback_check_delete(sync, gfid);
    if (ret < 0 || is_decided(sync, gfid))
        return ret;
    FLOCK(&sync->removals.reading);
    ret = is_decided(sync, gfid) ? 0 : removals_read(sync, false);
    if (ret == 0 && !is_decided(sync, gfid) && !sync->removals.has_earlier)
        ret = removals_read(sync, true);
    if (is_decided(sync, gfid))
        return 0;
    if (ret < 0)
        return ret;
    log_error("gsyncd", 0, "the primary lacks gfid %s, but no journal says that it was deleted",
              gfid_format(gfid, text));
    ret = sync_hold(sync);
    sync->error = sync->error ?: ret;
    return ret;
}
