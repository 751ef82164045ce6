/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A secondary's first comparison copies everything, so it leaves bookmarks: the directories that
 * were still to be compared when the secondary last synced. A round that resumes from one ends with
 * the position of the round that began, as if that one had only paused. */
#include "core/env.h"
#include "core/log.h"
#include "georep/primary/sync.h"
#include "graph/gate.h"
#include "rpc/json_fields.h"

/* As the mark's held_loss: its sequence is only that of a bookmark. */
#define ONLY_BOOKMARKED UINT32_MAX

enum {
    STEP_MAX = 1 << 30,
};

static void bookmark_save(struct job *job);

/* The session's lock makes this server its owner. A step is a directory. */
static const struct job_type crawl_job = { "geo-crawl", "names", .save = bookmark_save,
                                           .save_steps = 64, .save_ms = 60000 };

/* What was copied under other settings or from other bricks has to be compared again. */
static json_t *conditions_of(const struct sync *sync)
{
    const struct sync_settings *settings = &sync->settings;
    char lineage[UUID_TEXT_SIZE];

    return json_pack("[s, I, I, i, b, b]", gfid_format(&sync->lineage, lineage),
                     (json_int_t)sync->epoch, (json_int_t)settings->created_s, (int)settings->keeps,
                     settings->ignores_deletes, settings->may_adopt);
}

/* "next" is the sequence of a COMMIT whose reply may have been lost. */
void first_crawl_connect(struct sync *sync)
{
    const bool is_bookmarked = sync->held_loss == ONLY_BOOKMARKED && !sync->primary_epoch &&
                               !sync->clean_s && !sync->holds_deletes;

    sync->has_committed = sync->sequence && !is_bookmarked;
    if (is_bookmarked) {
        sync->held_loss = 0;
        json_decref(TAKE(sync->position)); /* the secondary has gone back since that was taken */
    }
    if (!is_bookmarked || (sync->sequence != (uint64_t)field_number(sync->bookmark, "sequence") &&
                           sync->sequence != (uint64_t)field_number(sync->bookmark, "next")))
        json_decref(TAKE(sync->bookmark));
}

static bool bookmark_resume(struct sync *sync)
{
    json_auto_t *conditions = conditions_of(sync);
    json_t *position = json_object_get(sync->bookmark, "position");
    gfid_t dir;

    if (!json_equal(conditions, json_object_get(sync->bookmark, "conditions")) ||
        !json_is_object(position) || field_count(sync->bookmark, "pending") == 0)
        return false;
    for_each_in(text, sync->bookmark, "pending") {
        if (gfid_parse(json_string_value(text) ?: "", &dir) < 0 || gfid_is_null(&dir))
            return false;
        walk_push(sync, &dir);
    }
    sync->first.position = json_incref(position);
    sync->first.directories = (uint64_t)field_number(sync->bookmark, "directories");
    sync->first.names = (uint64_t)field_number(sync->bookmark, "names");
    sync->has_walked = true;
    log_info("gsyncd", 0, "resuming the first crawl after %llu names",
             (unsigned long long)sync->first.names);
    return true;
}

static uint64_t inodes_in_use(struct graph *graph)
{
    AUTO(inode) root = inode_get(graph->inodes, &gfid_root);
    struct statfs_reply out = { 0 };

    if (root) /* without it there is no estimate */
        (void)tree_call(graph, FOP_STATFS, &(struct statfs_args){ .inode = root }, &out);
    const uint64_t count = out.statfs.files - MIN(out.statfs.ffree, out.statfs.files);
    statfs_reply_fini(&out);
    return count;
}

void first_crawl_begin(struct sync *sync, const struct feed *feed)
{
    const bool is_first = !sync->has_committed && !sync->position && !sync->settings.was_promoted;
    struct first_crawl *first = &sync->first;

    assert(!first->position);
    *first = (struct first_crawl){ 0 };
    if (!is_first || !bookmark_resume(sync)) {
        json_decref(TAKE(sync->bookmark));
        first->position = is_first ? feed_position(feed) : NULL;
        walk_push(sync, &gfid_root);
    }
    first->inodes = inodes_in_use(sync->graph);
    pacer_restart(&sync->pacer);
    job_begin(&sync->crawl, &crawl_job, &(struct job_target){ .subject = sync->name });
    job_progress(&sync->crawl, first->names, first->inodes);
}

