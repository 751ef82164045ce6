/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* debug/io-stats: counts what passes, for `volume profile`, `volume top`, statedumps and monitors:
 * operations, bytes, block sizes, open files, the busiest files; and with latency-measurement the
 * time that each operation took. Carries the process's log settings of a volfile, too.
 * Promises: operations pass unchanged. Lanes do not wait for one another.
 * Keeps:    a set of counters for each lane, which whoever looks empties into sums: since the
 *           start, since the profile was cleared, since the latest look at it; and a table of
 *           files for each lane, of fixed size.
 * Locks:    `mutex` over the sums, before a lane's own mutex, which nobody else wants while nobody
 *           looks. Neither is held across a wait.
 *
 *   lane 0 --.
 *   lane 1 ---+--> ALL_TIME          (statedump, metrics)
 *   lane 2 --'\--> PROFILED, INTERVAL (profile: operations while that is on, the rest always) */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "graph/bypass.h"
#include "xlators/debug/io-stats/busy.h"
#include "xlators/debug/io-stats/tally.h"

enum { FILES_TOLD_MAX = 100, PATH_SHOWN = 4096 };
#define NO_ID "/no/such/path" /* of a client */
enum sum { ALL_TIME, PROFILED, INTERVAL, SUMS };

struct lane_counts {
    pthread_mutex_t mutex;
    struct tally tally; /* since the latest look */
    struct busy busy;
} __attribute__((aligned(64)));

struct io_stats {
    _Atomic bool measure_latency, count_hits; /* live */
    _Atomic bool is_watched; /* somebody asked for what needs times */
    char *log_level, *brick_log_level, *client_log_level, *unique_id, *volume_id;
    _Atomic(struct lane_counts *) lanes[LANES_MAX + 1]; /* made at first use; the last: no lane's */
    _Atomic uint64_t open_files, open_most;
    unsigned *level_wish; /* its entry of `levels.wishes`, or NULL */

    pthread_mutex_t mutex; /* what follows */
    struct tally sums[SUMS];
    unsigned interval;
    bool is_profiled;      /* what lanes have counted since the latest look */
    struct timespec most_at;
};

/* A process has one log level, but may serve many volumes. It takes the most verbose of theirs. */
static struct {
    pthread_mutex_t mutex;
    unsigned wishes[LOG_TRACE + 1];
} levels = { .mutex = PTHREAD_MUTEX_INITIALIZER };

static void level_wish_change(struct io_stats *stats, unsigned *wish)
{
    if (wish == stats->level_wish)
        return;
    HOLD(&levels.mutex);
    if (stats->level_wish)
        --*stats->level_wish;
    if (wish)
        ++*wish;
    stats->level_wish = wish;
    for (int level = LOG_TRACE; level >= LOG_NONE; level--) {
        if (levels.wishes[level] > 0) {
            log_set_level((enum log_level)level);
            return;
        }
    }
}

/* The log level of a volfile is whichever of the three is given. */
static int apply_log_level(struct xlator *xl)
{
    struct io_stats *stats = xl->state;
    const char *texts[] = { stats->log_level, stats->brick_log_level, stats->client_log_level };
    unsigned *wish = NULL;

    for (size_t i = 0; i < ARRAY_SIZE(texts) && !wish; i++) {
        enum log_level level;
        if (texts[i] && log_level_parse(texts[i], &level) == 0)
            wish = &levels.wishes[level];
    }
    level_wish_change(stats, wish);
    return 0;
}

/* --- counting --------------------------------------------------------------------------------- */
static struct lane_counts *lane_new(_Atomic(struct lane_counts *) *at)
{
    struct lane_counts *lane = aligned_alloc(64, sizeof(*lane)), *other = NULL;

    if (!lane)
        return NULL;
    memset(lane, 0, sizeof(*lane));
    pthread_mutex_init(&lane->mutex, NULL);
    if (atomic_compare_exchange_strong(at, &other, lane))
        return lane;
    free(lane);
    return other;
}

static struct lane_counts *lane_of(struct io_stats *stats) /* NULL: no memory, nothing is counted */
{
    struct lane *self = lane_self();
    _Atomic(struct lane_counts *) *at = &stats->lanes[self ? lane_index(self) : LANES_MAX];
    struct lane_counts *lane = atomic_load_explicit(at, memory_order_acquire);

