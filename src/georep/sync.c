/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/sync.h"

#include "core/env.h"
#include "core/log.h"
#include "georep/agent.h"
#include "rpc/json_fields.h"

enum {
    JOBS_MAX = 256,
    BYTES_MAX = 12 << 20,
    BATCH_MAX = 20000, /* names and inodes of a round, roughly */
    BATCH_EXTENTS_MAX = 500000,
    BACKLOG_REMOVALS_MAX = 1000000, /* that are kept for the next round */
    FAILURES_MAX = 10000,
    RETRY_MAX_S = 60,
    TRIES_BEFORE_COMPARISON = 3,
    COMPARISON_PAUSE_S = 600,
    IDLE_COMMIT_S = 60,
    FRAGMENT_CHUNK_BYTES = 512, /* docs/spec/mortar-disperse.md */
};

/* --- what is to do ---------------------------------------------------------------------------- */

/* A comparison of all names stands for the failures that do not fit on the list. */
static const struct failure *overflow_of(const struct sync *sync)
{
    const struct tree_entry entry = tree_entry_of(&gfid_root, WALK_NAME);
    const struct failure *failure = map_get(&sync->failures, &entry, tree_entry_bytes(&entry));

    return failure && failure->error == -EOVERFLOW ? failure : NULL;
}

bool has_failed(const struct sync *sync, const gfid_t *gfid)
{
    const struct tree_entry entry = tree_entry_of(gfid, "");

    return overflow_of(sync) || map_get(&sync->failures, &entry, tree_entry_bytes(&entry));
}

static void overflow_note(struct sync *sync)
{
    const struct tree_entry entry = tree_entry_of(&gfid_root, WALK_NAME);
    struct failure *failure = map_put(&sync->failures, &entry, tree_entry_bytes(&entry));

    if (!failure)
        sync->error = -ENOMEM;
    else if (failure->error != -EOVERFLOW || failure->is_retried)
        *failure = (struct failure){ .error = -EOVERFLOW,
                                     .due_ns = env_now_ns() + COMPARISON_PAUSE_S * NS_PER_S };
}

void sync_note(struct sync *sync, const gfid_t *parent, const char *name, int ret)
{
    const struct tree_entry entry = tree_entry_of(parent, name);
    struct failure *failure = map_get(&sync->failures, &entry, tree_entry_bytes(&entry));
    char text[UUID_TEXT_SIZE];

    if (ret == -ECONNRESET || ret == -ESHUTDOWN)
        sync->error = sync->error ?: ret;
    if (sync->error || (ret >= 0 && (!failure || !failure->is_retried)))
        return;
    sync->has_worked = true;
    if (ret >= 0) {
        sync->has_walked |= *name != '\0'; /* it may have succeeded because the inode has moved */
        map_remove(&sync->failures, failure);
        return;
    }
    if (!failure && sync->failures.count < FAILURES_MAX)
        failure = map_put(&sync->failures, &entry, tree_entry_bytes(&entry));
    if (!failure) {
        overflow_note(sync);
        return;
    }
    if (failure->tries == 1)
        log_warn("gsyncd", ret, "cannot copy gfid %s%s%s: it is tried again later",
                 gfid_format(parent, text), *name ? "/" : "", name);
    failure->error = ret;
    failure->is_retried = false;
    failure->due_ns = env_now_ns() +
                      MIN((1ull << MIN(failure->tries, 8u)) - 1, RETRY_MAX_S) * NS_PER_S;
    failure->tries++;
    /* Only a walk finds the names of a file that has no record of them. */
    sync->needs_comparison |= ret == -ENODATA && failure->tries >= TRIES_BEFORE_COMPARISON &&
                              (!sync->compared_ns ||
                               env_now_ns() - sync->compared_ns > COMPARISON_PAUSE_S * NS_PER_S);
}

struct work *sync_touch(struct sync *sync, const gfid_t *gfid)
{
    struct work *work = gfid_equal(gfid, &geo_staging) ? NULL
                                                       : map_put(&sync->work, gfid, sizeof(*gfid));

    if (work)
        work->is_due = true;
    else if (!gfid_equal(gfid, &geo_staging))
        sync->error = -ENOMEM;
    return work;
}

