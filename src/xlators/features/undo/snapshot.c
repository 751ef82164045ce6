/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Puts the logs into a snapshot, which then equals the death of all bricks' processes at once.
 *
 * storage/posix holds the changes to fragments, but logs can still grow. So nothing is acknowledged
 * meanwhile: no client can build on a record that the copy may lack. */
#include <endian.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "brick/own_files.h"
#include "brick/undo_dir.h"
#include "core/env_clone.h"
#include "xlators/features/undo/undo.h"

#define HOLD_LIMIT_NS (11 * NS_PER_S) /* storage/posix gives the snapshot up before that */
#define DIR_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

struct job {
    struct undo *undo;
    int to;
    int ret;
};

/* --- boots ------------------------------------------------------------------------------------ */

bool boot_is_exact(const struct undo *undo, uint64_t boot)
{
    for (unsigned i = 0; i < BOOTS_MAX && boot != 0; i++)
        if (undo->boots[i] == boot)
            return true;
    return false;
}

int snapshot_read_boots(struct undo *undo)
{
    AUTO_FD fd = env_openat(undo->dir, UNDO_CAPTURED_NAME, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    uint64_t words[BOOTS_MAX - 1] = { 0 };
    const ssize_t ret = fd < 0 ? fd : file_read_at(fd, words, sizeof(words), 0);

    for (unsigned i = 0; i < ARRAY_SIZE(words); i++)
        undo->boots[i + 1] = be64toh(words[i]);
    return ret == -ENOENT ? 0 : (int)MIN(ret, 0);
}

static void store_boots_work(void *arg)
{
    struct job *job = arg;
    AUTO_FD fd = env_openat(job->undo->dir, UNDO_BOOTS_NAME,
                            O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    uint64_t words[BOOTS_MAX - 1];

    for (unsigned i = 0; i < ARRAY_SIZE(words); i++)
        words[i] = htobe64(job->undo->boots[i]);
    job->ret = fd < 0 ? fd : file_write_at(fd, words, sizeof(words), 0) ?: env_fsync(fd, false);
}

/* --- the copy --------------------------------------------------------------------------------- */

static int bytes_copy(int from, int to)
{
    struct stat st;
    const int ret = env_fstat(from, &st);

    for (uint64_t at = 0; ret == 0 && at < (uint64_t)st.st_size;) {
        const ssize_t bytes = env_copy_file_range(from, at, to, at, (uint64_t)st.st_size - at);
        if (bytes <= 0)
            return (int)bytes; /* 0: a damaged end has been cut off */
        at += (uint64_t)bytes;
    }
    return ret;
}

/* A log that has gone meanwhile was void: its commit came before the hold. */
static int file_copy(const char *name, void *arg)
{
    const struct job *job = arg;
    gfid_t gfid;

    if (gfid_parse(name, &gfid) < 0 && strcmp(name, UNDO_BOOTS_NAME) != 0)
        return 0;
    AUTO_FD from = env_openat(job->undo->dir, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (from < 0)
        return from == -ENOENT ? 0 : from;
    AUTO_FD to = env_openat(job->to, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (to < 0)
        return to;
    return env_clone_file(from, to) == 0 ? 0 : bytes_copy(from, to);
}

static void copy_work(void *arg)
{
    struct job *job = arg;
    AUTO_FD root = env_openat(AT_FDCWD, job->undo->target, DIR_FLAGS, 0);
    const int ret = root < 0 ? root : env_mkdirat(root, UNDO_DIR, 0700);
    AUTO_FD to = job->to = ret < 0 ? ret : env_openat(root, UNDO_DIR, DIR_FLAGS, 0);

    job->ret = to < 0 ? to : dir_names_each(job->undo->dir, file_copy, job);
}

/* --- requests --------------------------------------------------------------------------------- */

void snapshot_await(const struct xlator *xl, const struct call *call)
{
    const struct undo *undo = xl->state;

    if (undo->held_until_ns == 0 || env_now_ns() >= undo->held_until_ns)
        return;
    call_step_aside(call);
    while (env_now_ns() < undo->held_until_ns && !xl->graph->is_stopping && !xl->graph->is_ending)
        env_sleep(NS_PER_MS);
}

static int prepare(struct undo *undo, const char *target)
{
    struct job job = { .undo = undo };

    free(undo->target);
    undo->target = target ? strdup(target) : NULL;
    undo->copy_error = 0;
    undo->held_until_ns = 0;
    if (target && !undo->target)
        return -ENOMEM;
    hop(pool_default(), store_boots_work, &job);
    return job.ret;
}

/* A failure does not fail the request, so that storage/posix is released too. */
static void release(struct undo *undo, json_t *answer)
{
    struct job job = { .undo = undo };

    if (undo->target && undo->held_until_ns)
        hop(pool_default(), copy_work, &job);
    undo->copy_error = undo->copy_error ?: job.ret;
    json_object_set_new(answer, "undo-errno", json_integer(-undo->copy_error));
    undo->held_until_ns = 0;
}

int snapshot_ask(struct undo *undo, const json_t *request, json_t *answer)
{
    const char *verb = json_string_value(json_object_get(request, "verb")) ?: "";

    if (strcmp(verb, "prepare") == 0)
        return prepare(undo, json_string_value(json_object_get(request, "target")));
    if (strcmp(verb, "hold") == 0)
        undo->held_until_ns = env_now_ns() + HOLD_LIMIT_NS;
    if (strcmp(verb, "release") == 0)
        release(undo, answer);
    return 0;
}