    return lane ? lane : lane_new(at);
}

static bool is_profiling(const struct io_stats *stats)
{
    return atomic_load_explicit(&stats->count_hits, memory_order_relaxed) ||
           atomic_load_explicit(&stats->measure_latency, memory_order_relaxed);
}

static bool use_of(enum fop op, enum busy_use *ret_use)
{
    switch (op) {
    case FOP_OPEN: /* of files that were there: top never counted the new ones */
        *ret_use = BUSY_OPEN;
        return true;
    case FOP_READV:
        *ret_use = BUSY_READ;
        return true;
    case FOP_WRITEV:
        *ret_use = BUSY_WRITE;
        return true;
    case FOP_OPENDIR:
        *ret_use = BUSY_OPENDIR;
        return true;
    case FOP_READDIR: case FOP_READDIRP:
        *ret_use = BUSY_READDIR;
        return true;
    default:
        return false;
    }
}

static void count_file(struct lane_counts *lane, enum busy_use use, const struct fd *fd, int ret,
                       uint64_t ns)
{
    const struct inode *inode = fd ? fd->inode : NULL;
    struct busy_uses *uses = inode ? busy_uses(&lane->busy, &inode->gfid) : NULL;

    if (!uses)
        return;
    uses->counts[use]++;
    if (ns > 0 && (use == BUSY_READ || use == BUSY_WRITE))
        busy_speed(uses, use == BUSY_WRITE, (uint64_t)ret, ns);
}

/* Its end will be told to us: by any state in its slot. */
static void count_open(struct xlator *xl, struct fd *fd)
{
    struct io_stats *stats = xl->state;

    if (slot_get(&fd->slots, xl) || slot_add(&fd->slots, xl, stats) != stats || fd->is_dir)
        return;
    uint64_t now = ++stats->open_files;
    if (now <= stats->open_most)
        return;
    HOLD(&stats->mutex);
    if (now > stats->open_most) {
        stats->open_most = now;
        stats->most_at = env_wallclock();
    }
}

static int io_stats_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                        void *reply)
{
    struct io_stats *stats = xl->state;
    bool measure = atomic_load_explicit(&stats->measure_latency, memory_order_relaxed) ||
                   atomic_load_explicit(&stats->is_watched, memory_order_relaxed);
    uint64_t start_ns = measure ? env_now_ns() : 0;
    int ret = fop_call(first_child(xl), call, op, args, reply);
    uint64_t ns = measure ? MAX(env_now_ns() - start_ns, 1ull) : 0;

    if (ret >= 0 && (op == FOP_OPEN || op == FOP_CREATE || op == FOP_OPENDIR))
        count_open(xl, fop_subject_fd(op, args));
    struct lane_counts *lane = lane_of(stats);
    if (!lane)
        return ret;
    HOLD(&lane->mutex);
    tally_count(&lane->tally, op, ret, ns);
    enum busy_use use;
    if (ret >= 0 && use_of(op, &use))
        count_file(lane, use, fop_subject_fd(op, args), ret, ns);
    return ret;
}

static void io_stats_release(struct xlator *xl, struct fd *fd, void *state)
{
    struct io_stats *stats = state;
    struct lane_counts *lane = lane_of(stats);

    (void)xl;
    if (!fd->is_dir)
        stats->open_files--;
    if (!lane)
        return;
    HOLD(&lane->mutex);
    if (fd->is_dir)
        lane->tally.dir_releases++;
    else
        lane->tally.releases++;
}

/* --- looking ---------------------------------------------------------------------------------- */
/* Empties the lanes into the sums. */
static void gather_locked(struct io_stats *stats)
{
    for (unsigned i = 0; i < ARRAY_SIZE(stats->lanes); i++) {
        struct lane_counts *lane = stats->lanes[i];
        if (!lane)
            continue;
        HOLD(&lane->mutex);
        for (enum sum sum = 0; sum < SUMS; sum++)
            tally_sum(&stats->sums[sum], &lane->tally, sum == ALL_TIME || stats->is_profiled);
        tally_clear(&lane->tally, 0);
    }
    stats->is_profiled = is_profiling(stats);
}

static void clear_locked(struct io_stats *stats)
{
    uint64_t now_ns = env_now_ns();

    gather_locked(stats);
    tally_clear(&stats->sums[PROFILED], now_ns);
    tally_clear(&stats->sums[INTERVAL], now_ns);
    stats->interval = 0;
}

