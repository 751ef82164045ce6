/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* list, restore and purge. Each runs on a fiber of its own while glusterd polls for the result, so
 * that a long one holds up no change of the graph. */
#include "core/env.h"
#include "fop/quarantine.h"
#include "xlators/features/trash/keeper/keeper.h"
#include "xlators/features/trash/locks.h"

enum {
    JOBS_MAX = 16,
    ROWS_MAX = 10000,
    ROW_BYTES_MAX = 4 << 20,
    POLL_MS = 200,
    RESULT_KEPT_S = 60,
};

static const char *text_of(const json_t *request, const char *key)
{
    return json_string_value(json_object_get(request, key));
}

static bool is_verb(const struct trash_job *job, const char *verb)
{
    return strcmp(text_of(job->request, "verb") ?: "", verb) == 0;
}

static void row_add(struct trash_job *job, const struct trash_entry *entry, int ret)
{
    static const char *const kinds[] = { [TRASH_FILE] = "file",
                                         [TRASH_DIRECTORY] = "directory",
                                         [TRASH_LINK] = "link",
                                         [TRASH_DAMAGED] = "damaged" };

    assert(entry->kind < ARRAY_SIZE(kinds));
    if (json_array_size(job->rows) == ROWS_MAX || job->row_bytes > ROW_BYTES_MAX)
        return;
    AUTO_FREE char *path = quarantine_path_escape(entry->path);
    job->row_bytes += path ? strlen(path) : 0;
    json_array_append_new(job->rows,
                          json_pack("{s:s, s:s, s:I, s:I, s:I, s:I, s:s*}", "path", path, "type",
                                    kinds[entry->kind], "time", (json_int_t)entry->time.sec, "uid",
                                    (json_int_t)entry->uid, "owner", (json_int_t)entry->owner,
                                    "size", (json_int_t)entry->size, "failure",
                                    ret < 0 ? strerror(-ret) : NULL));
}

void trash_job_note(struct trash_job *job, const struct trash_entry *entry, int ret)
{
    job->count += ret == 0;
    job->bytes += ret == 0 ? entry->size : 0;
    job->free_bytes += ret == 0 ? trash_entry_free_bytes(entry, job->keeper->snapshot_s) : 0;
    job->failures += ret < 0;
    if (ret < 0 || is_verb(job, "list"))
        row_add(job, entry, ret);
}

bool trash_job_covers(const struct trash_job *job, const struct trash_entry *entry)
{
    return entry->kind != TRASH_MIRROR && entry->time.sec >= job->since_s &&
           (job->owner < 0 || entry->owner == job->owner);
}

/* They save no position: what they have done has left the trash. */
static int command_begin(struct trash_job *job)
{
    static const struct job_type list = { "trash-list", .unit = "entries" };
    static const struct job_type purge = { "trash-purge", .unit = "entries" };
    static const struct job_type restore = { "trash-restore", "entries", .lock = trash_claim_lock,
                                             .unlock = trash_claim_unlock };
    const struct job_target target = { job->keeper, .subject = *job->path ? job->path : "/" };

    job->claim.lock.io = &job->keeper->io;
    if (!is_verb(job, "restore")) {
        job_begin(&job->claim.job, is_verb(job, "purge") ? &purge : &list, &target);
        return 0;
    }
    const int ret = job_claim(&job->claim.job, &restore, &target);
    return ret == -EBUSY ? -EALREADY : ret;
}

static int job_work(struct trash_job *job)
{
    TRASH_SCAN scan = { &job->keeper->io, job->path, .steps = &job->steps };
    const bool restores = is_verb(job, "restore"), purges = is_verb(job, "purge");
    bool has_any = false;
    TRASH_LOCK lock = { 0 };

    scan.lock = restores ? &lock : NULL;
    int ret = trash_scan_step(&scan) ?: trash_scan_all(&scan);
    for (size_t i = 0; ret == 0 && i < scan.count; i++) {
        const struct trash_entry *entry = &scan.entries[i];
        has_any |= trash_job_covers(job, entry);
        if (restores || !trash_job_covers(job, entry))
            continue;
        job_progress(&job->claim.job, i, scan.count);
        const int result = purges
                               ? trash_erase(&job->keeper->io, &entry->parent, entry->name, false)
                               : 0;
        trash_job_note(job, entry, trash_is_gone(result) ? 0 : result);
        ret = trash_scan_step(&scan);
    }
    if (ret == 0 && restores)
        ret = has_any ? trash_restore(job, &scan) : -ENOENT;
    if (ret == 0 && (restores || purges))
        trash_scan_prune(&scan);
    if (job->count > 0 && (restores || purges)) {
        trash_note_freed(scan.io, job->free_bytes, &(int64_t){ 0 });
        trash_note_change(scan.io);
    }
    return ret;
}

