/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides when a round compares all files, how thoroughly, and what it may delete. */
#include "core/log.h"
#include "georep/primary/sync.h"
#include "rpc/json_fields.h"

static int64_t epoch_known(const struct sync *sync)
{
    return sync->primary_epoch ? (int64_t)sync->primary_epoch - 1
                               : field_number(sync->position, "epoch");
}

static bool bricks_have_changed(const struct sync *sync, const struct feed *feed)
{
    return sync->has_committed &&
           feed->bricks_epoch > MAX(epoch_known(sync), sync->settings.restored_epoch);
}

/* No brick of a set is known to have its files still, so the secondary may have the only copies.
 * A journal that has lost its beginning does not tell whether its brick is a new one. */
static bool has_emptied_set(const struct sync *sync, const struct feed *feed)
{
    bool is_emptied = false, has_kept = false, was_any = false;

    for (unsigned i = 0; i < feed->count; i++) {
        const struct feed_brick *brick = &feed->bricks[i];
        const bool is_bare = brick->is_lost && !brick->error &&
                             (brick->was_emptied || bricks_have_changed(sync, feed) ||
                              (brick->is_whole && sync->has_committed &&
                               brick->since_ns / NS_PER_S >= (uint64_t)sync->clean_s));
        is_emptied |= is_bare;
        has_kept |= !is_bare && !brick->error;
        if (i + 1 < feed->count && feed->bricks[i + 1].set == brick->set)
            continue;
        was_any |= is_emptied && !has_kept;
        is_emptied = has_kept = false;
    }
    return was_any;
}

/* No single name would show the loss: under ignore-deletes the secondary has deleted files too, and
 * a write brings a lost block back. */
static bool may_hide_loss(const struct sync *sync, const struct feed *feed)
{
    return sync->gap && (sync->settings.ignores_deletes ||
                         (feed->has_lost_bricks && tree_is_sharded(sync->graph)));
}

/* It changes whenever a brick starts a new journal, as every emptied or restored one does. */
static uint32_t loss_id(const struct feed *feed)
{
    uint64_t sum = 0;

    for (const struct feed_brick *brick = feed->bricks; brick < feed->bricks + feed->count; brick++)
        sum = geo_block_sum(&brick->since_ns, sizeof(brick->since_ns), sum);
    return (uint32_t)sum ?: 1;
}

/* Unless the other journals of its set make up for it now: the next position forgets the loss. */
static bool has_lost_cursor(const struct feed *feed)
{
    char why[FEED_WHY_SIZE];

    if (feed_judge(feed, why) == FEED_COMPLETE)
        return false;
    for (unsigned i = 0; i < feed->count; i++)
        if (feed->bricks[i].is_lost && !feed->bricks[i].error)
            return true;
    return feed->has_lost_bricks;
}

/* An allow-deletes releases one hold, and only for the losses that the administrator could see.
 * It is pending until release_spend, which follows
 *  - any COMMIT, so it covers no later hold;
 *  - a change of the primary's bricks or a further loss of records, which may have cost files;
 *  - a restore of the secondary, which has forgotten that the release was used.
 * A session that was created again has no such setting, which is no consent. */
static bool release_is_pending(const struct sync *sync)
{
    return sync->holds_deletes && sync->settings.allows_deletes_s &&
           sync->settings.allows_deletes_s != sync->released_s;
}

void release_spend(struct sync *sync)
{
    sync->released_s = sync->settings.allows_deletes_s;
}

/* A brick that is emptied or restored by hand starts a new journal, but raises no epoch. */
static bool has_journal_since_release(const struct sync *sync, const struct feed *feed)
{
    for (const struct feed_brick *brick = feed->bricks; brick < feed->bricks + feed->count; brick++)
        if (!brick->error &&
            (int64_t)(brick->since_ns / NS_PER_S) > sync->settings.allows_deletes_s)
            return true;
    return false;
}

static bool wants_omitted(const struct sync *sync)
{
    return sync->omitted & ~sync->settings.keeps;
}

/* Decides what a comparison may delete. */
static int deletes_decide(struct sync *sync, const struct feed *feed, bool is_emptied)
{
    const bool is_released = release_is_pending(sync);
    const bool is_forced = sync->settings.may_adopt && !sync->settings.adopted_s &&
                           !sync->settings.was_promoted && !sync->has_committed;
    /* Without a position, or with one from before another server's round, an old loss looks new. */
    const bool is_known_loss = (is_released && !sync->position) ||
                               (sync->held_loss == loss_id(feed) &&
                                !bricks_have_changed(sync, feed));

    if (is_emptied && !is_known_loss) {
        sync->held_loss = loss_id(feed);
        return sync_hold(sync);
    }
    sync->may_delete_unrecorded = is_forced || is_released;
    if (sync->may_delete_unrecorded) /* so that reading on shows only later losses */
        json_decref(TAKE(sync->removals.position));
    if (is_released)
        sync->holds_deletes = false; /* the secondary learns it when the round ends */
    return 0;
}

