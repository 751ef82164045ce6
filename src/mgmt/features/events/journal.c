/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/events/journal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/log.h"
#include "core/sync.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/health/event.h"
#include "rpc/json_fields.h"

#define CURRENT_FILE "history.jsonl"
#define OLDER_FILE "history.1.jsonl"

struct journal {
    const char *work_dir;
    struct fmutex mutex; /* held over each job */
    _Atomic int64_t last_id;
    json_t *unsaved;
    int error; /* of the latest attempt to save */
};

static int events_dir_open(const struct journal *journal, unsigned mode)
{
    AUTO_FD work = dir_open(AT_FDCWD, journal->work_dir, 0);

    return work < 0 ? work : dir_open(work, EVENTS_DIR, mode);
}

/* --- reading ---------------------------------------------------------------------------------- */

struct reading {
    struct journal *journal;
    const struct journal_query *query;
    json_t *found; /* oldest first */
    bool is_complete;
    int ret;
};

static bool event_concerns(const json_t *event, const char *volume)
{
    for_each_in(name, event, "affects")
        if (strcmp(json_string_value(name) ?: "", volume) == 0)
            return true;
    return field_is(event, "volume", volume);
}

static bool query_matches(const struct journal_query *query, const json_t *event)
{
    return (!query->since || strcmp(field_text(event, "time"), query->since) >= 0) &&
           (!query->volume || event_concerns(event, query->volume)) &&
           event_severity_rank(field_text(event, "severity")) >= query->severity;
}

/* Events arrive newest first. */
static void reading_take(struct reading *reading, json_t *event)
{
    const struct journal_query *query = reading->query;

    reading->is_complete = field_number(event, "id") <= query->after;
    if (reading->is_complete || !query_matches(query, event))
        return;
    if (json_array_insert(reading->found, 0, event) < 0)
        reading->ret = -ENOMEM;
    if (query->is_from_start)
        json_array_remove(reading->found, query->count);
    else
        reading->is_complete = json_array_size(reading->found) >= query->count;
}

/* A line that a crash has cut short or damaged is skipped. */
static void lines_scan(struct reading *reading, const char *text, size_t end)
{
    while (end > 0 && !reading->is_complete) {
        const char *newline = memrchr(text, '\n', end - 1);
        const size_t start = newline ? (size_t)(newline - text) + 1 : 0;
        json_auto_t *event = NULL;
        if (event_decode(text + start, end - start, &event) == 0)
            reading_take(reading, event);
        end = start;
    }
}

static int file_scan(struct reading *reading, int dir, const char *name)
{
    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK, 0);
    struct stat st;

    int ret = fd < 0 ? fd : env_fstat(fd, &st);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    const size_t bytes = (size_t)MIN(st.st_size, JOURNAL_FILE_BYTES_MAX);
    AUTO_FREE char *text = malloc(bytes + 1);
    if (!text)
        return -ENOMEM;
    ssize_t got = env_preadv(fd, &(struct iovec){ text, bytes }, 1, (uint64_t)st.st_size - bytes);
    if (got < 0)
        return (int)got;
    lines_scan(reading, text, (size_t)got);
    return reading->ret;
}

static void read_job(void *arg)
{
    static const char *const names[] = { CURRENT_FILE, OLDER_FILE };
    struct reading *reading = arg;
    const json_t *unsaved = reading->journal->unsaved;
    AUTO_FD dir = events_dir_open(reading->journal, 0);

    for (size_t i = json_array_size(unsaved); i > 0 && !reading->is_complete; i--)
        reading_take(reading, json_array_get(unsaved, i - 1));
    if (dir < 0 && dir != -ENOENT)
        reading->ret = dir;
    for (unsigned i = 0; i < ARRAY_SIZE(names); i++)
        if (dir >= 0 && reading->ret == 0 && !reading->is_complete)
            reading->ret = file_scan(reading, dir, names[i]);
}

json_t *journal_read(struct journal *journal, const struct journal_query *query)
{
    struct reading reading = { .journal = journal, .query = query, .found = json_array() };
    FLOCK(&journal->mutex);

    assert(query->count > 0);
    hop(pool_default(), read_job, &reading);
    if (reading.ret < 0) {
        log_warn("events", reading.ret, "cannot read %s/" EVENTS_DIR, journal->work_dir);
        json_decref(TAKE(reading.found));
    }
    return reading.found;
}

/* --- writing ---------------------------------------------------------------------------------- */

