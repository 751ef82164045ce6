/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_extents.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>
#include <unistd.h>

enum {
    BATCH = 256,
    PREFETCH_BYTES = 128 * 1024, /* the kernel ignores what exceeds the disk's largest request */
    CACHESTAT_CALL = 451,        /* since Linux 6.5, on every architecture */
};

static bool is_on(int fd, long magic)
{
    struct statfs fs;

    return fstatfs(fd, &fs) == 0 && fs.f_type == magic;
}

/* --- tmpfs, which has no extents: a page is allocated if it is in memory or swapped out ------- */

/* A count of 0 means all that follow. */
static int64_t pages_held(int fd, uint64_t first, uint64_t count)
{
    const uint64_t page = (uint64_t)getpagesize(), range[2] = { first * page, count * page };
    struct {
        uint64_t cached, dirty, in_writeback, evicted, recently_evicted;
    } pages;

    if (syscall(CACHESTAT_CALL, fd, range, &pages, 0) < 0)
        return -EOPNOTSUPP;
    return (int64_t)(pages.cached + pages.evicted);
}

/* The first page from `at` on that is not as `is_held` says. */
static uint64_t pages_skip(int fd, uint64_t at, bool is_held)
{
    const uint64_t last = INT64_MAX / (uint64_t)getpagesize();
    bool grows = true;

    for (uint64_t step = 1; step > 0 && at < last; step = grows ? step * 2 : step / 2) {
        if (pages_held(fd, at, step) == (is_held ? (int64_t)step : 0))
            at += step;
        else
            grows = false;
    }
    return MIN(at, last);
}

static int tmpfs_extents(int fd, uint64_t offset, struct env_extent *extents, unsigned most)
{
    const uint64_t page = (uint64_t)getpagesize();
    uint64_t at = offset / page;
    int64_t left = pages_held(fd, at, 0);
    unsigned count = 0;

    if (left < 0)
        return (int)left;
    while (left > 0 && count < most) {
        const uint64_t first = pages_skip(fd, at, false), start = MAX(offset, first * page);
        at = pages_skip(fd, first, true);
        if (at == first) /* it has just been freed */
            break;
        extents[count++] = (struct env_extent){ .offset = start, .bytes = at * page - start };
        left -= (int64_t)(at - first);
    }
    return (int)count;
}

/* --- all file systems ------------------------------------------------------------------------- */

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
    if (ioctl(fd, FS_IOC_FIEMAP, map) < 0) {
        const int ret = -errno;
        return is_on(fd, TMPFS_MAGIC) ? tmpfs_extents(fd, offset, extents, most) : ret;
    }
    for (unsigned i = 0; i < map->fm_mapped_extents; i++) {
        const struct fiemap_extent *found = &map->fm_extents[i];
        const uint64_t skipped = offset - MIN(offset, (uint64_t)found->fe_logical);
        if (skipped >= found->fe_length)
            return (int)i;
        extents[i] = (struct env_extent){
            .offset = found->fe_logical + skipped,
            .bytes = found->fe_length - skipped,
            .address = found->fe_physical ? found->fe_physical + skipped : 0,
            .is_shared = found->fe_flags & FIEMAP_EXTENT_SHARED,
            .is_written = !(found->fe_flags & (FIEMAP_EXTENT_UNWRITTEN | FIEMAP_EXTENT_DELALLOC)),
            .is_delayed = found->fe_flags & FIEMAP_EXTENT_DELALLOC,
        };
    }
    return (int)map->fm_mapped_extents;
}

bool env_only_speculates(int fd)
{
    struct fsxattr attributes;

    return is_on(fd, XFS_SUPER_MAGIC) && ioctl(fd, FS_IOC_FSGETXATTR, &attributes) == 0 &&
           !(attributes.fsx_xflags & FS_XFLAG_PREALLOC);
}

void env_drop_speculation(int fd)
{
    struct eofblocks { /* xfs_fs_eofblocks, whose header belongs to xfsprogs */
        uint32_t version, flags;
        uint64_t unused[15];
    } request = { .version = 1, .flags = 1 /* wait */ };

    (void)!ioctl(fd, _IOR('X', 58, struct eofblocks), &request); /* XFS frees them later too */
}

void env_hasten_frees(int fd)
{
    (void)!ioctl(fd, BTRFS_IOC_SYNC); /* unlike syncfs, it wakes the cleaner of subvolumes */
}

void env_drop_reserved_pages(int fd, uint64_t offset)
{
    AUTO_FREE struct env_extent *extents = calloc(BATCH, sizeof(*extents));
    const int count = extents ? env_extents(fd, offset, extents, BATCH) : 0;

    for (int i = 0; i < count; i++)
        if (!extents[i].is_written && !extents[i].is_delayed) /* it is only advice */
            (void)posix_fadvise(fd, (off_t)extents[i].offset, (off_t)extents[i].bytes,
                                POSIX_FADV_DONTNEED);
}

void env_prefetch(int fd, uint64_t offset, uint64_t bytes)
{
    for (uint64_t done = 0; done < bytes; done += PREFETCH_BYTES) /* it is only advice */
        (void)posix_fadvise(fd, (off_t)(offset + done), (off_t)MIN(bytes - done, PREFETCH_BYTES),
                            POSIX_FADV_WILLNEED);
}
