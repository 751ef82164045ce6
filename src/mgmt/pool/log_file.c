/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/pool/log_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <xxhash.h>

#include "core/env.h"
#include "mgmt/base/store_dir.h"
#include "rpc/command.h"

#define FILE_NAME "journal"

enum {
    FORMAT = 1,
    CHECKSUM_BYTES = 17, /* 16 hex digits and a space */
    FILE_BYTES_MAX = 1 << 30,
    LOCK_WAIT_MS = 2000,
    LOCK_RETRY_MS = 10,
};

/* --- the state in memory ---------------------------------------------------------------------- */

uint64_t log_term_at(const struct log_state *state, uint64_t index)
{
    assert(index >= state->base && index <= log_last(state));
    if (index == state->base)
        return state->base_term;
    return log_entry_term(json_array_get(state->entries, index - state->base - 1));
}

json_t *log_entries_slice(const json_t *entries, uint64_t from, uint64_t count)
{
    json_auto_t *slice = json_array();

    for (uint64_t i = from; i < json_array_size(entries) && i - from < count; i++)
        if (json_array_append(slice, json_array_get(entries, i)) < 0)
            return NULL;
    return TAKE(slice);
}

json_t *log_entry_new(uint64_t term, const char *text)
{
    static const char patch[] = "{\"patch\":";

    return json_pack("[I, s, o*]", (json_int_t)term, text,
                     strncmp(text, patch, strlen(patch)) == 0 ? json_true() : NULL);
}

bool log_entries_are_valid(const json_t *entries, uint64_t term_min, uint64_t term_max)
{
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        uint64_t term = log_entry_term(entry);
        if (json_array_size(entry) != 2u + log_entry_is_patch(entry) || !log_entry_text(entry) ||
            term < term_min || term > term_max)
            return false;
        term_min = term;
    }
    return json_is_array(entries);
}

static uint64_t number_of(const json_t *record, const char *key, uint64_t fallback)
{
    return (uint64_t)command_number(record, key, (int64_t)fallback);
}

static int entries_replace(struct log_state *state, uint64_t first, json_t *entries)
{
    if (first <= state->commit || first > log_last(state) + 1 ||
        !log_entries_are_valid(entries, log_term_at(state, first - 1), state->term))
        return -EBADMSG;
    while (log_last(state) >= first)
        json_array_remove(state->entries, json_array_size(state->entries) - 1);
    return json_array_extend(state->entries, entries) < 0 ? -ENOMEM : 0;
}

int log_state_update(struct log_state *state, const json_t *record)
{
    json_t *entries = json_object_get(record, "entries");
    uint64_t term = number_of(record, "term", state->term);
    uint64_t commit = number_of(record, "commit", state->commit);

    if (term < state->term || term > LOG_NUMBER_MAX)
        return -EBADMSG;
    state->term = term;
    state->vote = number_of(record, "vote", state->vote);
    int ret = entries ? entries_replace(state, number_of(record, "first", 0), entries) : 0;
    if (ret < 0)
        return ret;
    if (commit < state->commit || commit > log_last(state))
        return -EBADMSG;
    state->commit = commit;
    return 0;
}

void log_file_reset(struct log_file *file)
{
    json_t *entries = file->state.entries;

    json_array_clear(entries);
    file->state = (struct log_state){
        .term = 1, .base = 1, .base_term = 1, .commit = 1, .entries = entries
    };
    file->is_stale = true;
}

/* --- reading ---------------------------------------------------------------------------------- */

struct job {
    struct log_file *file;
    const char *text; /* the path to open, or the line to write */
    char *snapshot;
    int ret;
};

/* end: the line's newline. */
static bool line_is_intact(const char *line, const char *end)
{
    char sum[CHECKSUM_BYTES + 1];

    if (end - line < CHECKSUM_BYTES)
        return false;
    const char *json = line + CHECKSUM_BYTES;
    snprintf(sum, sizeof(sum), "%016" PRIx64 " ", (uint64_t)XXH64(json, (size_t)(end - json), 0));
    return memcmp(sum, line, CHECKSUM_BYTES) == 0;
}

