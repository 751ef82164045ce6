/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/writeback.h"

#include "core/env_fs.h"

static void drop_hop(void *fd)
{
    env_drop_pages(*(const int *)fd, 0, 0);
}

void writeback_note_failure(struct node *node, int fd)
{
    assert(fd >= 0);
    node->has_lost_pages = true;
    hop(pool_data(), drop_hop, &fd);
}

int writeback_sync_data(struct node *node, int fd, bool only_data)
{
    const int ret = env_fsync(fd, only_data);

    if (ret < 0)
        writeback_note_failure(node, fd);
    const int earlier = atomic_exchange(&node->sync_error, 0);
    return ret < 0 ? ret : earlier;
}

int writeback_sync_metadata(struct node *node, int fd)
{
    const int ret = env_fsync(fd, false);

    if (ret < 0) {
        node->sync_error = ret;
        writeback_note_failure(node, fd);
    }
    return ret;
}

void writeback_drop_doubted(const struct node *node, int fd, uint64_t offset, uint64_t bytes)
{
    if (node->has_lost_pages)
        env_drop_pages(fd, offset, bytes);
}
