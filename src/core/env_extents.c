/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_extents.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <sys/ioctl.h>

enum {
    BATCH = 256,
    PREFETCH_BYTES = 128 * 1024, /* the kernel ignores what exceeds the disk's largest request */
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

int env_extents(int fd, uint64_t offset, struct env_extent *extents, unsigned most)
{
    AUTO_FREE struct fiemap *map = calloc(1, sizeof(*map) + most * sizeof(*map->fm_extents));

    if (!map)
        return -ENOMEM;
    map->fm_start = offset;
    map->fm_length = FIEMAP_MAX_OFFSET - offset;
    map->fm_extent_count = most;
    if (ioctl(fd, FS_IOC_FIEMAP, map) < 0)
        return -errno;
    for (unsigned i = 0; i < map->fm_mapped_extents; i++) {
        const struct fiemap_extent *found = &map->fm_extents[i];
        const uint64_t skipped = offset - MIN(offset, (uint64_t)found->fe_logical);
        if (skipped >= found->fe_length)
            return (int)i;
        extents[i] = (struct env_extent){ found->fe_logical + skipped, found->fe_length - skipped,
                                          found->fe_physical ? found->fe_physical + skipped : 0,
                                          (found->fe_flags & FIEMAP_EXTENT_SHARED) != 0 };
    }
    return (int)map->fm_mapped_extents;
}

void env_prefetch(int fd, uint64_t offset, uint64_t bytes)
{
    for (uint64_t done = 0; done < bytes; done += PREFETCH_BYTES) /* it is only advice */
        (void)posix_fadvise(fd, (off_t)(offset + done), (off_t)MIN(bytes - done, PREFETCH_BYTES),
                            POSIX_FADV_WILLNEED);
}