static int interval_add_locked(struct io_stats *stats, json_t *intervals, bool is_peek)
{
    uint64_t now_ns = env_now_ns();
    int ret = json_array_append_new(intervals, tally_json(&stats->sums[INTERVAL],
                                                          json_integer(stats->interval), now_ns));
    if (ret < 0)
        return -ENOMEM;
    if (!is_peek) {
        tally_clear(&stats->sums[INTERVAL], now_ns);
        stats->interval++;
    }
    return 0;
}

/* `volume profile info`: what is "", "cumulative", "incremental" or "clear". */
static int profile(struct xlator *xl, const json_t *request, json_t *answer)
{
    struct io_stats *stats = xl->state;
    const char *what = json_string_value(json_object_get(request, "what"));
    json_t *intervals = json_array();
    int ret = json_object_set_new(answer, "intervals", intervals) < 0 ? -ENOMEM : 0;

    what = what ? what : "";
    HOLD(&stats->mutex);
    if (strcmp(what, "clear") == 0) {
        clear_locked(stats);
        return ret;
    }
    gather_locked(stats);
    if (ret == 0 && strcmp(what, "incremental") != 0 &&
        json_array_append_new(intervals, tally_json(&stats->sums[PROFILED],
                                                    json_string("cumulative"), env_now_ns())) < 0)
        ret = -ENOMEM;
    if (ret == 0 && strcmp(what, "cumulative") != 0)
        ret = interval_add_locked(stats, intervals, json_is_true(json_object_get(request, "peek")));
    return ret;
}

static int metrics(struct xlator *xl, json_t *answer)
{
    struct io_stats *stats = xl->state;

    stats->is_watched = true;
    HOLD(&stats->mutex);
    gather_locked(stats);
    json_t *all = tally_metrics(&stats->sums[ALL_TIME]);
    bool has_id = strcmp(stats->unique_id, NO_ID) != 0;
    json_t *name = json_string(has_id ? stats->unique_id : xl->name);
    if (json_object_set_new(all, "name", name ? name : json_string(xl->name)) < 0 ||
        json_object_set_new(all, "open", json_integer((json_int_t)stats->open_files)) < 0) {
        json_decref(all);
        return -ENOMEM;
    }
    json_t *list = json_object_get(answer, "statistics"); /* there may be several of us */
    if (!list)
        json_object_set_new(answer, "statistics", list = json_array());
    return json_array_append_new(list, all) < 0 ? -ENOMEM : 0;
}

/* --- the busiest files ------------------------------------------------------------------------ */
static void clear_files(struct io_stats *stats)
{
    for (unsigned i = 0; i < ARRAY_SIZE(stats->lanes); i++) {
        struct lane_counts *lane = stats->lanes[i];
        if (!lane)
            continue;
        HOLD(&lane->mutex);
        busy_clear(&lane->busy);
    }
    HOLD(&stats->mutex);
    stats->open_most = stats->open_files;
    stats->most_at = env_wallclock();
}

static int files_list(struct io_stats *stats, struct busy_list *list)
{
    int ret = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(stats->lanes) && ret == 0; i++) {
        struct lane_counts *lane = stats->lanes[i];
        if (!lane)
            continue;
        HOLD(&lane->mutex);
        ret = busy_merge(list, &lane->busy);
    }
    return ret;
}

/* Its path below the brick as storage/posix knows it; a file that is gone has none. */
static json_t *path_json(struct xlator *xl, const gfid_t *gfid)
{
    static const char key[] = "glusterfs.gfid2path";
    AUTO(inode) inode = inode_get(xl->graph->inodes, gfid);
    struct getxattr_reply reply = {};
    struct call call = {};
    char text[UUID_TEXT_SIZE];
    json_t *path = NULL;

    const struct getxattr_args in = { .inode = inode, .name = key };
    if (inode && fop_getxattr(first_child(xl), &call, &in, &reply) >= 0) {
        const char *name = dict_get_str(reply.dict, key);
        path = name ? json_string(name) : NULL;
    }
    getxattr_reply_fini(&reply);
    return path ? path : json_sprintf("<gfid:%s>", gfid_format(gfid, text));
}