/* A disk that is rolled back takes its journal and its ctimes along. Only the cursor shows that. */
static bool may_be_rolled_back(const struct sync *sync, const struct feed *feed)
{
    for (const struct feed_brick *brick = feed->bricks; brick < feed->bricks + feed->count; brick++)
        if (brick->is_lost && !brick->error &&
            (int64_t)(brick->since_ns / NS_PER_S) < sync->clean_s)
            return true;
    return false;
}

/* The disks of such a set may have been rolled back, with their times and journals. */
static bool has_set_started_since(const struct feed *feed, uint64_t since_ns)
{
    bool has_new = false, has_old = false;

    for (unsigned i = 0; i < feed->count; i++) {
        const struct feed_brick *brick = &feed->bricks[i];
        has_new |= !brick->error && (uint64_t)brick->started_ns >= since_ns;
        has_old |= !brick->error && (uint64_t)brick->started_ns < since_ns;
        if (i + 1 < feed->count && brick[1].set == brick->set)
            continue;
        if (has_new && !has_old)
            return true;
        has_new = has_old = false;
    }
    return false;
}

/* Only a cursor could rule a rollback out. */
static bool may_miss_rollback(const struct sync *sync, const struct feed *feed)
{
    const uint64_t since_ns = (uint64_t)MAX(sync->clean_s - CLOCK_MARGIN_S, 0) * NS_PER_S;

    return !sync->position && sync->has_committed && has_set_started_since(feed, since_ns);
}

/* Without a position, the journals must reach back to the last round without failures. */
static int gap_find(struct sync *sync, const struct feed *feed)
{
    AUTO(feed) span = NULL;
    char why[FEED_WHY_SIZE];

    if (sync->position && sync->lacks_records)
        sync->gap = may_be_rolled_back(sync, feed) ? GAP_ROLLBACK : GAP_BEFORE;
    if (sync->position || !sync->clean_s)
        return 0;
    const int ret = feed_open_span(sync->live, (uint64_t)sync->clean_s * NS_PER_S, UINT64_MAX,
                                   &span);
    if (ret == 0 && feed_judge(span, why) == FEED_LOST)
        sync->gap = GAP_BEFORE;
    return ret;
}

int comparison_begin(struct sync *sync, struct feed *feed)
{
    sync->lacks_records = feed_judge(feed, sync->why) == FEED_LOST;
    const int ret = gap_find(sync, feed);
    const bool is_emptied = has_emptied_set(sync, feed) || may_hide_loss(sync, feed);
    const bool is_new_loss = sync->gap && sync->position &&
                             sync->position_sequence == sync->sequence;

    if (ret < 0)
        return ret;
    if (may_miss_rollback(sync, feed))
        sync->may_be_ahead = sync->doubts_data = true;
    feed_skip(feed);
    if (feed_judge(feed, sync->why) != FEED_COMPLETE)
        return -EHOSTDOWN;
    log_info("gsyncd", 0, "comparing all files");
    sync->phase = SYNC_COMPARING;
    sync->needs_comparison = sync->has_worked = sync->has_staged = true;
    sync->doubts_data |= sync->settings.restored_epoch > epoch_known(sync); /* ctimes went back */
    first_crawl_begin(sync, feed);
    sync->doubts_data |= wants_omitted(sync) || sync->gap == GAP_ROLLBACK;
    if (is_new_loss || bricks_have_changed(sync, feed) || has_journal_since_release(sync, feed))
        release_spend(sync);
    return hidden_writes_find(sync, bricks_have_changed(sync, feed))
               ?: deletes_decide(sync, feed, is_emptied);
}

/* The secondary may be ahead of the position, after an interrupted round or one of another server.
 * No cursor shows a rollback to a point in between. The comparison waits until all journals have
 * been read to their end, so that a set that is down does not stop the others. */
static bool must_rule_out_rollback(const struct feed *feed)
{
    char why[FEED_WHY_SIZE];

    return feed->has_restarted_set && !feed_has_more(feed) &&
           feed_judge(feed, why) == FEED_COMPLETE;
}

bool comparison_is_due(const struct sync *sync, const struct feed *feed)
{
    return !sync->position || sync->needs_comparison || has_lost_cursor(feed) ||
           release_is_pending(sync) || wants_omitted(sync) || must_rule_out_rollback(feed);
}
