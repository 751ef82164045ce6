/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/du/du.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/trash.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/command/progress.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/records/served.h"
#include "mgmt/config/records/trash.h"
#include "mgmt/features/du/merge.h"
#include "mgmt/features/space/figures.h"
#include "mgmt/pool/pool.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    ROWS_DEFAULT = 20,
    ROWS_MAX = 1000,
    YEAR_S = 365 * 24 * 3600,
    PAUSE_MS_MAX = 100,
    STALL_LIMIT_S = 60,
    PAGES_SHARE = 16, /* one page of all sets together takes this fraction of the memory */
};

struct source {
    struct du_run *run;
    const struct volume *volume;
    unsigned set, brick; /* the sets of all volumes are numbered together */
    json_t *request, *reply;
    long long entries, read_bytes;
    uint64_t moved_ns; /* when it last made progress, or was not needed */
};

struct du_run {
    struct glusterd *glusterd;
    const struct volume *volume; /* NULL: only snapshots are read */
    json_int_t id;
    unsigned sets;
    struct source *sources;
    struct du_merge *merge;
    struct du_diff *diff; /* NULL for `volume du` */
    json_t *warnings;
    json_t *uid;                      /* NULL: all owners */
    const struct du_listing *listing; /* NULL for `volume du` */
};

#define for_each_source(source, run)                                                               \
    for (struct source *source = (run)->sources; source < (run)->sources + (run)->sets; source++)

/* --- requests to the bricks ------------------------------------------------------------------- */

static void source_ask(void *arg)
{
    struct source *source = arg;
    const struct du_run *run = source->run;

    source->reply = server_ask_brick(run->glusterd, source->volume, source->brick, source->request,
                                     env_now_ns() + ASK_LIMIT_S * NS_PER_S);
}

