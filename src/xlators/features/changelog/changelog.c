/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/changelog: the journal of what changed on this brick (docs/spec/mortar-journal.md).
 * Promises: every difference between the brick's states at two cursors is in the records between
 *           them, or reading them fails with -ESTALE. A journal that cannot be written never
 *           fails an operation. With `changelog off`, no operation enters it.
 *           What self-heal copies to an unfilled brick is not recorded.
 * Keeps:    the newest records, up to max-size. Readers keep their own cursors.
 * Locks:    closing, then storing, then mutex. */
#include "xlators/features/changelog/changelog.h"

#include <jansson.h>

#include "brick/own_files.h"
#include "core/env.h"
#include "core/env_fs.h"
#include "graph/bypass.h"
#include "graph/fop_call.h"

struct job {
    struct changelog *log;
    struct store_start start;
    struct journal_cursor cursor, end;
    struct writer batches;
    bool is_empty;
    int ret;
};

static void store_run(hop_fn *fn, struct job *job)
{
    FLOCK(&job->log->storing);

    hop(pool_default(), fn, job);
}

/* --- readers ---------------------------------------------------------------------------------- */

/* A reader may delete its copy of a file, so a power cut must not bring the file back. */
static int removals_sync(struct changelog *log)
{
    const uint64_t ended = log->removals_ended;

    if (log->removals_synced == log->removals_begun + 1)
        return 0;
    const int ret = env_commit_metadata(log->store.dir);
    if (ret == 0)
        log->removals_synced = ended + 1;
    return ret == -EROFS && log->removals_begun == 0 ? 0 : ret; /* a disk that was read-only */
}

static void first_hop(void *arg)
{
    struct job *job = arg;

    job->ret = journal_store_first(&job->log->store, &job->start);
    job->end = job->log->store.end;
    if (job->ret == 0)
        job->ret = removals_sync(job->log);
}

static int serve_tell(struct changelog *log, struct dict *reply)
{
    struct job job = { .log = log };
    /* First, so that the end of a filling is either shown here or recorded. */
    const bool is_unfilled = !census_is_filled(census_of(log->xl));

    interval_close(log);
    store_run(first_hop, &job);
    return job.ret
               ?: journal_cursor_put(reply, JOURNAL_FIRST_KEY, &job.start.cursor)
               ?: journal_cursor_put(reply, JOURNAL_END_KEY, &job.end)
               ?: dict_set_uint(reply, JOURNAL_SINCE_KEY, MAX(job.start.time_ns, log->inserted_ns))
               ?: dict_set_uint(reply, JOURNAL_STARTED_KEY, log->started_ns)
               ?: dict_set_int(reply, JOURNAL_IS_WHOLE_KEY, job.start.was_empty)
               ?: dict_set_int(reply, JOURNAL_IS_ORIGINAL_KEY, job.start.was_unused)
               ?: dict_set_int(reply, JOURNAL_IS_ACCEPTED_KEY, job.start.was_accepted)
               ?: dict_set_int(reply, JOURNAL_IS_UNFILLED_KEY, is_unfilled);
}

static void read_hop(void *arg)
{
    struct job *job = arg;

    job->ret = journal_store_read(&job->log->store, &job->cursor, &job->end, &job->batches);
}

static int serve_read(struct changelog *log, const struct dict *request, struct dict *reply)
{
    struct job job = { .log = log };
    int ret = journal_cursor_parse(dict_get_str(request, JOURNAL_CURSOR_KEY), &job.cursor)
                  ?: journal_cursor_parse(dict_get_str(request, JOURNAL_END_KEY), &job.end);

    if (ret < 0)
        return ret;
    store_run(read_hop, &job);
    ret = job.ret ?: journal_cursor_put(reply, JOURNAL_CURSOR_KEY, &job.cursor);
    if (ret == 0 && job.batches.used > 0)
        ret = dict_set_bytes(reply, JOURNAL_BATCHES_KEY, job.batches.data,
                             (uint32_t)job.batches.used);
    writer_fini(&job.batches);
    return ret;
}

static int changelog_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                         void *reply)
{
    const struct ipc_args *in = args;
    struct ipc_reply *out = reply;

    if (op != FOP_IPC || (in->op != JOURNAL_TELL && in->op != JOURNAL_READ))
        return changelog_record(xl->state, call, op, args, reply);
    if (call->client && !call->client->trusted) /* it has the names in all directories */
        return -EPERM;
    out->xdata = dict_new();
    if (!out->xdata)
        return -ENOMEM;
    return in->op == JOURNAL_TELL ? serve_tell(xl->state, out->xdata)
                                  : serve_read(xl->state, in->xdata, out->xdata);
}

static int changelog_ask(struct xlator *xl, const char *what, const struct json_t *request,
                         struct json_t *answer)
{
    struct changelog *log = xl->state;

    if (strcmp(what, "data-state") != 0)
        return log->is_on ? bequest_serve(log, what, request, answer) : -EOPNOTSUPP;
    if (!log->is_on)
        return 0;
    return json_object_set_new(answer, "journal",
                               json_pack("{s:I, s:b, s:I, s:I}", "generation",
                                         (json_int_t)log->generation, "sound", log->store.is_sound,
                                         "bytes", (json_int_t)log->store.bytes, "restarts",
                                         (json_int_t)log->store.restarts)) < 0
               ? -ENOMEM
               : 0;
}

/* --- life ------------------------------------------------------------------------------------- */