static int header_read(struct job *job, const json_t *record)
{
    struct log_state *state = &job->file->state;

    if (number_of(record, "format", 0) != FORMAT)
        return -EOPNOTSUPP;
    state->commit = state->base = number_of(record, "base", 0);
    state->term = state->base_term = number_of(record, "base-term", 0);
    if (state->base == 0 || state->base > LOG_NUMBER_MAX || state->base_term == 0)
        return -EBADMSG;
    job->snapshot = strdup(command_text(record, "snapshot", ""));
    return job->snapshot ? 0 : -ENOMEM;
}

static int record_read(struct job *job, const char *json, size_t bytes)
{
    json_auto_t *record = NULL;

    int ret = command_parse(json, bytes, &record);
    if (ret == 0 && !job->snapshot)
        ret = header_read(job, record);
    return ret < 0 ? ret : log_state_update(&job->file->state, record);
}

/* Each record is synced before the next is written, so a crash can tear only the last one. It is
 * then short, or has zeros for the blocks that were not written. Anything else is damage. */
static int lines_read(struct job *job, const char *text, size_t bytes)
{
    const char *line = text, *end;

    for (; (end = memchr(line, '\n', bytes - (size_t)(line - text))); line = end + 1) {
        if (end + 1 == text + bytes && memchr(line, '\0', (size_t)(end - line)))
            break;
        if (!line_is_intact(line, end))
            return -EBADMSG;
        int ret = record_read(job, line + CHECKSUM_BYTES, (size_t)(end - line) - CHECKSUM_BYTES);
        if (ret < 0)
            return ret;
    }
    job->file->bytes = (uint64_t)(line - text);
    return job->snapshot ? 0 : -EBADMSG;
}

static void tail_drop(struct log_file *file)
{
    file->is_stale = env_ftruncate(file->fd, file->bytes) < 0 || env_fsync(file->fd, false) < 0;
}

static int file_read(struct job *job)
{
    struct log_file *file = job->file;
    struct stat st;

    int ret = env_fstat(file->fd, &st);
    if (ret < 0)
        return ret;
    if (st.st_size > FILE_BYTES_MAX)
        return -EBADMSG;
    AUTO_FREE char *text = malloc((size_t)st.st_size + 1);
    const struct iovec all = { text, (size_t)st.st_size };
    ssize_t bytes = text ? env_preadv(file->fd, &all, 1, 0) : -ENOMEM;
    if (bytes != st.st_size)
        return bytes < 0 ? (int)bytes : -EIO;
    ret = lines_read(job, text, (size_t)bytes);
    if (ret < 0)
        return ret;
    tail_drop(file); /* also syncs what a killed process had only written */
    return dir_sync(file->dir);
}

/* A process that was killed a moment ago may still hold the lock. */
static int directory_lock(int dir)
{
    const uint64_t until_ns = env_now_ns() + LOCK_WAIT_MS * NS_PER_MS;
    int ret;

    while ((ret = env_flock(dir, LOCK_EX | LOCK_NB)) == -EWOULDBLOCK && env_now_ns() < until_ns)
        env_sleep(LOCK_RETRY_MS * NS_PER_MS);
    return ret == -EWOULDBLOCK ? -EBUSY : ret;
}

static void open_job(void *arg)
{
    struct job *job = arg;
    struct log_file *file = job->file;

    file->dir = dir_open(AT_FDCWD, job->text, 0700);
    job->ret = file->dir < 0 ? file->dir : directory_lock(file->dir);
    if (job->ret < 0)
        return;
    file->fd = env_openat(file->dir, FILE_NAME, O_RDWR | O_CLOEXEC, 0);
    if (file->fd != -ENOENT) {
        job->ret = file->fd < 0 ? file->fd : file_read(job);
        return;
    }
    AUTO_FD parent = dir_open(file->dir, "..", 0);
    job->ret = parent < 0 ? parent : dir_sync(parent);
}

