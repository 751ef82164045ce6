/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* SEEK_DATA would wait for a commit of the pool. Reading is cheap, because ZFS itself must read a
 * record to change a part of it. */
#include "xlators/storage/posix/write_edges.h"

#include <stdlib.h>

#include "fop/holes.h"
#include "xlators/storage/posix/fdstate.h"

enum {
    SAMPLE_BYTES = 4096
};

static bool has_data(int fd, uint64_t offset, size_t bytes)
{
    AUTO_FREE void *data = malloc(bytes);
    const ssize_t ret = data ? env_readv_file(fd, &(struct iovec){ data, bytes }, 1, offset, 0) : 0;

    return ret > 0 && !is_zeros(data, (size_t)ret);
}

/* If it cannot be read, it counts as a hole. */
static bool is_stored(struct posix *posix, struct inode *inode, uint32_t record_bytes,
                      uint64_t offset)
{
    AUTO(fd) fd = fd_anonymous(inode); /* the writer's may be write-only or direct */
    IO io = {};

    return fd && io_begin(posix, fd, 0, &io) == 0 &&
           (has_data(io.fd, offset - offset % SAMPLE_BYTES, SAMPLE_BYTES) ||
            has_data(io.fd, offset - offset % record_bytes, record_bytes));
}

static void edges_share(const struct running_write *payer, struct running_write *write)
{
    const bool has_first = payer->first <= write->first && write->first <= payer->last;
    const bool has_last = payer->first <= write->last && write->last <= payer->last;

    write->edges.is_first_stored |= has_first;
    write->edges.is_last_stored |= has_last;
    write->edges.is_shared |= has_first || has_last;
}

static struct write_edges running_write_begin(struct node *node, struct running_write *write)
{
    const struct running_write *other;

    HOLD(&node->mutex);
    LIST_FOREACH(other, &node->running_writes, link)
    {
        if (other->has_looked)
            edges_share(other, write);
    }
    write->node = node;
    LIST_INSERT_HEAD(&node->running_writes, write, link);
    return write->edges;
}

/* The first to have looked at a record pays for it. Only that one cannot have seen the data of
 * a write beside it. */
static struct write_edges running_write_settle(struct running_write *write, struct write_edges seen)
{
    struct running_write *other;

    HOLD(&write->node->mutex);
    write->has_looked = true;
    LIST_FOREACH(other, &write->node->running_writes, link)
    {
        if (!other->has_looked)
            edges_share(write, other);
    }
    write->edges.is_first_stored |= seen.is_first_stored;
    write->edges.is_last_stored |= seen.is_last_stored;
    return write->edges;
}

void running_write_end(struct running_write *write)
{
    if (!write->node)
        return;
    HOLD(&write->node->mutex);
    LIST_REMOVE(write, link);
}

struct write_edges write_edges_find(struct posix *posix, struct node *node, const struct iatt *pre,
                                    uint64_t offset, uint64_t bytes, struct running_write *write)
{
    const uint32_t record = block_estimates_record(posix->estimates, pre);
    const uint64_t last = offset + bytes - 1;

    /* A file without holes is charged its size in any case. */
    if (!record || bytes == 0 || pre->blocks * S_BLKSIZE >= pre->size)
        return (struct write_edges){ 0 };
    write->first = offset / record;
    write->last = last / record;
    struct write_edges edges = running_write_begin(node, write);
    if (!edges.is_first_stored && (offset % record || bytes < record))
        edges.is_first_stored = is_stored(posix, node->inode, record, offset);
    if (write->last > write->first && !edges.is_last_stored && (last + 1) % record)
        edges.is_last_stored = is_stored(posix, node->inode, record, last);
    return running_write_settle(write, edges);
}
