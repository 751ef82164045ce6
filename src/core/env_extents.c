/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_extents.h"

#include <errno.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <sys/ioctl.h>

enum {
    BATCH = 256
};

int64_t env_allocated_bytes(int fd, uint64_t start, uint64_t end)
{
    AUTO_FREE struct fiemap *map = calloc(1, sizeof(*map) + BATCH * sizeof(*map->fm_extents));
    uint64_t bytes = 0;

    if (!map)
        return -ENOMEM;
    do {
        map->fm_start = start;
        map->fm_length = end - start;
        map->fm_extent_count = BATCH;
        if (ioctl(fd, FS_IOC_FIEMAP, map) < 0)
            return -errno;
        for (unsigned i = 0; i < map->fm_mapped_extents; i++) {
            const struct fiemap_extent *extent = &map->fm_extents[i];
            const uint64_t from = MAX(start, (uint64_t)extent->fe_logical);
            start = MIN(end, (uint64_t)(extent->fe_logical + extent->fe_length));
            bytes += start - MIN(from, start);
        }
    } while (map->fm_mapped_extents == BATCH && start < end);
    return (int64_t)bytes;
}