int log_file_open(struct log_file *file, const char *dir, char **ret_snapshot)
{
    struct job job = { .file = file, .text = dir };

    *file = (struct log_file){ .dir = -1, .fd = -1, .state.entries = json_array() };
    if (!file->state.entries)
        return -ENOMEM;
    log_file_reset(file);
    hop(pool_default(), open_job, &job);
    *ret_snapshot = job.snapshot;
    return job.ret;
}

void log_file_close(struct log_file *file)
{
    if (file->fd >= 0)
        env_close(file->fd);
    if (file->dir >= 0)
        env_close(file->dir);
    json_decref(file->state.entries);
}

/* --- writing ---------------------------------------------------------------------------------- */

static int record_write(struct log_file *file, hop_fn *write_job, const json_t *record)
{
    AUTO_FREE char *json = record ? json_dumps(record, JSON_COMPACT) : NULL;
    char *line;

    if (!json ||
        asprintf(&line, "%016" PRIx64 " %s\n", (uint64_t)XXH64(json, strlen(json), 0), json) < 0)
        return -ENOMEM;
    struct job job = { .file = file, .text = line };
    hop(pool_default(), write_job, &job);
    free(line);
    return job.ret;
}

static void append_job(void *arg)
{
    struct job *job = arg;
    struct log_file *file = job->file;
    const struct iovec line = { (void *)(uintptr_t)job->text, strlen(job->text) };

    ssize_t bytes = env_pwritev(file->fd, &line, 1, file->bytes, 0);
    if (bytes == (ssize_t)line.iov_len)
        job->ret = env_fsync(file->fd, true);
    else
        job->ret = bytes < 0 ? (int)bytes : -ENOSPC;
    if (job->ret == 0)
        file->bytes += line.iov_len;
    else
        tail_drop(file);
}

int log_file_append(struct log_file *file, json_t *record)
{
    struct log_state next = file->state;

    assert(!file->is_stale);
    next.entries = log_entries_slice(next.entries, 0, UINT64_MAX);
    int ret = record && next.entries ? log_state_update(&next, record) : -ENOMEM;
    if (ret == 0)
        ret = record_write(file, append_job, record);
    json_decref(record);
    json_decref(ret == 0 ? file->state.entries : next.entries);
    if (ret == 0)
        file->state = next;
    return ret;
}

static void rewrite_job(void *arg)
{
    struct job *job = arg;
    struct log_file *file = job->file;

    job->ret = dir_stage(file->dir, FILE_NAME, job->text);
    if (job->ret == 0)
        job->ret = dir_publish(file->dir, FILE_NAME);
    if (job->ret < 0)
        return;
    if (file->fd >= 0)
        env_close(file->fd);
    file->fd = env_openat(file->dir, FILE_NAME, O_RDWR | O_CLOEXEC, 0);
    file->bytes = strlen(job->text);
    job->ret = file->fd < 0 ? file->fd : dir_sync(file->dir);
    file->is_stale = job->ret < 0;
}

int log_file_rewrite(struct log_file *file, const struct log_state *state, const char *snapshot)
{
    json_auto_t *header = json_pack("{s:i, s:I, s:I, s:I, s:I, s:I, s:I, s:O, s:s}", "format",
                                    FORMAT, "base", (json_int_t)state->base, "base-term",
                                    (json_int_t)state->base_term, "term", (json_int_t)state->term,
                                    "vote", (json_int_t)state->vote, "commit",
                                    (json_int_t)state->commit, "first", (json_int_t)state->base + 1,
                                    "entries", state->entries, "snapshot", snapshot);

    int ret = record_write(file, rewrite_job, header);
    json_decref(ret == 0 ? file->state.entries : state->entries);
    if (ret == 0)
        file->state = *state;
    return ret;
}

static void keep_job(void *arg)
{
    struct job *job = arg;
    int dir = job->file->dir;

    (void)env_unlinkat(dir, FILE_NAME ".replaced", 0); /* there may be no earlier copy */
    job->ret = env_linkat(dir, FILE_NAME, dir, FILE_NAME ".replaced", 0);
}

int log_file_keep_copy(struct log_file *file)
{
    struct job job = { .file = file };

    hop(pool_default(), keep_job, &job);
    return job.ret;
}
