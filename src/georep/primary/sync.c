/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/primary/sync.h"

#include "core/age.h"
#include "core/env.h"
#include "core/log.h"
#include "georep/files.h"
#include "georep/secondary/agent.h"
#include "rpc/command.h"

enum {
    JOBS_MAX = 256,
    BYTES_MAX = 12 << 20,
    BACKLOG_REMOVALS_MAX = 1000000, /* that are kept for the next round */
    IDLE_COMMIT_S = 60,
    OVERWRITE_PASSES = 4,
};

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
    map_clear(&sync->copied, NULL);
    map_clear(&sync->vanished, NULL);
    json_decref(TAKE(sync->first.position));
    job_end(&sync->crawl);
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

void inodes_run(struct sync *sync)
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

/* Any step can make work for another. */
static void work_finish(struct sync *sync)
{
    for (unsigned pass = 0; !sync->error && (sync->has_staged || sync->work.count > 0); pass++) {
        if (sync->has_staged)
            sync->error = staging_clear(sync) ?: sync->error;
        inodes_run(sync);
        if (pass == TREE_DEPTH_MAX)
            sync->error = -ELOOP;
    }
}

/* Names first, because they change the times of directories. Removals last. */
static void round_run(struct sync *sync, const struct feed *feed)
{
    pins_watch_begin(sync);
    blocks_resolve(sync);
    sync->defers_removals = true;
    names_run(sync);
    walk_run(sync);
    inodes_run(sync);
    sync->defers_removals = false;
    work_finish(sync);
    sync->has_postponed = !deferred_run(sync, feed);
    work_finish(sync);
    pins_watch_end(sync);
    if (sync->has_postponed && !sync->error)
        sync->phase = SYNC_BACKLOG;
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

static int agent_call(struct sync *sync, enum geo_op op, const struct geo_message *request)
{
    GEO_MESSAGE reply = { 0 };
    const int ret = link_call(sync->link, op, request, &reply);

    if (ret == 0)
        sync->is_secondary_open = reply.flags & GEO_IS_OPEN;
    return ret;
}

int sync_ping(struct sync *sync)
{
    return agent_call(sync, GEO_PING, &(struct geo_message){ 0 });
}

/* position: the secondary has every change up to it, which a failback needs to know; or NULL. */
static int commit_send(struct sync *sync, int64_t clean_s, uint64_t primary_epoch,
                       const json_t *position)
{
    AUTO_FREE char *text = position ? geo_position_encode(position, "brick") : NULL;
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
    int ret = agent_call(sync, GEO_COMMIT, &request);

    if (ret == 0) {
        sync->sequence++;
        sync->has_committed = true;
        json_decref(TAKE(sync->bookmark));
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

static int round_prepare(struct sync *sync, struct feed *feed)
{
    const struct frozen *frozen = &sync->frozen;

    if (frozen->before)
        feed_limit(feed, frozen->before);
    int ret = sync->position ? records_read(sync, feed) : 0;
    if (ret < 0)
        return ret;
    sync->epoch = (uint64_t)feed->epoch;
    sync->may_be_ahead = feed->has_restarted_set;
    const bool compares = comparison_is_due(sync, feed);
    failures_retry(sync, compares);
    if (compares)
        return comparison_begin(sync, feed);
    if (may_read_stale(feed) && feed_judge(feed, sync->why) != FEED_COMPLETE)
        return -EHOSTDOWN;
    sync->phase = feed_has_more(feed) ? SYNC_BACKLOG : SYNC_CURRENT;
    if (frozen->before && sync->phase == SYNC_CURRENT && !frozen->has_sent_overlap)
        return records_read_all(sync, frozen->before, frozen->after);
    return 0;
}

static int round_commit(struct sync *sync, const struct feed *feed, int64_t began_s)
{
    const bool is_complete = feed_judge(feed, sync->why) == FEED_COMPLETE && !feed_has_more(feed);
    const bool is_catching_up = sync->has_walked || (sync->is_catching_up && !is_complete);
    const bool is_synced = is_complete && !is_catching_up && !sync->has_postponed;
    const bool is_clean = is_synced && sync->failures.count == 0;
    const int64_t clean_s = is_clean ? began_s : sync->clean_s;
    json_auto_t *position = json_incref(sync->first.position) ?: feed_position(feed);
    const bool saves = sync->has_worked || sync->released_s != sync->settings.allows_deletes_s ||
                       is_catching_up != sync->is_catching_up ||
                       !json_equal(position, sync->position) ||
                       age_distance(sync->committed_s, began_s) >= IDLE_COMMIT_S ||
                       (sync->must_commit && clean_s != sync->clean_s);
    const uint64_t primary_epoch = is_complete ? sync->epoch + 1 : sync->primary_epoch;
    sync->omitted = sync->settings.keeps | (sync->phase == SYNC_COMPARING ? 0 : sync->omitted);
    int ret = !position ? -ENOMEM
              : saves   ? commit_send(sync, clean_s, primary_epoch, is_clean ? position : NULL)
                        : sync_ping(sync);

    if (ret < 0)
        return ret;
    json_decref(sync->position);
    sync->position = TAKE(position);
    sync->position_sequence = sync->sequence;
    sync->is_catching_up = is_catching_up;
    sync->clean_s = clean_s;
    sync->synced_s = is_synced ? began_s : sync->synced_s;
    sync->frozen.has_sent_overlap |= sync->phase == SYNC_CURRENT;
    sync->frozen.is_sent = is_synced && sync->frozen.has_sent_overlap;
    if (sync->has_postponed)
        return 0;
    map_clear(&sync->deferred, NULL);
    return saves;
}

/* If its snapshot has gone, the records are a far shorter list of work than the failures. */
static int snapshot_check(struct sync *sync)
{
    if (!sync->frozen.before || sync->failures.count == 0 ||
        tree_stat(sync->graph, &gfid_root, &(struct iatt){ 0 }) == 0)
        return 0;
    snprintf(sync->why, sizeof(sync->why), "The snapshot that was being sent cannot be read");
    return -EHOSTDOWN;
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
    const int64_t began_s = sync->frozen.before ? sync->frozen.time_s : env_wallclock().tv_sec;
    json_auto_t *failures = sync_failures_save(sync);
    AUTO(feed) feed = NULL;

    sync->error = 0;
    sync->has_worked = sync->has_walked = sync->lacks_space = false;
    sync->may_delete_unrecorded = sync->lacks_records = sync->may_be_ahead = false;
    sync->gap = GAP_NONE;
    int ret = failures ? feed_open(sync->live, sync->position, &feed) : -ENOMEM;
    ret = ret ?: round_prepare(sync, feed);
    const bool compares = sync->phase == SYNC_COMPARING;
    if (ret == 0 && !sync->removals.position)
        sync->removals.position = feed_position(feed);
    if (ret == 0)
        round_run(sync, feed);
    ret = ret ?: sync->error ?: snapshot_check(sync) ?: round_commit(sync, feed, began_s);
    round_clear(sync);
    if (ret >= 0)
        sync_failures_name(sync);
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

/* Removals are not deferred, so that they make room. */
int sync_overwrite(struct sync *sync)
{
    assert(!sync->holds_deletes);
    assert(!sync->settings.ignores_deletes);
    sync->epoch = geo_volume_epoch(sync->live);
    sync->overwrites = true;
    pins_watch_begin(sync);
    for (unsigned pass = 0; !sync->error && pass < OVERWRITE_PASSES; pass++) {
        env_sleep(pass * NS_PER_S);
        failures_retry(sync, true);
        names_run(sync);
        walk_run(sync);
        sync->has_staged = true;
        work_finish(sync);
        if (sync->failures.count == 0)
            break;
    }
    pins_watch_end(sync);
    sync->overwrites = false;
    round_clear(sync);
    sync_failures_name(sync);
    return sync->error;
}

int sync_rebase(struct sync *sync, json_t *position, int64_t time_s)
{
    sync->omitted = sync->settings.keeps;
    const int ret = commit_send(sync, time_s, (uint64_t)command_number(position, "epoch", 0) + 1,
                                NULL);
    if (ret < 0)
        return ret;
    json_decref(sync->position);
    sync->position = json_incref(position);
    sync->position_sequence = sync->sequence;
    sync->clean_s = sync->synced_s = time_s;
    sync->is_catching_up = sync->has_walked;
    return 0;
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

/* Without them a rollback of the bricks would go unnoticed. */
static bool has_start_times(const json_t *position)
{
    json_t *rows = json_object_get(position, "bricks");

    for (void *at = json_object_iter(rows); at; at = json_object_iter_next(rows, at)) {
        const json_t *row = json_object_iter_value(at);
        if (json_object_get(row, "cursor") && !json_object_get(row, "started"))
            return false;
    }
    return rows;
}

/* Resumes where another server's last round without failures ended. A round from before `create`
 * does not count, because `delete reset-sync-time` asks for a comparison. */
static void position_adopt(struct sync *sync, const struct geo_message *hello)
{
    json_auto_t *position = geo_position_decode(hello->data, hello->bytes);
    const bool is_own_latest = sync->position && sync->position_sequence == sync->sequence;

    if (is_own_latest || !has_start_times(position) || sync->holds_deletes || sync->doubts_data ||
        sync->clean_s <= MAX(sync->synced_s, sync->settings.created_s))
        return;
    json_decref(sync->position);
    sync->position = TAKE(position);
    sync->synced_s = sync->clean_s;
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
    sync->is_secondary_open = reply.flags & GEO_IS_OPEN;
    sync->was_secondary_promoted = reply.flags & GEO_WAS_PROMOTED;
    sync->omitted = reply.flags & (GEO_KEEPS_ACLS | GEO_KEEPS_XATTRS);
    sync->doubts_data = reply.flags & GEO_DOUBTS_DATA;
    sync->primary_epoch = MIN(reply.stat.rdev, (uint64_t)INT64_MAX);
    sync->has_staged = true;
    first_crawl_connect(sync);
    position_adopt(sync, &reply);
    return 0;
}

void sync_init(struct sync *sync, const json_t *saved)
{
    sync->live = sync->graph;
    sync->failures = map_of(sizeof(struct failure));
    sync->names = map_of(sizeof(unsigned));
    sync->work = map_of(sizeof(struct work));
    sync->busy = sync->walk = sync->doomed = sync->copied = sync->vanished = map_of(0);
    sync->deferred = map_of(sizeof(gfid_t));
    pthread_mutex_init(&sync->busy_mutex, NULL);
    fcond_init(&sync->idle);
    fmutex_init(&sync->removals.reading);
    budget_init(&sync->jobs, JOBS_MAX);
    budget_init(&sync->bytes, BYTES_MAX);
    pacer_init(&sync->pacer);
    sync_load(sync, saved);
}

void sync_fini(struct sync *sync)
{
    json_decref(TAKE(sync->position));
    json_decref(TAKE(sync->bookmark));
    json_decref(TAKE(sync->snapshot));
    round_clear(sync);
    map_clear(&sync->failures, NULL);
    map_clear(&sync->busy, NULL);
    map_clear(&sync->deferred, NULL);
    removals_clear(&sync->removals);
    fmutex_fini(&sync->removals.reading);
    pacer_fini(&sync->pacer);
    pthread_mutex_destroy(&sync->busy_mutex);
}