struct work work_take(struct sync *sync, const gfid_t *gfid)
{
    struct work *entry = map_get(&sync->work, gfid, sizeof(*gfid));
    const struct work work = entry ? *entry : (struct work){ 0 };

    if (entry)
        map_remove(&sync->work, entry);
    return work;
}

static void name_add(struct sync *sync, const struct tree_entry *entry, unsigned flags)
{
    unsigned *stored = map_put(&sync->names, entry, tree_entry_bytes(entry));

    if (stored)
        *stored |= flags;
    else
        sync->error = -ENOMEM;
}

/* Only a retry clears a failure, because it does all that the failed job may have left undone. */
static void failures_retry(struct sync *sync, bool takes_all)
{
    struct failure *failure;

    map_each(&sync->failures, failure) {
        const struct tree_entry *entry = map_key(&sync->failures, failure);
        failure->is_retried = takes_all || env_now_ns() >= failure->due_ns ||
                              (sync->failures.count == 1 && overflow_of(sync));
        if (!failure->is_retried)
            continue;
        sync->has_staged |= gfid_equal(&entry->parent, &geo_staging); /* it may become empty */
        struct work *work = *entry->name ? NULL : sync_touch(sync, &entry->parent);
        if (work)
            work->is_doubtful = true;
        else if (strcmp(entry->name, WALK_NAME) == 0)
            walk_push(sync, &entry->parent);
        else if (*entry->name)
            name_add(sync, entry, NAME_IS_COMPARED);
    }
}

/* What is at or below such a name has not been looked at, and may be moved elsewhere. */
static bool has_failed_names(const struct sync *sync)
{
    const struct failure *failure;

    map_each(&sync->failures, failure)
        if (*((const struct tree_entry *)map_key(&sync->failures, failure))->name)
            return true;
    return false;
}

/* --- records ---------------------------------------------------------------------------------- */

struct reading {
    struct sync *sync;
    unsigned brick;
    size_t records, extents; /* of that brick */
    const struct feed *feed;
    bool doubts_moves; /* the secondary may never have got what is moved */
};

/* A chunk of a fragment stands for a stripe of the file. */
static void extents_note(struct extents *extents, const struct extents *recorded, unsigned chunks)
{
    const uint64_t stripe = (uint64_t)FRAGMENT_CHUNK_BYTES * chunks, last = INT64_MAX / stripe;

    if (chunks == 1 || recorded->is_all) {
        extents_merge(extents, recorded);
        return;
    }
    for (uint32_t i = 0; i < recorded->count; i++) {
        const uint64_t first = recorded->list[i].start / FRAGMENT_CHUNK_BYTES;
        const uint64_t end = (recorded->list[i].end - 1) / FRAGMENT_CHUNK_BYTES + 1;
        extents_add(extents, MIN(first, last) * stripe, end > last ? UINT64_MAX : end * stripe);
    }
}

/* extents: within the block; NULL for all of it. */
static int block_note(struct sync *sync, const gfid_t *file, uint64_t number,
                      const struct extents *extents)
{
    static const struct extent all = { 0, UINT64_MAX };
    const bool is_all = !extents || extents->is_all;
    uint64_t size;
    int ret = tree_block_size(sync->graph, file, &size);
    struct work *work = ret == -ENOENT ? NULL : sync_touch(sync, file);

    if (!work)
        return sync->error;
    work->is_doubtful |= ret < 0 || size == 0 || number >= INT64_MAX / size;
    for (uint32_t i = 0; !work->is_doubtful && i < (is_all ? 1 : extents->count); i++) {
        const struct extent *extent = is_all ? &all : &extents->list[i];
        extents_add(&work->extents, number * size + MIN(extent->start, size),
                    number * size + MIN(extent->end, size));
    }
    return 0;
}