/* Other rounds walk too, through directories that the secondary lacks. */
void crawl_count_name(struct sync *sync)
{
    if (job_is_active(&sync->crawl))
        job_progress(&sync->crawl, ++sync->first.names, sync->first.inodes);
}

void crawl_count_directory(struct sync *sync)
{
    sync->first.directories++;
    job_count_step(&sync->crawl);
}

static bool pause_must_end(void *arg)
{
    const struct sync *sync = arg;

    return sync->error || sync->link->is_broken || gate_is_shut(sync->live);
}

/* It is urgent, because the secondary falls behind meanwhile. A snapshot shares its disks with the
 * live bricks, so their load counts. */
void crawl_pace(struct sync *sync, uint64_t bytes)
{
    if (!job_is_active(&sync->crawl))
        return;
    graph_enter(sync->live);
    pacer_pause(&sync->pacer, &(struct pace){ .sets = { sync->live->top },
                                              .bytes = bytes,
                                              .is_urgent = true,
                                              .must_end = pause_must_end,
                                              .arg = sync,
                                              .job = &sync->crawl });
    graph_leave(sync->live);
}

/* A bookmark has no place for doomed names. */
bool bookmark_is_due(const struct sync *sync)
{
    return sync->first.position && !sync->has_committed && !sync->error &&
           sync->doomed.count == 0 && sync->walk.count > 0 && job_save_is_due(&sync->crawl);
}

/* Random, so that no other worker's bookmark has the same after a rollback of the secondary. */
static uint64_t sequence_after(uint64_t sequence)
{
    uint32_t step;

    env_random(&step, sizeof(step));
    return sequence + 1 + step % STEP_MAX;
}

/* Has the secondary sync. Its mark says no more than before about what has arrived. */
static int bookmark_commit(struct sync *sync)
{
    const uint64_t next = (uint64_t)field_number(sync->bookmark, "next");
    const struct geo_message request = {
        .flags = (sync->doubts_data ? GEO_DOUBTS_DATA : 0) | sync->omitted,
        .stat.uid = ONLY_BOOKMARKED,
        .stat.size = (uint64_t)sync->released_s,
        .offset = next > sync->sequence ? next : sequence_after(sync->sequence),
    };

    assert(!sync->has_committed);
    const int ret = link_call(sync->link, GEO_COMMIT, &request, NULL);
    if (ret == 0)
        sync->sequence = request.offset;
    return ret;
}

/* The keys of the map begin with a directory's gfid. */
static int pending_add(json_t *pending, const struct map *map)
{
    char text[UUID_TEXT_SIZE];
    const gfid_t *previous = &gfid_null;
    const void *value;

    map_each(map, value) {
        const gfid_t *dir = map_key(map, value);
        if (!gfid_equal(dir, previous) &&
            json_array_append_new(pending, json_string(gfid_format(dir, text))) < 0)
            return -ENOMEM;
        previous = dir;
    }
    return 0;
}

/* NULL: no memory. */
static json_t *bookmark_of(const struct sync *sync)
{
    json_auto_t *pending = json_array();

    if (pending_add(pending, &sync->deferred) < 0 || pending_add(pending, &sync->walk) < 0)
        return NULL;
    return json_pack("{s:o, s:I, s:I, s:O, s:O, s:I, s:I}", "conditions", conditions_of(sync),
                     "sequence", (json_int_t)sync->sequence, "next",
                     (json_int_t)sequence_after(sync->sequence), "position", sync->first.position,
                     "pending", pending, "directories", (json_int_t)sync->first.directories,
                     "names", (json_int_t)sync->first.names);
}

/* No walker may be running. */
static void bookmark_save(struct job *job)
{
    struct sync *sync = container_of(job, struct sync, crawl);

    inodes_run(sync);
    if (!bookmark_is_due(sync) || sync->work.count > 0)
        return;
    sync->error = bookmark_commit(sync);
    if (sync->error)
        return;
    json_decref(sync->bookmark);
    sync->bookmark = bookmark_of(sync);
    sync->bookmarked_ns = env_now_ns();
    if (sync->store)
        sync->store(sync);
}

json_t *first_crawl_show(const struct sync *sync)
{
    if (!sync->first.position)
        return NULL;
    return json_pack("{s:I, s:I}", "names", (json_int_t)sync->first.names, "left-s",
                     (json_int_t)job_seconds_left(&sync->crawl));
}