static void job_run(void *arg)
{
    struct trash_job *job = arg;
    struct trash_keeper *keeper = job->keeper;

    job->ret = command_begin(job) ?: job_work(job);
    job_end(&job->claim.job);
    HOLD(&keeper->mutex);
    job->ended_ns = env_now_ns();
    fcond_wake_all(&keeper->changed);
}

void trash_job_fini(void *arg)
{
    struct trash_job *job = arg;

    json_decref(job->request);
    json_decref(job->rows);
    json_decref(job->successors);
    free(job->path);
    free(job->destination);
}

static void job_remove_locked(struct trash_job *job)
{
    trash_job_fini(job);
    map_remove(&job->keeper->jobs, job);
}

/* NULL: too many. It first drops the results that nobody has fetched. */
static struct trash_job *job_add(struct trash_keeper *keeper, json_int_t id)
{
    HOLD(&keeper->mutex);

    for (struct trash_job *job = map_next(&keeper->jobs, NULL), *next; job; job = next) {
        next = map_next(&keeper->jobs, job);
        if (job->ended_ns && env_now_ns() - job->ended_ns > RESULT_KEPT_S * NS_PER_S)
            job_remove_locked(job);
    }
    return keeper->jobs.count < JOBS_MAX ? map_put(&keeper->jobs, &id, sizeof(id)) : NULL;
}

static int job_prepare(struct trash_job *job, const json_t *request)
{
    const json_int_t within_s = json_integer_value(json_object_get(request, "within"));
    const char *destination = text_of(request, "destination");
    const json_t *uid = json_object_get(request, "uid");

    job->request = json_deep_copy(request);
    job->rows = json_array();
    job->successors = json_object();
    job->since_s = within_s > 0 ? env_wallclock().tv_sec - within_s : INT64_MIN;
    job->owner = uid ? (int64_t)(uint32_t)json_integer_value(uid) : -1;
    if (!job->request || !job->rows || !job->successors)
        return -ENOMEM;
    const bool may_purge = json_is_true(json_object_get(request, "may-purge"));
    if (job->keeper->is_read_only && !is_verb(job, "list") && !(is_verb(job, "purge") && may_purge))
        return -EROFS;
    const int ret = quarantine_path_parse(text_of(request, uid ? "owner-path" : "path") ?: "",
                                          &job->path);
    return ret == 0 && destination ? quarantine_path_parse(destination, &job->destination) : ret;
}

int trash_job_start(struct trash_keeper *keeper, const json_t *request, json_t *answer)
{
    json_int_t id;

    env_random(&id, sizeof(id));
    if (json_object_set_new(answer, "job", json_integer(id)) < 0)
        return -ENOMEM;
    struct trash_job *job = job_add(keeper, id);
    if (!job)
        return -EBUSY;
    job->keeper = keeper;
    const int ret = job_prepare(job, request)
                        ?: fgroup_start(&keeper->fibers, "trash job", job_run, job);
    HOLD(&keeper->mutex);
    if (ret < 0)
        job_remove_locked(job);
    return ret;
}

int trash_job_poll(struct trash_keeper *keeper, const json_t *request, json_t *answer)
{
    const json_int_t id = json_integer_value(json_object_get(request, "job"));
    const uint64_t until_ns = env_now_ns() + POLL_MS * NS_PER_MS;
    struct trash_job *job;
    HOLD(&keeper->mutex);

    while ((job = map_get(&keeper->jobs, &id, sizeof(id))) && !job->ended_ns &&
           env_now_ns() < until_ns)
        (void)fcond_wait_until(&keeper->changed, &keeper->mutex, "a job", until_ns);
    if (!job)
        return -ECANCELED;
    if (json_object_set_new(answer, "successors", json_deep_copy(job->successors)) < 0)
        return -ENOMEM;
    if (!job->ended_ns)
        return json_object_set_new(answer, "steps", json_integer((json_int_t)job->steps)) ? -ENOMEM
                                                                                          : 0;
    json_t *result = json_pack("{s:I, s:I, s:I, s:I, s:I, s:O}", "count", (json_int_t)job->count,
                               "bytes", (json_int_t)job->bytes, "failures",
                               (json_int_t)job->failures, "bare", (json_int_t)job->bare_directories,
                               "earlier", (json_int_t)job->earlier, "entries", job->rows);
    const int ret = json_object_update_new(answer, result) < 0 ? -ENOMEM : job->ret;
    job_remove_locked(job);
    return ret;
}