static json_t *time_json(const struct timespec *when)
{
    struct tm tm;
    char date[32];

    gmtime_r(&when->tv_sec, &tm);
    strftime(date, sizeof(date), "%F %T", &tm);
    return json_sprintf("%s.%06ld +0000", date, when->tv_nsec / 1000);
}

static json_t *file_json(struct xlator *xl, const struct busy_file *file, int speed,
                         enum busy_use use)
{
    if (speed < 0)
        return json_pack("{s:o, s:I}", "name", path_json(xl, &file->gfid), "count",
                         (json_int_t)file->uses.counts[use]);
    return json_pack("{s:o, s:I, s:o}", "name", path_json(xl, &file->gfid), "count",
                     (json_int_t)file->uses.fastest[speed].mbps, "time",
                     time_json(&file->uses.fastest[speed].when));
}

static const struct {
    const char *verb;
    enum busy_use use;
    int speed; /* -1: by count; else by speed: 0 of reads, 1 of writes */
} verbs[] = {
    { "open", BUSY_OPEN, -1 },       { "read", BUSY_READ, -1 },
    { "write", BUSY_WRITE, -1 },     { "opendir", BUSY_OPENDIR, -1 },
    { "readdir", BUSY_READDIR, -1 }, { "read-perf", BUSY_READ, 0 },
    { "write-perf", BUSY_WRITE, 1 },
};

static int open_files_add(struct io_stats *stats, json_t *answer)
{
    HOLD(&stats->mutex);
    int ret = json_object_set_new(answer, "current-open",
                                  json_integer((json_int_t)stats->open_files));
    ret |= json_object_set_new(answer, "max-open", json_integer((json_int_t)stats->open_most));
    if (stats->open_most > 0)
        ret |= json_object_set_new(answer, "max-open-time", time_json(&stats->most_at));
    return ret < 0 ? -ENOMEM : 0;
}

static int files_add(struct xlator *xl, unsigned verb, uint64_t wanted, json_t *answer)
{
    struct busy_list list = {};
    json_t *files = json_array();
    int ret = files_list(xl->state, &list);

    if (verbs[verb].speed < 0)
        busy_list_sort(&list, verbs[verb].use);
    else
        busy_list_sort_by_speed(&list, verbs[verb].speed);
    for (size_t i = 0; i < MIN(list.count, wanted) && ret == 0; i++)
        if (json_array_append_new(files, file_json(xl, &list.files[i], verbs[verb].speed,
                                                   verbs[verb].use)) < 0)
            ret = -ENOMEM;
    busy_list_fini(&list);
    return json_object_set_new(answer, "files", files) < 0 ? -ENOMEM : ret;
}

/* `volume top`. */
static int top(struct xlator *xl, const json_t *request, json_t *answer)
{
    const char *verb = json_string_value(json_object_get(request, "verb"));
    json_int_t count = json_integer_value(json_object_get(request, "count"));
    uint64_t wanted = count > 0 && count < FILES_TOLD_MAX ? (uint64_t)count : FILES_TOLD_MAX;

    if (!verb)
        return -EINVAL;
    if (strcmp(verb, "clear") == 0) {
        clear_files(xl->state);
        return 0;
    }
    for (unsigned i = 0; i < ARRAY_SIZE(verbs); i++) {
        if (strcmp(verbs[i].verb, verb) != 0)
            continue;
        if (verbs[i].speed >= 0)
            ((struct io_stats *)xl->state)->is_watched = true;
        int ret = open_files_add(xl->state, answer);
        return ret < 0 ? ret : files_add(xl, i, wanted, answer);
    }
    return -EINVAL;
}

static int io_stats_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    if (strcmp(what, "profile") == 0)
        return profile(xl, request, answer);
    if (strcmp(what, "top") == 0)
        return top(xl, request, answer);
    return strcmp(what, "metrics") == 0 ? metrics(xl, answer) : -EOPNOTSUPP;
}

/* --- statedumps ------------------------------------------------------------------------------- */
static void dump_fop(struct dump *dump, const char *title, const struct fop_tally *fop)
{
    if (fop->calls == 0)
        return;
    dump_value(dump, title, "hits:%lu failures:%lu avg_ns:%lu min_ns:%lu max_ns:%lu",
               (unsigned long)fop->calls, (unsigned long)fop->failures,
               (unsigned long)(fop->timed ? fop->total_ns / fop->timed : 0),
               (unsigned long)fop->min_ns, (unsigned long)fop->max_ns);
}

