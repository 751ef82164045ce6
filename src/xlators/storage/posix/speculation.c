/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/speculation.h"

#include <fcntl.h>

#include "core/env_extents.h"
#include "fop/glusterfs_writers.h"

void speculation_begin(const struct posix *posix, struct node *node, const struct dict *xdata)
{
    if (posix->fs_kind != ENV_FS_XFS || node->speculation != SPECULATION_IGNORED ||
        !dict_get(xdata, SHARD_WRITE_KEY))
        return;
    HOLD(&node->mutex);
    node->speculation = SPECULATION_POSSIBLE;
    node->last_valid = false;
}

void speculation_suspect(struct node *node)
{
    if (node->speculation != SPECULATION_IGNORED)
        node->speculation = SPECULATION_POSSIBLE;
}

void speculation_settle(struct node *node)
{
    if (node->speculation == SPECULATION_POSSIBLE && !node->had_speculation)
        node->speculation = SPECULATION_HARMLESS;
}

/* Returns whether the attributes had counted blocks beyond the end. */
static bool tail_subtract(int fd, struct iatt *stat)
{
    const uint64_t before = stat->blocks;
    struct stat st;

    if (before == 0 || env_fstat(fd, &st) < 0)
        return false;
    const uint64_t block = (uint64_t)st.st_blksize;
    const int64_t bytes = env_allocated_bytes(fd,
                                              ((uint64_t)st.st_size + block - 1) / block * block,
                                              INT64_MAX);
    if (bytes > 0)
        stat->blocks = MIN(before, (uint64_t)MAX(st.st_blocks - bytes / S_BLKSIZE, 0));
    return stat->blocks < before;
}

void speculation_hide(struct node *node, int fd, struct iatt *stat)
{
    if (node->speculation == SPECULATION_POSSIBLE)
        node->had_speculation = tail_subtract(fd, stat);
}

void speculation_hide_at(const struct posix *posix, const struct object *object, struct iatt *stat)
{
    if (posix->fs_kind != ENV_FS_XFS || !S_ISREG(stat->mode))
        return;
    AUTO_FD fd = object_open(object, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0)
        tail_subtract(fd, stat);
}