static int name_note(struct sync *sync, const struct journal_record *record, bool doubts_moves)
{
    const struct tree_entry entry = tree_entry_of(&record->parent, record->name);
    const bool is_moved = record->kind == JOURNAL_ADDED && !(record->flags & JOURNAL_IS_NEW);
    const bool is_unknown = (record->flags & JOURNAL_IS_UNSURE) && gfid_is_null(&record->gfid);
    uint64_t number;
    gfid_t file;

    if (tree_entry_is_block(&record->parent, record->name, &file, &number)) {
        removals_note(&sync->removals, record);
        return record->kind == JOURNAL_REMOVED ? block_note(sync, &file, number, NULL) : 0;
    }
    if (tree_is_hidden(&record->parent, record->name, &record->gfid))
        return 0;
    removals_note(&sync->removals, record);
    sync->has_staged |= sync->keeps_parked && record->kind == JOURNAL_REMOVED;
    name_add(sync, &entry,
             (is_moved && doubts_moves ? NAME_IS_COMPARED : 0) |
                 (is_moved && (record->flags & JOURNAL_IS_REPLAY) ? NAME_IS_HEALED : 0) |
                 (is_unknown || (record->flags & (JOURNAL_IS_UNSURE | JOURNAL_IS_NEW)) ==
                                    (JOURNAL_IS_UNSURE | JOURNAL_IS_NEW)
                      ? NAME_IS_DOUBTFUL
                      : 0));
    sync_touch(sync, &record->parent);
    return sync->error;
}

static int record_note(void *arg, unsigned brick, const struct journal_record *record)
{
    struct reading *reading = arg;
    struct sync *sync = reading->sync;
    struct work *work = record->name ? NULL : sync_touch(sync, &record->gfid);

    if (brick != reading->brick)
        reading->records = reading->extents = 0;
    reading->brick = brick;
    reading->records++;
    reading->extents += record->extents.count;
    if (work)
        extents_note(&work->extents, &record->extents, reading->feed->bricks[brick].data_bricks);
    int ret = record->name ? name_note(sync, record, reading->doubts_moves) : sync->error;
    return ret
               ?: reading->records > BATCH_MAX / reading->feed->count ||
                      reading->extents > BATCH_EXTENTS_MAX / reading->feed->count;
}

/* A block that is gone has a record of its removal. One whose name cannot be read is left as it is:
 * its job fails, and its retry comes here again. */
static void blocks_resolve(struct sync *sync)
{
    for (struct work *work = map_next(&sync->work, NULL), *next; work && !sync->error;
         work = next) {
        const gfid_t gfid = *(const gfid_t *)map_key(&sync->work, work);
        uint64_t number;
        gfid_t file;
        int ret = gfid_is_root(&gfid) ? 0 : tree_is_block(sync->graph, &gfid, &file, &number);
        if (ret > 0)
            (void)!block_note(sync, &file, number, work->is_doubtful ? NULL : &work->extents);
        next = map_next(&sync->work, work);
        if (ret == 0 && (gfid_is_root(&gfid) || !tree_is_private(&gfid, "")))
            continue;
        sync_note(sync, &gfid, "", ret == -ENOENT ? 0 : MIN(ret, 0));
        extents_clear(&work->extents);
        map_remove(&sync->work, work);
    }
}

/* --- a round ---------------------------------------------------------------------------------- */

static void work_fini(void *work)
{
    extents_clear(&((struct work *)work)->extents);
}

static void round_clear(struct sync *sync)
{
    map_clear(&sync->names, NULL);
    map_clear(&sync->work, work_fini);
    map_clear(&sync->walk, NULL);
    map_clear(&sync->doomed, NULL);
    if (sync->phase != SYNC_BACKLOG || sync->removals.count > BACKLOG_REMOVALS_MAX)
        removals_clear(&sync->removals);
}

static void names_run(struct sync *sync)
{
    struct jobs jobs;

    jobs_init(&jobs, sync);
    for (unsigned *flags; !sync->error && (flags = map_next(&sync->names, NULL)) != NULL;) {
        const struct tree_entry *entry = map_key(&sync->names, flags);
        jobs_add(&jobs, &entry->parent, entry->name, *flags);
        map_remove(&sync->names, flags);
    }
    jobs_finish(&jobs);
}

static void inodes_run(struct sync *sync)
{
    AUTO_FREE gfid_t *gfids = calloc(sync->work.count + 1, sizeof(*gfids));
    size_t count = 0;
    struct work *work;
    struct jobs jobs;

    if (!gfids) {
        sync->error = -ENOMEM;
        return;
    }
    map_each(&sync->work, work)
        gfids[count++] = *(const gfid_t *)map_key(&sync->work, work);
    jobs_init(&jobs, sync);
    for (size_t i = 0; i < count; i++)
        jobs_add(&jobs, &gfids[i], "", 0);
    jobs_finish(&jobs);
}

