/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Lets a frontend read from a block's leased descriptor without passing the graph. Holes, the end
 * of the file and ranges that span blocks are left to read.c. */
#include <fcntl.h>

#include "graph/leases/held_lease.h"
#include "xlators/features/shard/shard.h"

static struct held_lease *shard_find(struct xlator *xl, struct fd *fd, struct lease_query *query)
{
    struct shard_op op = { .xl = xl, .shard = xl->state, .file = slot_get(&fd->inode->slots, xl) };
    const uint64_t block_size = op.file ? op.file->block_size : 0;

    if (!block_size || query->right != BYPASS_READ || fd->is_void ||
        (fd->flags & O_ACCMODE) == O_WRONLY)
        return NULL;
    const uint64_t index = query->offset / block_size, offset = query->offset % block_size;
    query->stat = shard_stat_cached(&op);
    if (offset + query->bytes > block_size || query->offset + query->bytes >= query->stat.size)
        return NULL;
    AUTO(fd) block = index == 0 ? fd_ref(fd) : shard_block_cached(&op, index);
    query->offset = offset;
    query->is_part = true;
    return block ? held_lease_find(first_child(xl), block, query) : NULL;
}

const struct lease_ops shard_lease_ops = { .find = shard_find };