/* Appends the first unsaved events, as many as fit. Returns their number once they are on disk. */
static ssize_t file_append(const json_t *events, int dir)
{
    AUTO_FD fd = env_openat(dir, CURRENT_FILE, O_RDWR | O_CREAT | O_NOFOLLOW, 0600);
    char last = '\n';
    struct stat st;
    size_t count = 0;

    ssize_t ret = fd < 0 ? fd : env_fstat(fd, &st);
    if (ret < 0)
        return ret;
    uint64_t end = (uint64_t)st.st_size;
    if (end > 0)
        ret = env_preadv(fd, &(struct iovec){ &last, 1 }, 1, end - 1);
    for (; ret >= 0 && count < json_array_size(events); count++, last = '\n') {
        AUTO_FREE char *text = json_dumps(json_array_get(events, count), JSON_COMPACT);
        const struct iovec line[] = { { "\n", last != '\n' }, /* ends a torn line */
                                      { text, text ? strlen(text) : 0 },
                                      { "\n", 1 } };
        const size_t bytes = line[0].iov_len + line[1].iov_len + 1;
        if (end > 0 && end + bytes > JOURNAL_FILE_BYTES_MAX)
            break;
        ret = text ? env_pwritev(fd, line, ARRAY_SIZE(line), end, 0) : -ENOMEM;
        if (ret >= 0 && (size_t)ret < bytes)
            ret = -ENOSPC;
        end += bytes;
    }
    if (ret >= 0)
        ret = env_fsync(fd, true);
    if (ret >= 0 && st.st_size == 0)
        ret = dir_sync(dir);
    if (ret < 0) /* they are written again later */
        (void)env_ftruncate(fd, (uint64_t)st.st_size);
    return ret < 0 ? ret : (ssize_t)count;
}

static void save_job(void *arg)
{
    struct journal *journal = arg;
    AUTO_FD dir = events_dir_open(journal, 0700);
    ssize_t ret = dir;

    while (ret >= 0 && json_array_size(journal->unsaved) > 0) {
        ret = file_append(journal->unsaved, dir);
        for (ssize_t i = 0; i < ret; i++)
            json_array_remove(journal->unsaved, 0);
        if (ret >= 0 && json_array_size(journal->unsaved) > 0)
            ret = env_renameat2(dir, CURRENT_FILE, dir, OLDER_FILE, 0);
    }
    if (ret < 0 && ret != journal->error)
        log_warn("events", (int)ret, "cannot write to %s/" EVENTS_DIR "; keeping events in memory",
                 journal->work_dir);
    journal->error = (int)MIN(ret, 0);
}

void journal_add(struct journal *journal, const char *server, const json_t *events)
{
    char now[EVENT_TIME_SIZE];
    FLOCK(&journal->mutex);

    event_time_format(env_wallclock(), now);
    for (size_t i = 0; i < json_array_size(events); i++) {
        json_t *event = json_array_get(events, i);
        json_object_set_new(event, "id", json_integer(++journal->last_id));
        json_array_append(journal->unsaved,
                          event_with(event_with(event, "time", now), "server", server));
    }
    if (json_array_size(journal->unsaved) > 0)
        hop(pool_default(), save_job, journal);
    while (json_array_size(journal->unsaved) > JOURNAL_UNSAVED_MAX)
        json_array_remove(journal->unsaved, 0);
}

/* --- opening ---------------------------------------------------------------------------------- */

int64_t journal_last_id(const struct journal *journal)
{
    return journal->last_id;
}

void journal_skip_ids(struct journal *journal, int64_t used_id)
{
    if (used_id > journal->last_id)
        journal->last_id = used_id;
}

int journal_open(const char *work_dir, struct journal **ret_journal)
{
    AUTO_FREE struct journal *journal = calloc(1, sizeof(*journal));

    if (!journal || !(journal->unsaved = json_array()))
        return -ENOMEM;
    journal->work_dir = work_dir;
    fmutex_init(&journal->mutex);
    json_auto_t *latest = journal_read(journal, &(struct journal_query){ .count = 1 });
    journal->last_id = field_number(json_array_get(latest, 0), "id");
    *ret_journal = TAKE(journal);
    return 0;
}

void journal_close(struct journal *journal)
{
    if (!journal)
        return;
    journal_add(journal, "", NULL); /* a last attempt to save */
    fmutex_fini(&journal->mutex);
    json_decref(journal->unsaved);
    free(journal);
}