/* Names first, because they change the times of directories. Any step can make work for another. */
static void round_run(struct sync *sync)
{
    if (tree_has(sync->graph, "features/shard"))
        blocks_resolve(sync);
    names_run(sync);
    walk_run(sync);
    for (unsigned turn = 0; !sync->error && (sync->has_staged || sync->work.count > 0); turn++) {
        if (sync->has_staged)
            sync->error = staging_clear(sync) ?: sync->error;
        inodes_run(sync);
        if (turn == TREE_DEPTH_MAX)
            sync->error = -ELOOP;
    }
}

static int64_t epoch_known(const struct sync *sync)
{
    return sync->primary_epoch ? (int64_t)sync->primary_epoch - 1
                               : field_number(sync->position, "epoch");
}

static bool bricks_have_changed(const struct sync *sync, const struct feed *feed)
{
    return sync->sequence &&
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
                              (brick->is_whole && sync->sequence &&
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
                         (feed->has_lost_bricks && tree_has(sync->graph, "features/shard")));
}

/* It changes whenever a brick starts a new journal, as every emptied or restored one does. */
static uint32_t loss_id(const struct feed *feed)
{
    uint64_t sum = 0;

    for (const struct feed_brick *brick = feed->bricks; brick < feed->bricks + feed->count; brick++)
        sum = geo_block_sum(&brick->since_ns, sizeof(brick->since_ns), sum);
    return (uint32_t)sum ?: 1;
}

/* Too few bricks of a set answer to know that they have its latest changes. */
static bool may_read_stale(const struct feed *feed)
{
    for (unsigned i = 0, read = 0; i < feed->count; i++) {
        const struct feed_brick *brick = &feed->bricks[i];
        read = (brick->set == i ? 0 : read) + !brick->error;
        if ((i + 1 == feed->count || brick[1].set != brick->set) && read && read < brick->needed)
            return true;
    }
    return false;
}