static void io_stats_dump(struct xlator *xl, struct dump *dump)
{
    struct io_stats *stats = xl->state;
    const struct tally *all = &stats->sums[ALL_TIME];

    HOLD(&stats->mutex);
    gather_locked(stats);
    dump_value(dump, "uptime_s", "%lu",
               (unsigned long)((env_now_ns() - all->since_ns) / NS_PER_S));
    dump_value(dump, "data_read", "%lu", (unsigned long)all->read_bytes);
    dump_value(dump, "data_written", "%lu", (unsigned long)all->written_bytes);
    dump_value(dump, "open_files", "%lu", (unsigned long)stats->open_files);
    dump_value(dump, "open_files_max", "%lu", (unsigned long)stats->open_most);
    for (unsigned i = 0; i < SIZE_CLASSES; i++) {
        char key[32];
        snprintf(key, sizeof(key), "block_%lub", 1ul << i);
        if (all->reads_of[i] || all->writes_of[i])
            dump_value(dump, key, "reads:%lu writes:%lu", (unsigned long)all->reads_of[i],
                       (unsigned long)all->writes_of[i]);
    }
    for (enum fop op = 0; op < FOP_COUNT; op++)
        dump_fop(dump, fop_info[op].title, &all->fops[op]);
}

/* --- life ------------------------------------------------------------------------------------- */
static int io_stats_init(struct xlator *xl)
{
    /* At the top of a heal daemon's graph it only holds the replica sets together. */
    if (xl->child_count > 1 && !option_set_get(&first_child(xl)->options, "iam-self-heal-daemon")) {
        log_error(xl, 0, "debug/io-stats takes at most 1 subvolume, has %u", xl->child_count);
        return -EINVAL;
    }
    struct io_stats *stats = xl->state;

    pthread_mutex_init(&stats->mutex, NULL);
    for (enum sum sum = 0; sum < SUMS; sum++)
        tally_clear(&stats->sums[sum], env_now_ns());
    stats->is_profiled = is_profiling(stats);
    return apply_log_level(xl);
}

static int io_stats_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct io_stats *stats = xl->state;

    (void)set;
    HOLD(&stats->mutex);
    gather_locked(stats); /* what was counted so far, as it was to be */
    return apply_log_level(xl);
}

static void io_stats_fini(struct xlator *xl)
{
    struct io_stats *stats = xl->state;

    level_wish_change(stats, NULL);
    for (unsigned i = 0; i < ARRAY_SIZE(stats->lanes); i++) {
        struct lane_counts *lane = stats->lanes[i];
        if (!lane)
            continue;
        busy_clear(&lane->busy);
        pthread_mutex_destroy(&lane->mutex);
        free(lane);
    }
    pthread_mutex_destroy(&stats->mutex);
}

static const char *const log_levels[] = { "DEBUG", "WARNING", "ERROR", "INFO", "CRITICAL", "NONE",
                                          "TRACE", NULL };
static const char *const sys_levels[] = { "WARNING", "ERROR", "INFO", "CRITICAL", NULL };
static const char *const loggers[] = { "gluster-log", "syslog", NULL };
static const char *const log_formats[] = { "no-msg-id", "with-msg-id", NULL };
static const char *const dump_formats[] = { "text", "json", "dict", "samples", NULL };

#define BY_COMMAND_LINE "The command line controls this (--logger, --log-format)."
#define UNBUFFERED "Every line is written at once."
#define FLUSH_RANGE .min = 30 * (double)NS_PER_S, .max = 300 * (double)NS_PER_S
#define NO_DUMP_FILES "Statedumps show the counters; no files are written at intervals."
#define NO_POOLS "Threads belong to the process (io-threads limits the workers)."

static unsigned io_stats_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    const struct io_stats *stats = xl->state;

    (void)inode, (void)child;
    return is_profiling(stats) ? 0 : BYPASS_ALL;
}

