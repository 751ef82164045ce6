/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/write_run.h"

#include <fcntl.h>

#include "fop/glusterfs_writers.h"
#include "xlators/storage/posix/migration/migration.h"
#include "xlators/storage/posix/node.h"

enum {
    PAGE_BYTES = 4096,
    WRITE_BYTES_MIN = 64 << 10,
    WRITE_SEGS_MAX = 4,
};

static uint64_t end_of(const struct waiting_write *write)
{
    return write->in->offset + write->in->payload.bytes;
}

/* Shard needs each write's own count of blocks. */
bool waiting_write_fits(const struct waiting_write *write)
{
    const struct writev_args *in = write->in;
    const struct payload *payload = &in->payload;

    if (!write->io->is_direct || payload->bytes < WRITE_BYTES_MIN ||
        payload->segs > WRITE_SEGS_MAX || in->offset % PAGE_BYTES ||
        ((in->flags | write->io->flags) & (O_APPEND | O_SYNC | O_DSYNC)) ||
        dict_get(in->xdata, SHARD_WRITE_KEY) || migration_is_guarded(in->xdata))
        return false;
    for (uint32_t i = 0; i < payload->segs; i++)
        if (((uintptr_t)payload->iov[i].iov_base | payload->iov[i].iov_len) % PAGE_BYTES)
            return false;
    return true;
}

void waiting_write_list(struct waiting_write *write)
{
    HOLD(&write->io->node->mutex);
    LIST_INSERT_HEAD(&write->io->node->waiting_writes, write, link);
    write->is_listed = true;
}

void waiting_write_end(struct waiting_write *write)
{
    if (!write->is_listed)
        return;
    HOLD(&write->io->node->mutex);
    LIST_REMOVE(write, link);
    write->is_listed = false;
}

static struct waiting_write *successor_locked(const struct waiting_write *write)
{
    struct waiting_write *next = LIST_FIRST(&write->io->node->waiting_writes);

    while (next &&
           (next->result || next->io->fd != write->io->fd || next->in->offset != end_of(write)))
        next = LIST_NEXT(next, link);
    return next;
}

void write_run_gather(struct waiting_write *first, struct write_run *ret_run)
{
    assert(first->result == 0);
    ret_run->count = 0;
    HOLD(&first->io->node->mutex);
    for (struct waiting_write *write = first; write && ret_run->count < WRITE_RUN_MAX;
         write = successor_locked(write))
        ret_run->write[ret_run->count++] = write;
}

bool write_run_write(const struct write_run *run)
{
    const struct waiting_write *first = run->write[0];
    struct iovec iov[WRITE_RUN_MAX * WRITE_SEGS_MAX];
    uint64_t end = first->in->offset;
    int segs = 0;

    for (unsigned i = 0; i < run->count; i++) {
        const struct writev_args *in = run->write[i]->in;
        assert(in->offset == end && run->write[i]->result == 0);
        for (uint32_t seg = 0; seg < in->payload.segs; seg++)
            iov[segs++] = in->payload.iov[seg];
        end = end_of(run->write[i]);
    }
    return env_writev_file(first->io->fd, iov, segs, first->in->offset, ENV_DIRECT) ==
           (ssize_t)(end - first->in->offset);
}

void write_run_finish(const struct write_run *run, const struct iatt *before,
                      const struct iatt *after)
{
    for (unsigned i = 0; i < run->count; i++) {
        struct waiting_write *write = run->write[i];
        write->out->prestat = i == 0 ? *before : run->write[i - 1]->out->poststat;
        write->out->poststat = *after;
        if (i + 1 < run->count)
            write->out->poststat.size = end_of(write);
        write->result = (int)write->in->payload.bytes;
    }
}