static bool has_lost_cursor(const struct feed *feed)
{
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

static void release_spend(struct sync *sync)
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

/* position: the secondary has every change up to it, which a failback needs to know; or NULL. */
static int commit_send(struct sync *sync, int64_t clean_s, uint64_t primary_epoch,
                       const json_t *position)
{
    AUTO_FREE char *text = position ? geo_position_encode(position) : NULL;
    const bool doubts_data = sync->doubts_data && clean_s == sync->clean_s;
    const struct geo_message request = { .flags = (sync->holds_deletes ? GEO_HOLDS_DELETES : 0) |
                                                  (doubts_data ? GEO_DOUBTS_DATA : 0) |
                                                  sync->omitted,
                                         .stat.uid = sync->held_loss,
                                         .stat.rdev = primary_epoch,
                                         .stat.size = (uint64_t)sync->settings.allows_deletes_s,
                                         .offset = sync->sequence + 1,
                                         .count = (uint64_t)clean_s,
                                         .data = (const uint8_t *)text,
                                         .bytes = text ? (uint32_t)strlen(text) : 0 };
    int ret = link_call(sync->link, GEO_COMMIT, &request, NULL);

    if (ret == 0) {
        sync->sequence++;
        sync->doubts_data = doubts_data;
        sync->primary_epoch = primary_epoch;
        release_spend(sync);
        sync->committed_s = env_wallclock().tv_sec;
    }
    return ret;
}

int sync_hold(struct sync *sync)
{
    log_error("gsyncd", 0, "the primary may have lost files, so the secondary keeps what it has");
    sync->holds_deletes = true;
    return commit_send(sync, sync->clean_s, sync->primary_epoch, NULL);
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
                           !sync->settings.was_promoted && !sync->sequence;
    /* Without a position, or with one from before another server's turn, an old loss looks new. */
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

/* Without a position, the journals must reach back to the last round without failures. */
static int gap_find(struct sync *sync, const struct feed *feed)
{
    AUTO(feed) span = NULL;
    char why[FEED_WHY_SIZE];

    if (sync->position && sync->lacks_records)
        sync->gap = may_be_rolled_back(sync, feed) ? GAP_ROLLBACK : GAP_BEFORE;
    if (sync->position || !sync->clean_s)
        return 0;
    const int ret = feed_open_span(sync->graph, (uint64_t)sync->clean_s * NS_PER_S, UINT64_MAX,
                                   &span);
    if (ret == 0 && feed_judge(span, why) == FEED_LOST)
        sync->gap = GAP_BEFORE;
    return ret;
}

static int comparison_begin(struct sync *sync, struct feed *feed)
{
    sync->lacks_records = feed_judge(feed, sync->why) == FEED_LOST;
    const int ret = gap_find(sync, feed);
    const bool is_emptied = has_emptied_set(sync, feed) || may_hide_loss(sync, feed);
    const bool is_new_loss = sync->gap && sync->position &&
                             sync->position_sequence == sync->sequence;

    if (ret < 0)
        return ret;
    feed_skip(feed);
    if (feed_judge(feed, sync->why) != FEED_COMPLETE)
        return -EHOSTDOWN;
    log_info("gsyncd", 0, "comparing all files");
    sync->phase = SYNC_COMPARING;
    sync->needs_comparison = sync->has_worked = sync->has_staged = true;
    sync->doubts_data |= sync->settings.restored_epoch > epoch_known(sync); /* ctimes went back */
    walk_push(sync, &gfid_root);
    sync->doubts_data |= wants_omitted(sync) || sync->gap == GAP_ROLLBACK;
    if (is_new_loss || bricks_have_changed(sync, feed) || has_journal_since_release(sync, feed))
        release_spend(sync);
    return hidden_writes_find(sync) ?: deletes_decide(sync, feed, is_emptied);
}

static int round_prepare(struct sync *sync, struct feed *feed)
{
    struct reading reading = { .sync = sync,
                               .feed = feed,
                               .doubts_moves = sync->is_catching_up || has_failed_names(sync) };
    int ret = sync->position ? feed_read(feed, record_note, &reading) : 0;

    if (ret < 0)
        return ret;
    sync->epoch = (uint64_t)feed->epoch;
    const bool compares = !sync->position || sync->needs_comparison || has_lost_cursor(feed) ||
                          release_is_pending(sync) || wants_omitted(sync);
    failures_retry(sync, compares);
    if (compares)
        return comparison_begin(sync, feed);
    if (may_read_stale(feed) && feed_judge(feed, sync->why) != FEED_COMPLETE)
        return -EHOSTDOWN;
    sync->phase = feed_has_more(feed) ? SYNC_BACKLOG : SYNC_CURRENT;
    return 0;
}

static int round_commit(struct sync *sync, const struct feed *feed, int64_t began_s)
{
    const bool is_complete = feed_judge(feed, sync->why) == FEED_COMPLETE && !feed_has_more(feed);
    const bool is_catching_up = sync->has_walked || (sync->is_catching_up && !is_complete);
    const bool is_synced = is_complete && !is_catching_up;
    const bool is_clean = is_synced && sync->failures.count == 0;
    const int64_t clean_s = is_clean ? began_s : sync->clean_s;
    json_auto_t *position = feed_position(feed);
    const bool saves = sync->has_worked || sync->released_s != sync->settings.allows_deletes_s ||
                       is_catching_up != sync->is_catching_up ||
                       !json_equal(position, sync->position) ||
                       began_s - sync->committed_s >= IDLE_COMMIT_S ||
                       (sync->must_commit && clean_s != sync->clean_s);
    const uint64_t primary_epoch = is_complete ? sync->epoch + 1 : sync->primary_epoch;
    sync->omitted = sync->settings.keeps | (sync->phase == SYNC_COMPARING ? 0 : sync->omitted);
    int ret = !position ? -ENOMEM
              : saves   ? commit_send(sync, clean_s, primary_epoch, is_clean ? position : NULL)
                        : link_call(sync->link, GEO_PING, &(struct geo_message){ 0 }, NULL);

    if (ret < 0)
        return ret;
    json_decref(sync->position);
    sync->position = TAKE(position);
    sync->position_sequence = sync->sequence;
    sync->is_catching_up = is_catching_up;
    sync->clean_s = clean_s;
    sync->synced_s = is_synced ? began_s : sync->synced_s;
    return saves;
}

/* After a failure the records come again, but the failures that a retry has cleared do not. */
static void round_abandon(struct sync *sync, const json_t *saved_failures)
{
    sync_failures_load(sync, saved_failures);
    sync->has_staged = true;
    sync->is_catching_up |= sync->has_walked;
}

int sync_round(struct sync *sync)
{
    const int64_t began_s = env_wallclock().tv_sec;
    json_auto_t *failures = sync_failures_save(sync);
    AUTO(feed) feed = NULL;

    sync->error = 0;
    sync->has_worked = sync->has_walked = false;
    sync->may_delete_unrecorded = sync->lacks_records = false;
    sync->gap = GAP_NONE;
    int ret = failures ? feed_open(sync->graph, sync->position, &feed) : -ENOMEM;
    ret = ret ?: round_prepare(sync, feed);
    const bool compares = sync->phase == SYNC_COMPARING;
    if (ret == 0 && !sync->removals.position)
        sync->removals.position = feed_position(feed);
    if (ret == 0)
        round_run(sync);
    ret = ret ?: sync->error ?: round_commit(sync, feed, began_s);
    round_clear(sync);
    if (ret < 0) {
        round_abandon(sync, failures);
        return ret;
    }
    if (compares) {
        sync->needs_comparison = false;
        sync->compared_ns = env_now_ns();
        sync->phase = SYNC_BACKLOG;
    }
    return ret;
}

/* A promoted volume returns the position that it was given as a secondary. */
static int hello_send(struct sync *sync, struct geo_message *reply)
{
    const struct sync_settings *settings = &sync->settings;
    AUTO_FREE char *text = NULL;
    const int ret = settings->was_promoted ? agent_position_load(sync->graph, &text) : 0;
    const struct geo_message request = {
        .flags = (settings->may_adopt ? GEO_MAY_ADOPT : 0) |
                 (settings->was_promoted ? GEO_MAY_FAIL_BACK : 0),
        .stat.gfid = sync->volume,
        .count = GEO_VERSION,
        .data = (const uint8_t *)text,
        .bytes = text ? (uint32_t)strlen(text) : 0,
    };

    return ret ?: link_call(sync->link, GEO_HELLO, &request, reply);
}

/* A position counts only for the secondary that has seen it, and has not gone back since. */
int sync_connect(struct sync *sync)
{
    GEO_MESSAGE reply = { 0 };
    const int ret = hello_send(sync, &reply);

    if (ret < 0)
        return ret;
    if (!gfid_equal(&reply.parent, &sync->lineage) || reply.offset < sync->sequence) {
        json_decref(TAKE(sync->position));
        sync->synced_s = 0;
    }
    sync->released_s = (int64_t)reply.stat.size;
    sync->held_loss = reply.stat.uid;
    if (reply.flags & GEO_MAY_BE_RESTORED)
        release_spend(sync);
    sync->lineage = reply.parent;
    sync->sequence = reply.offset;
    sync->clean_s = (int64_t)MIN(reply.count, (uint64_t)INT64_MAX);
    sync->holds_deletes = reply.flags & GEO_HOLDS_DELETES;
    sync->omitted = reply.flags & (GEO_KEEPS_ACLS | GEO_KEEPS_XATTRS);
    sync->doubts_data = reply.flags & GEO_DOUBTS_DATA;
    sync->primary_epoch = MIN(reply.stat.rdev, (uint64_t)INT64_MAX);
    sync->has_staged = true;
    return 0;
}

void sync_init(struct sync *sync, const json_t *saved)
{
    sync->failures = map_of(sizeof(struct failure));
    sync->names = map_of(sizeof(unsigned));
    sync->work = map_of(sizeof(struct work));
    sync->busy = sync->walk = sync->doomed = map_of(0);
    pthread_mutex_init(&sync->busy_mutex, NULL);
    fcond_init(&sync->idle);
    fmutex_init(&sync->removals.reading);
    budget_init(&sync->jobs, JOBS_MAX);
    budget_init(&sync->bytes, BYTES_MAX);
    sync_load(sync, saved);
}

void sync_fini(struct sync *sync)
{
    json_decref(TAKE(sync->position));
    map_clear(&sync->failures, NULL);
    map_clear(&sync->busy, NULL);
    removals_clear(&sync->removals);
    fmutex_fini(&sync->removals.reading);
    pthread_mutex_destroy(&sync->busy_mutex);
}
