/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/pool/log_legacy.h"

#include <errno.h>
#include <raft.h>
#include <raft/uv.h>
#include <stdlib.h>
#include <sys/file.h>

#include "core/env.h"
#include "core/log.h"
#include "mgmt/base/store_dir.h"

/* Created last, so a log without it is empty. It holds space for a start on a full disk. */
#define RESERVE "reserve"

struct reading {
    const char *dir;
    json_t *log;
    uv_loop_t loop;
    struct raft_uv_transport transport; /* required, but never started */
    struct raft_io io;
    int ret;
};

/* Returns the index of the last entry that it covers. */
static raft_index snapshot_take(struct reading *reading, struct raft_snapshot *snapshot)
{
    const raft_index index = snapshot->index;

    if (json_object_set_new(reading->log, "snapshot",
                            json_stringn(snapshot->bufs[0].base, snapshot->bufs[0].len)) < 0)
        reading->ret = -EBADMSG;
    raft_configuration_close(&snapshot->configuration);
    raft_free(snapshot->bufs[0].base);
    raft_free(snapshot->bufs);
    raft_free(snapshot);
    return index;
}

static void entries_take(struct reading *reading, struct raft_entry *entries, size_t count,
                         size_t covered)
{
    json_t *list = json_object_get(reading->log, "entries");

    for (size_t i = 0; i < count; i++) {
        const struct raft_buffer *text = &entries[i].buf;
        if (i >= covered && entries[i].type == RAFT_COMMAND &&
            json_array_append_new(list, json_pack("[i, s%]", 1, text->base, text->len)) < 0)
            reading->ret = -EBADMSG;
        if (i + 1 == count || entries[i + 1].batch != entries[i].batch)
            raft_free(entries[i].batch);
    }
    raft_free(entries);
}

static int files_load(struct reading *reading)
{
    struct raft_io *io = &reading->io;
    struct raft_snapshot *snapshot;
    struct raft_entry *entries;
    raft_term term;
    raft_id vote;
    raft_index first;
    size_t count;

    raft_uv_set_auto_recovery(io, false); /* it would drop entries silently */
    int status = io->init(io, 1, "1");
    if (status != 0)
        return status;
    status = io->load(io, &term, &vote, &snapshot, &first, &entries, &count);
    if (status == 0)
        entries_take(reading, entries, count,
                     snapshot ? snapshot_take(reading, snapshot) + 1 - first : 0);
    io->close(io, NULL);
    uv_run(&reading->loop, UV_RUN_DEFAULT);
    return status;
}

static int backend_read(struct reading *reading)
{
    reading->transport.version = 1;
    int status = raft_uv_tcp_init(&reading->transport, &reading->loop);
    if (status != 0)
        return -ENOMEM;
    status = raft_uv_init(&reading->io, &reading->loop, reading->dir, &reading->transport);
    if (status == 0) {
        status = files_load(reading);
        raft_uv_close(&reading->io);
    }
    raft_uv_tcp_close(&reading->transport);
    if (status == 0)
        return reading->ret;
    log_error("pool", 0, "cannot read %s: %s", reading->dir, reading->io.errmsg);
    if (status == RAFT_CORRUPT || status == RAFT_MALFORMED)
        return -EBADMSG;
    return status == RAFT_NOSPACE ? -ENOSPC : -EIO;
}

static int directory_read(struct reading *reading)
{
    AUTO_FD dir = dir_open(AT_FDCWD, reading->dir, 0);

    int ret = dir < 0 ? dir : env_flock(dir, LOCK_EX | LOCK_NB);
    if (ret < 0)
        return ret == -EWOULDBLOCK ? -EBUSY : ret;
    AUTO_FD reserve = env_openat(dir, RESERVE, O_WRONLY | O_TRUNC | O_CLOEXEC, 0);
    if (reserve < 0)
        return reserve == -ENOENT ? 0 : reserve;
    ret = uv_loop_init(&reading->loop);
    if (ret < 0)
        return ret;
    ret = backend_read(reading);
    (void)uv_loop_close(&reading->loop); /* a failed init may have left a handle; nothing runs */
    return ret;
}

static void read_job(void *arg)
{
    struct reading *reading = arg;

    reading->ret = directory_read(reading);
}

int log_legacy_read(const char *dir, json_t **ret_log)
{
    json_auto_t *log = json_pack("{s:[]}", "entries");
    struct reading reading = { .dir = dir, .log = log };

    if (!log)
        return -ENOMEM;
    hop(pool_default(), read_job, &reading);
    if (reading.ret == 0)
        *ret_log = TAKE(log);
    return reading.ret;
}

static void remove_job(void *arg)
{
    struct reading *job = arg;
    AUTO_FD dir = dir_open(AT_FDCWD, job->dir, 0);

    job->ret = dir < 0 ? dir : env_unlinkat(dir, RESERVE, 0);
    if (job->ret == 0)
        job->ret = dir_sync(dir);
    if (job->ret == 0 || job->ret == -ENOENT)
        job->ret = dir_remove(AT_FDCWD, job->dir);
}

int log_legacy_remove(const char *dir)
{
    struct reading job = { .dir = dir };

    hop(pool_default(), remove_job, &job);
    return job.ret;
}
