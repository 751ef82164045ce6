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

struct write_edges write_edges_find(struct posix *posix, struct inode *inode,
                                    const struct iatt *pre, uint64_t offset, uint64_t bytes)
{
    const uint32_t record = block_estimates_record(posix->estimates, pre);
    const uint64_t last = offset + bytes - 1;
    struct write_edges edges = { 0 };

    /* A file without holes is charged its size in any case. */
    if (!record || bytes == 0 || pre->blocks * S_BLKSIZE >= pre->size)
        return edges;
    if (offset % record || bytes < record)
        edges.is_first_stored = is_stored(posix, inode, record, offset);
    if ((last + 1) % record && last / record > offset / record)
        edges.is_last_stored = is_stored(posix, inode, record, last);
    return edges;
}