static const struct option io_stats_options[] = {
    OPTION_BOOL(struct io_stats, measure_latency, "latency-measurement", .fallback = "off",
                .flags = OPTION_LIVE, .help = "Measure the latency of every operation."),
    OPTION_BOOL(struct io_stats, count_hits, "count-fop-hits", .fallback = "off",
                .flags = OPTION_LIVE, .help = "Show operations in profiles."),
    OPTION_STR(struct io_stats, log_level, "log-level", .values = log_levels, .flags = OPTION_LIVE,
               .help = "The process's log level."),
    OPTION_STR(struct io_stats, brick_log_level, "brick-log-level", .values = log_levels,
               .flags = OPTION_LIVE, .help = "The log level of bricks."),
    OPTION_STR(struct io_stats, client_log_level, "client-log-level", .values = log_levels,
               .flags = OPTION_LIVE, .help = "The log level of clients."),
    OPTION_STR(struct io_stats, unique_id, "unique-id", .fallback = NO_ID,
               .help = "Name of these statistics (the brick's path)."),
    OPTION_STR(struct io_stats, volume_id, "volume-id", .help = "The volume's ID."),
    OPTION_NONE(OPT_BOOL, "dump-fd-stats", .help = NO_DUMP_FILES),
    OPTION_NONE(OPT_INT, "ios-dump-interval", .min = 0, .max = 3600, .help = NO_DUMP_FILES),
    OPTION_NONE(OPT_INT, "ios-sample-interval", .min = 0, .max = 65535, .help = NO_DUMP_FILES),
    OPTION_NONE(OPT_STR, "ios-dump-format", .values = dump_formats, .help = NO_DUMP_FILES),
    OPTION_NONE(OPT_INT, "ios-sample-buf-size", .min = 1024, .max = 1048576, .help = NO_DUMP_FILES),
    OPTION_NONE(OPT_INT, "ios-dnscache-ttl-sec", .min = 1, .max = 259200, .help = NO_DUMP_FILES),
    OPTION_NONE(OPT_STR, "sys-log-level", .values = sys_levels, .help = BY_COMMAND_LINE),
    OPTION_NONE(OPT_STR, "logger", .values = loggers, .help = BY_COMMAND_LINE),
    OPTION_NONE(OPT_STR, "client-logger", .values = loggers, .help = BY_COMMAND_LINE),
    OPTION_NONE(OPT_STR, "brick-logger", .values = loggers, .help = BY_COMMAND_LINE),
    OPTION_NONE(OPT_STR, "log-format", .values = log_formats, .help = BY_COMMAND_LINE),
    OPTION_NONE(OPT_STR, "client-log-format", .values = log_formats, .help = BY_COMMAND_LINE),
    OPTION_NONE(OPT_STR, "brick-log-format", .values = log_formats, .help = BY_COMMAND_LINE),
    OPTION_NONE(OPT_INT, "log-buf-size", .min = 0, .max = 20, .help = UNBUFFERED),
    OPTION_NONE(OPT_INT, "client-log-buf-size", .min = 0, .max = 20, .help = UNBUFFERED),
    OPTION_NONE(OPT_INT, "brick-log-buf-size", .min = 0, .max = 20, .help = UNBUFFERED),
    OPTION_NONE(OPT_TIME, "log-flush-timeout", FLUSH_RANGE, .help = UNBUFFERED),
    OPTION_NONE(OPT_TIME, "client-log-flush-timeout", FLUSH_RANGE, .help = UNBUFFERED),
    OPTION_NONE(OPT_TIME, "brick-log-flush-timeout", FLUSH_RANGE, .help = UNBUFFERED),
    OPTION_NONE(OPT_BOOL, "global-threading", .help = NO_POOLS),
    OPTION_NONE(OPT_INT, "threads", .help = NO_POOLS),
    OPTION_NONE(OPT_INT, "brick-threads", .min = 1, .max = 128, .help = NO_POOLS),
    OPTION_NONE(OPT_INT, "client-threads", .min = 1, .max = 128, .help = NO_POOLS),
    OPTION_END,
};

const struct xlator_type xlator_debug_io_stats = {
    .name = "debug/io-stats",
    .state_size = sizeof(struct io_stats),
    .options = io_stats_options,
    .children_min = 1,
    .children_max = UINT32_MAX,
    .bypass = io_stats_bypass,
    .init = io_stats_init,
    .fini = io_stats_fini,
    .reconfigure = io_stats_reconfigure,
    .release = io_stats_release,
    .dump = io_stats_dump,
    .ask = io_stats_ask,
    .any = io_stats_any,
};