/* It is first asked before the options are stored in the state. */
static bool changelog_passes_through(const struct xlator *xl)
{
    bool is_on = false;

    if (xl->inited)
        return !((const struct changelog *)xl->state)->is_on;
    (void)option_parse_bool(option_set_get(&xl->options, "changelog") ?: "off", &is_on);
    return !is_on;
}

static unsigned changelog_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    const struct changelog *log = xl->state;

    (void)inode, (void)child;
    return log->is_on ? BYPASS_ALL & ~BYPASS_WRITE : BYPASS_ALL;
}

static int changelog_init(struct xlator *xl)
{
    struct changelog *log = xl->state;

    log->xl = xl;
    if (log->is_on && (!log->brick || !census_of(xl))) {
        log_error(xl, 0, "option changelog on needs changelog-brick, and storage/posix below it");
        return -EINVAL;
    }
    pthread_mutex_init(&log->mutex, NULL);
    fmutex_init(&log->closing);
    fmutex_init(&log->storing);
    fcond_init(&log->changed);
    fgroup_init(&log->closer, 0);
    intervals_init(log);
    journal_store_init(&log->store, xl, log->brick, (uint64_t)log->generation);
    return 0;
}

static void open_hop(void *arg)
{
    struct job *job = arg;

    job->log->store.limit_bytes = job->log->max_bytes;
    journal_store_open(&job->log->store, job->log->is_late, job->is_empty);
}

static int changelog_start(struct xlator *xl)
{
    struct changelog *log = xl->state;

    if (!log->is_on)
        return 0;
    log->started_ns = wallclock_ns();
    log->is_late = xl->is_apart;
    store_run(open_hop,
              &(struct job){ .log = log,
                             .is_empty = census_is_empty(census_of(xl), &gfid_root) == 1 });
    return fgroup_start(&log->closer, "journal", intervals_run, log);
}

static void changelog_resume(struct xlator *xl)
{
    struct changelog *log = xl->state;

    if (log->is_late && !log->inserted_ns)
        log->inserted_ns = wallclock_ns();
}

static int changelog_detach(struct xlator *xl)
{
    ((struct changelog *)xl->state)->is_leaving = true;
    return 0;
}

static void close_hop(void *arg)
{
    struct changelog *log = ((struct job *)arg)->log;

    journal_store_close(&log->store, log->is_leaving || log->xl->is_apart);
}

static void changelog_stop(struct xlator *xl)
{
    struct changelog *log = xl->state;

    if (!log->is_on)
        return;
    {
        HOLD(&log->mutex);
        log->is_stopping = true;
        fcond_wake_all(&log->changed);
    }
    fgroup_wait(&log->closer, NULL, NULL);
    interval_close(log);
    store_run(close_hop, &(struct job){ .log = log });
}

static void changelog_fini(struct xlator *xl)
{
    struct changelog *log = xl->state;

    if (!log->current)
        return;
    intervals_fini(log);
    fgroup_fini(&log->closer);
    fmutex_fini(&log->storing);
    fmutex_fini(&log->closing);
    pthread_mutex_destroy(&log->mutex);
}

#define FIXED "glusterd replaces the translator instead"
#define OWN_FORMAT "The journal has one format and one place."
#define EACH_SECOND "Records are written every second."

static const struct option changelog_options[] = {
    OPTION_BOOL(struct changelog, is_on, "changelog", .fallback = "off", .fixed_because = FIXED,
                .help = "Record what changes."),
    OPTION_PATH(struct changelog, brick, "changelog-brick", .fixed_because = FIXED,
                .help = "The brick's directory."),
    OPTION_INT(struct changelog, generation, "generation", .fallback = "0", .min = 0,
               .flags = OPTION_MIN_ONLY, .fixed_because = FIXED,
               .help = "Must differ each time that the journal is turned on."),
    OPTION_SIZE(struct changelog, max_bytes, "max-size", .fallback = "1GB", .min = 65536,
                .flags = OPTION_LIVE | OPTION_MIN_ONLY,
                .help = "Drop the oldest records above this size, or above 5% of the disk."),
    OPTION_NONE(OPT_BOOL, "changelog-notification", .fallback = "off", .help = "Readers poll."),
    OPTION_NONE(OPT_STR, "changelog-dir", .help = OWN_FORMAT),
    OPTION_NONE(OPT_STR, "op-mode", .fallback = "realtime",
                .values = (const char *const[]){ "realtime", NULL }, .help = OWN_FORMAT),
    OPTION_NONE(OPT_STR, "encoding", .fallback = "ascii",
                .values = (const char *const[]){ "binary", "ascii", NULL }, .help = OWN_FORMAT),
    OPTION_NONE(OPT_TIME, "rollover-time", .fallback = "15", .help = EACH_SECOND),
    OPTION_NONE(OPT_TIME, "fsync-interval", .fallback = "5", .help = EACH_SECOND),
    OPTION_NONE(OPT_TIME, "changelog-barrier-timeout", .fallback = "120",
                .help = "Snapshots hold changes in storage/posix."),
    OPTION_NONE(OPT_BOOL, "capture-del-path", .fallback = "off",
                .help = "Deleted names are always recorded."),
    OPTION_END,
};

const struct xlator_type xlator_features_changelog = {
    .name = "features/changelog",
    .state_size = sizeof(struct changelog),
    .options = changelog_options,
    .children_min = 1,
    .children_max = 1,
    .init = changelog_init,
    .start = changelog_start,
    .resume = changelog_resume,
    .detach = changelog_detach,
    .stop = changelog_stop,
    .fini = changelog_fini,
    .passes_through = changelog_passes_through,
    .ask = changelog_ask,
    .bypass = changelog_bypass,
    .any = changelog_any,
};