/* `fields` may be NULL. */
static void sources_ask(struct du_run *run, const char *verb, json_t *fields)
{
    struct fgroup group;

    fgroup_init(&group, 0);
    for_each_source(source, run)
    {
        json_decref(TAKE(source->reply));
        source->request = json_pack("{s:s, s:s, s:s, s:I, s:b}", "command", "ask", "what",
                                    DU_REQUEST, "verb", verb, "id", run->id, "take",
                                    du_merge_has_room(run->merge, source->set));
        if (fields)
            json_object_update(source->request, fields);
        if (command_truth(fields, "data") && bitrot_is_on(source->volume))
            field_put(source->request, "sums",
                      json_integer((uint32_t)bitrot_generation(source->volume)));
        if (fgroup_start(&group, "du", source_ask, source) < 0)
            source_ask(source);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for_each_source(source, run) json_decref(TAKE(source->request));
}

static json_t *source_failure(const struct source *source, int error)
{
    const struct brick *brick = &source->volume->bricks[source->brick];
    const char *text = error == EBUSY       ? "is already running too many of these commands"
                       : error == ETIMEDOUT ? "makes no progress. See 'gluster health'"
                       : error == ENOTCONN || error == ESRCH || error == EAGAIN
                           ? "has stopped or does not respond. Run the command again"
                           : NULL;

    return command_error(-1, error, "Brick %s:%s %s%s", brick->host, brick->path,
                         text ?: "cannot read the directory: ", text ? "" : strerror(error));
}

/* 0 or an errno. */
static int source_error(struct source *source)
{
    const long long entries = field_number(source->reply, "entries");

    if (command_number(source->reply, "ret", -1) < 0)
        return (uint8_t)field_number(source->reply, "errno") ?: ENOTCONN;
    if (entries != source->entries || !du_merge_awaits(source->run->merge, source->set) ||
        field_count(source->reply, "events") > 0)
        source->moved_ns = env_now_ns();
    if (field_number(source->reply, "read-bytes") != source->read_bytes)
        source->moved_ns = env_now_ns();
    source->entries = entries;
    source->read_bytes = field_number(source->reply, "read-bytes");
    return env_now_ns() > source->moved_ns + STALL_LIMIT_S * NS_PER_S ? ETIMEDOUT : 0;
}

/* NULL: all are well. */
static struct source *source_failed(struct du_run *run, int *ret_error)
{
    for_each_source(source, run) if ((*ret_error = source_error(source))) return source;
    return NULL;
}

static long long sources_sum(const struct du_run *run, const char *key)
{
    uint64_t sum = 0;

    for_each_source(source, run)
        sum = MIN(sum + (uint64_t)MAX(field_number(source->reply, key), 0), (uint64_t)INT64_MAX);
    return (long long)sum;
}

/* --- the result ------------------------------------------------------------------------------- */

/* A set that was added lately may lack the directory. 0: some set has it. */
static int top_error(const struct du_run *run)
{
    int error = ENOENT;

    for_each_source(source, run)
    {
        if (!field_number(source->reply, "top-errno"))
            return 0;
        if (field_number(source->reply, "top-errno") == ENOTDIR)
            error = ENOTDIR;
    }
    return error;
}

static bool is_rebalancing(struct glusterd *glusterd, const struct volume *volume)
{
    struct volume_task task;

    return task_get(volume, &task) && task.kind != REBALANCE_LAYOUT &&
           task_status(glusterd, volume) == REBALANCE_RUNNING;
}

/* Whether a task that moves files has begun since. */
static bool has_new_task(const struct du_run *run)
{
    AUTO(config) config = pool_get(run->glusterd->pool);
    const struct volume *now = config_volume(config, run->volume->name);
    struct volume_task before = { 0 }, after = { 0 };

    task_get(run->volume, &before);
    return !now || now->brick_count != run->volume->brick_count ||
           (task_get(now, &after) && !gfid_equal(&before.id, &after.id));
}

/* A snapshot's bricks flag whatever was being written when it was taken. */
static bool has_interrupted_changes(const struct du_run *run)
{
    bool has_any = false;

    for_each_source(source, run) has_any |= !volume_is_snapshot(source->volume) &&
                                            field_number(source->reply, "doubtful") > 0;
    return has_any;
}

static void warnings_add(const struct du_run *run, bool was_rebalancing)
{
    const long long skipped = sources_sum(run, "skipped");
    const long long repeated = sources_sum(run, "repeated-bytes");

    if (was_rebalancing || (run->volume && has_new_task(run)) || sources_sum(run, "migrating") > 0)
        json_array_append_new(run->warnings,
                              json_string("Files are moving between bricks, so some may be missing "
                                          "or counted twice."));
    if (has_interrupted_changes(run))
        json_array_append_new(
            run->warnings,
            json_string(
                "Some entries await heal after a crash, so their figures may be out of date."));
    if (skipped > 0)
        json_array_append_new(
            run->warnings,
            json_sprintf("Left out, because they are unreadable, too deep or on another file "
                         "system: %s.",
                         human_count(skipped, "entry", "entries").text));
    if (repeated > 0)
        json_array_append_new(run->warnings,
                              json_sprintf("Too many files have hard links, so a size may be too "
                                           "high by up to %lld bytes (%s).",
                                           repeated, human_bytes(repeated).text));
}

static json_t *result_of(const struct du_run *run, bool was_rebalancing)
{
    const int error = top_error(run);

    warnings_add(run, was_rebalancing);
    if (run->diff)
        return json_pack("{s:i, s:O}", "ret", 0, "warnings", run->warnings);
    const char *doubt = json_string_value(json_array_get(run->warnings, 0));
    if (error == ENOENT)
        return command_error(-1, error, "The volume has no such directory%s%s", doubt ? ". " : "",
                             doubt ?: "");
    if (error)
        return command_error(-1, error,
                             "The path is not a directory. Symbolic links are not followed");
    json_t *result = du_merge_result(run->merge);
    field_put(result, "ret", json_integer(0));
    field_put(result, "warnings", json_incref(run->warnings));
    return result;
}

/* --- the command ------------------------------------------------------------------------------ */

/* Returns whether a brick was about to wait for its page to be taken. */
static bool pages_add(struct du_run *run)
{
    bool was_full = false;

    for_each_source(source, run) if (du_merge_has_room(run->merge, source->set))
    {
        du_merge_add(run->merge, source->set, json_object_get(source->reply, "events"));
        json_object_del(source->reply, "events");
        was_full |= command_truth(source->reply, "full");
    }
    return was_full;
}

static json_t *walks_follow(struct du_run *run, bool was_rebalancing)
{
    unsigned pause_ms = 1;
    int ret;

    for (;;) {
        const struct source *failed = source_failed(run, &ret);
        if (failed)
            return source_failure(failed, ret);
        pause_ms = pages_add(run) ? pause_ms / 2 : MIN(2 * pause_ms + 1, (unsigned)PAUSE_MS_MAX);
        ret = du_merge_run(run->merge);
        if (ret == 0 ||
            (run->listing && run->listing->seeks_only_top && du_diff_has_path(run->diff)))
            return result_of(run, was_rebalancing);
        if (ret > 0)
            ret = progress_note("Read %lld entries", sources_sum(run, "entries"));
        if (ret < 0)
            return command_error(-1, -ret, "%s",
                                 ret == -E2BIG ? "Too many names differ. Give a longer path"
                                               : strerror(-ret));
        env_sleep(pause_ms * NS_PER_MS);
        sources_ask(run, "poll", NULL);
    }
}

static json_t *walks_run(struct du_run *run, const char *path, json_int_t memory)
{
    const json_int_t page = MAX(MIN(memory / PAGES_SHARE / run->sets, DU_PAGE_MAX), 1);
    const bool was_rebalancing = run->volume && is_rebalancing(run->glusterd, run->volume);
    json_auto_t *fields = json_pack("{s:s, s:I, s:I, s:I, s:b}", "path", path, "before",
                                    (json_int_t)env_wallclock().tv_sec - YEAR_S, "memory", memory,
                                    "page", page, "list", run->diff != NULL);

    if (run->listing && run->listing->newer)
        json_object_update_new(fields,
                               json_pack("{s:b, s:b, s:b, s:O*}", "data", true, "exact",
                                         run->listing->is_exact, "blocks",
                                         run->listing->is_of_blocks, "files", run->listing->files));
    if (run->uid) {
        field_put(fields, "uid", json_incref(run->uid));
        du_merge_count_only_files(run->merge);
    }
    env_random(&run->id, sizeof(run->id));
    for_each_source(source, run) source->moved_ns = env_now_ns();
    sources_ask(run, "start", fields);
    json_t *result = walks_follow(run, was_rebalancing);
    sources_ask(run, "stop", NULL);
    for_each_source(source, run) json_decref(source->reply);
    return result;
}

static unsigned sets_of(const struct volume *volume)
{
    return volume ? volume->brick_count / volume_set_size(volume) : 0;
}

/* Returns the reply of du_sources_choose. */
static json_t *sources_add(struct du_run *run, const struct volume *volume)
{
    AUTO_FREE unsigned *bricks = calloc(sets_of(volume), sizeof(*bricks));
    json_t *chosen = bricks ? du_sources_choose(run->glusterd, volume, bricks, run->warnings)
                            : NULL;

    for (unsigned i = 0; bricks && i < sets_of(volume); i++, run->sets++)
        run->sources[run->sets] = (struct source){ run, volume, run->sets, .brick = bricks[i] };
    return chosen;
}

json_t *du_path_refusal(const char *text, char path[PATH_MAX])
{
    const int ret = path ? du_path_parse(text, path) : -ENOMEM;

    return ret < 0
               ? command_error(-1, -ret, "%s",
                               ret == -EINVAL ? "Give a path from the volume's root, without '..'"
                                              : strerror(-ret))
               : NULL;
}

/* The data of two files can be compared only by the same fragment. If no position suits all sets,
 * a set of the older volume follows that of the newer. */
static void fragments_align(struct du_run *run, const uint32_t fits[2], unsigned *ret_fragments)
{
    const unsigned older_sets = sets_of(run->listing->older);

    for_each_source(source, run)
    {
        const unsigned size = volume_set_size(source->volume), peer = source->set + older_sets;
        const uint32_t own = source->set < older_sets && peer < run->sets
                                 ? fits[0] & 1U << run->sources[peer].brick % size % 32
                                 : 0;
        const uint32_t fit = (fits[0] & fits[1]) ?: own;
        if (fit != 0)
            source->brick = source->brick / size * size + (unsigned)__builtin_ctz(fit);
        ret_fragments[source->set] = source->brick % size;
    }
    du_diff_set_fragments(run->diff, ret_fragments);
}

json_t *du_listing_run(const struct du_listing *listing, struct du_diff **ret_diff)
{
    const struct volume *older = listing->older, *newer = listing->newer;
    const char *text = listing->path;
    const unsigned sets = sets_of(older) + sets_of(newer);
    AUTO_FREE char *path = malloc(PATH_MAX);
    json_t *refusal = du_path_refusal(text, path);

    if (refusal || !path)
        return refusal;
    AUTO_FREE struct source *sources = calloc(sets, sizeof(*sources));
    AUTO(du_merge) merge = du_merge_new(sets, "", 1);
    json_auto_t *warnings = json_array();
    AUTO_FREE unsigned *fragments = calloc(sets, sizeof(*fragments));
    uint32_t fits[2] = { 0 };
    if (!sources || !merge || !warnings || !fragments ||
        !(*ret_diff = du_diff_new(path, sets_of(older))))
        return NULL;
    struct du_run run = { listing->glusterd,  newer && !volume_is_snapshot(newer) ? newer : NULL,
                          .sources = sources, merge,
                          *ret_diff,          warnings };
    run.listing = listing;
    du_merge_compare(merge, run.diff);
    for (unsigned i = 0; i < (newer ? 2 : 1); i++) {
        json_auto_t *chosen = sources_add(&run, i ? newer : older);
        if (command_number(chosen, "ret", -1) < 0)
            return TAKE(chosen);
        fits[i] = (uint32_t)field_number(chosen, "fit");
    }
    if (older->disperse)
        fragments_align(&run, fits, fragments);
    return walks_run(&run, text, DU_MEMORY_MAX);
}

bool du_path_is_missing(struct glusterd *glusterd, const struct volume *volume, const char *text)
{
    AUTO(du_diff) diff = NULL;
    json_auto_t *reply = du_listing_run(&(struct du_listing){ glusterd, volume, .path = text,
                                                              .seeks_only_top = true },
                                        &diff);

    return command_number(reply, "ret", -1) == 0 && field_count(reply, "warnings") == 0 &&
           !du_diff_has_path(diff);
}

static json_t *request_run(struct glusterd *glusterd, const struct volume *volume,
                           const json_t *request)
{
    const char *text = command_text(request, "path", "/");
    const int64_t rows = command_number(request, "count", ROWS_DEFAULT);
    const int64_t memory = command_number(request, "memory", DU_MEMORY_MAX);
    AUTO_FREE char *path = malloc(PATH_MAX);
    json_t *refusal = du_path_refusal(text, path);

    if (refusal || !path)
        return refusal;
    if (rows < 1 || rows > ROWS_MAX)
        return command_error(-1, EINVAL, "list-cnt must be from 1 to %d", ROWS_MAX);
    if (memory < DU_MEMORY_MIN || memory > DU_MEMORY_MAX)
        return command_error(-1, EINVAL, "memory must be from %d to %d", DU_MEMORY_MIN,
                             DU_MEMORY_MAX);
    AUTO_FREE struct source *sources = calloc(sets_of(volume), sizeof(*sources));
    AUTO(du_merge) merge = du_merge_new(sets_of(volume), path, (unsigned)rows);
    json_auto_t *warnings = json_array();
    if (!sources || !merge || !warnings)
        return NULL;
    struct du_run run = { glusterd, volume, .sources = sources, merge, NULL, warnings };
    run.uid = json_object_get(request, "uid");
    json_auto_t *chosen = sources_add(&run, volume);
    if (command_number(chosen, "ret", -1) < 0)
        return TAKE(chosen);
    return walks_run(&run, text, memory);
}

/* The trash is walked, because its daemon's figure is not of this moment. */
static json_t *space_of(struct glusterd *glusterd, const struct config *config,
                        const struct volume *volume)
{
    json_auto_t *request = json_pack("{s:s+, s:i}", "path", "/",
                                     volume_option(volume, "features.trash-dir")
                                         ?: TRASH_DIR_DEFAULT,
                                     "count", 1);
    json_auto_t *trash = trash_is_on(volume) ? request_run(glusterd, volume, request) : NULL;

    return space_of_volume(glusterd, config, volume, field_number(trash, "bytes"));
}

json_t *volume_du(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const char *name = field_text(request, "volume");
    const struct volume *volume = config_volume(config, name);

    if (!volume)
        return command_error(-1, ERROR_NO_VOLUME, "Volume %s does not exist", name);
    if (volume->status != VOLUME_STARTED)
        return command_error(-1, ERROR_NOT_STARTED, "Volume %s is not started", name);
    json_t *result = request_run(glusterd, volume, request);
    if (field_is(result, "path", "/") && !field_is_known(request, "uid"))
        field_put(result, "space", space_of(glusterd, config, volume));
    return result;
}
