/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Tells a deleted inode from a lost one. That the primary lacks it proves nothing: its brick may
 * have been emptied, in any way. Only a journal's record of the removal does. */
#include "core/env.h"
#include "core/log.h"
#include "fop/trash.h"
#include "georep/primary/sync.h"

enum {
    SLOTS_MIN = 1 << 10,
    SLOTS_MAX = 1 << 21,
    KEY_STANDS = 1, /* is set in every key, and cleared in the slot of a block that has come back */
};

/* --- the recorded removals -------------------------------------------------------------------- */

static uint64_t key_of(const gfid_t *gfid)
{
    return geo_block_sum(gfid, sizeof(*gfid), 0) | KEY_STANDS;
}

/* A block that is gone is known only by its name. */
static uint64_t block_key_of(const gfid_t *file, uint64_t number)
{
    return geo_block_sum(file, sizeof(*file), number) | KEY_STANDS;
}

static uint64_t *slot_find(const struct removals *removals, uint64_t key)
{
    size_t at = key / 2 % removals->slot_count;

    while (removals->slots[at] && removals->slots[at] / 2 != key / 2)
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

static bool is_recorded(const struct removals *removals, uint64_t key)
{
    return removals->count > 0 && *slot_find(removals, key) == key;
}

static bool is_deletion(const struct journal_record *record)
{
    if (record->kind == JOURNAL_ADDED)
        return trash_is_inner(&record->parent) && !(record->flags & JOURNAL_IS_NEW);
    return record->kind == JOURNAL_REMOVED && !(record->flags & JOURNAL_IS_INCIDENTAL) &&
           !gfid_equal(&record->parent, &geo_staging);
}

/* One that does not fit counts as not recorded. */
void removals_note(struct removals *removals, const struct journal_record *record)
{
    uint64_t number;
    gfid_t file;
    const bool is_block = record->name &&
                          tree_entry_is_block(&record->parent, record->name, &file, &number);
    const uint64_t key = is_block ? block_key_of(&file, number) : key_of(&record->gfid);

    if (is_block && record->kind == JOURNAL_ADDED && is_recorded(removals, key))
        *slot_find(removals, key) &= ~(uint64_t)KEY_STANDS;
    if (!is_deletion(record))
        return;
    if (is_full(removals))
        removals_grow(removals);
    if (is_full(removals))
        return;
    uint64_t *slot = slot_find(removals, key);
    removals->count += !*slot;
    *slot = key;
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
    const uint64_t began_ns = env_now_ns();
    AUTO(feed) feed = NULL;
    char why[FEED_WHY_SIZE];
    int ret = goes_back ? feed_open_span(sync->live, from_ns, UINT64_MAX, &feed)
                        : feed_open(sync->live, removals->position, &feed);

    ret = ret ?: feed_read(feed, removal_note, removals);
    const enum feed_verdict verdict = ret < 0 ? FEED_UNREACHABLE : feed_judge(feed, why);
    if (verdict == FEED_UNREACHABLE)
        return ret ?: -EHOSTDOWN;
    if (verdict == FEED_LOST) /* a release does not cover a further loss */
        sync->may_delete_unrecorded = false;
    if (verdict == FEED_LOST && !goes_back) {
        sync->lacks_records = true;
        sync->gap = GAP_MEANWHILE;
    }
    removals->read_ns = began_ns;
    json_decref(removals->position);
    removals->position = feed_position(feed);
    removals->has_earlier |= goes_back;
    return 0;
}

/* --- the verdict ------------------------------------------------------------------------------ */

/* 0 is no key. */
static bool is_decided(const struct sync *sync, uint64_t key)
{
    return sync->holds_deletes || (key && is_recorded(&sync->removals, key));
}

/* The primary has been seen to lack something. Jobs that wait here share one reading. 1: nothing
 * explains it. */
static int absence_judge(struct sync *sync, uint64_t key)
{
    const uint64_t seen_ns = env_now_ns();

    if (is_decided(sync, key))
        return 0;
    FLOCK(&sync->removals.reading);
    int ret = is_decided(sync, key) || sync->removals.read_ns > seen_ns
                  ? 0
                  : removals_read(sync, false);
    if (ret == 0 && sync->may_delete_unrecorded)
        return 0;
    if (ret == 0 && !is_decided(sync, key) && !sync->removals.has_earlier)
        ret = removals_read(sync, true);
    return is_decided(sync, key) ? 0 : ret ?: 1;
}

static int absence_hold(struct sync *sync, const char *what, const gfid_t *gfid)
{
    FLOCK(&sync->removals.reading);
    char text[UUID_TEXT_SIZE];

    if (sync->holds_deletes)
        return 0;
    log_error("gsyncd", 0, "the primary lacks %s %s, but no journal says that it was deleted", what,
              gfid_format(gfid, text));
    const int ret = sync_hold(sync);
    sync->error = sync->error ?: ret;
    return ret;
}

/* Under ignore-deletes the record may be long gone, so only a loss of records raises a doubt. */
int deletion_check(struct sync *sync, const gfid_t *gfid, bool is_replaced)
{
    if (sync->overwrites)
        return 0;
    int ret = sync->holds_deletes ? 0 : failback_check_delete(sync, gfid);
    if (ret < 0 || (sync->settings.ignores_deletes && !(is_replaced && sync->gap)))
        return ret;
    ret = absence_judge(sync, key_of(gfid));
    return ret > 0 ? absence_hold(sync, "gfid", gfid) : ret;
}

int journals_confirm(struct sync *sync)
{
    const uint64_t seen_ns = env_now_ns();
    FLOCK(&sync->removals.reading);

    return sync->removals.read_ns > seen_ns ? 0 : removals_read(sync, false);
}

/* After a gap, a journal may have kept a removal and lost the block's return. Without one, a block
 * that was missing may just have been written again. */
int block_removal_check(struct sync *sync, const gfid_t *file, uint64_t number)
{
    assert(number > 0);
    int ret = absence_judge(sync, sync->gap >= GAP_ROLLBACK ? 0 : block_key_of(file, number));

    if (ret > 0 && !sync->gap)
        ret = block_exists(sync->live, file, number) > 0 ? 0 : 1;
    return ret > 0 ? absence_hold(sync, "a block of gfid", file) : ret;
}
