/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/snapshots/repair/space.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "brick/contents.h"
#include "brick/layout.h"
#include "core/env.h"
#include "core/env_clone.h"
#include "core/env_extents.h"
#include "core/uuid.h"
#include "fop/keys.h"
#include "mgmt/base/store_dir.h"

enum {
    BUCKETS = 1 << 16, /* .glusterfs/00/00 to ff/ff */
    INODE_BYTES = 1024,
    SECTOR_BYTES = 512,
    RANGE_BYTES = 1 << 20,
    PROBES_MAX = 16,  /* ranges of a file */
    EXTENTS_MAX = 32, /* of a range */
};

static int bucket_open(int root, uint32_t bucket)
{
    char digits[sizeof("0000")], path[BRICK_HANDLE_PATH_SIZE];

    snprintf(digits, sizeof(digits), "%04x", (uint16_t)bucket);
    brick_handle_path(digits, path);
    *strrchr(path, '/') = '\0';
    return brick_folder_open(root, path);
}

static bool is_hex_pair(const char *name)
{
    return strspn(name, "0123456789abcdef") == 2 && !name[2];
}

/* A handle may also be a FIFO or a device, which must not be opened. */
static int file_open(int dir, const char *name, uint64_t *ret_size)
{
    struct stat st;

    if (dir < 0 || env_fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(st.st_mode))
        return -ENOENT;
    *ret_size = (uint64_t)st.st_size;
    return env_openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NOATIME | O_NONBLOCK | O_CLOEXEC, 0);
}

/* --- measuring -------------------------------------------------------------------------------- */

struct sample {
    struct copy_size size;
    uint64_t until_ns, seen, measured; /* buckets */
    int brick;
    bool is_below_top;
};

static bool range_is_shared(int own, int other, uint64_t offset)
{
    const uint64_t end = offset + RANGE_BYTES;
    struct env_extent ours, theirs;

    for (unsigned i = 0; i < EXTENTS_MAX && offset < end; i++) {
        if (env_extents(own, offset, &ours, 1) <= 0 || ours.offset >= end)
            return i > 0;
        if (!ours.is_shared || env_extents(other, offset, &theirs, 1) <= 0 ||
            ours.offset != theirs.offset || ours.address != theirs.address)
            return false;
        offset = ours.offset + MIN(ours.bytes, theirs.bytes);
    }
    return true;
}

/* Only whole ranges count, because a rebuilt copy shares no smaller ones. */
static double shared_part(int brick, int dir, const char *name)
{
    char path[BRICK_HANDLE_PATH_SIZE];
    unsigned probes = 0, shared = 0;
    uint64_t size = 0;

    if (strlen(name) != UUID_TEXT_SIZE - 1)
        return 0;
    brick_handle_path(name, path);
    AUTO_FD other = file_open(brick, path, &size);
    AUTO_FD own = other < 0 ? other : file_open(dir, name, &size);
    for (uint64_t at = 0; own >= 0 && at < size; probes++) {
        const int64_t data = env_lseek(own, (int64_t)at, SEEK_DATA);
        if (data < 0)
            break;
        shared += range_is_shared(own, other, (uint64_t)(data - data % RANGE_BYTES));
        at = (uint64_t)data + MAX(size / PROBES_MAX, (uint64_t)RANGE_BYTES);
    }
    return (double)shared / MAX(probes, 1U);
}

static int handle_measure(int dir, const char *name, bool is_directory, void *arg)
{
    struct sample *sample = arg;
    struct stat st;

    if (is_directory || env_fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return 0;
    const uint64_t bytes = (uint64_t)st.st_blocks * SECTOR_BYTES;
    sample->size.bytes += bytes + INODE_BYTES;
    sample->size.inode_bytes += INODE_BYTES;
    sample->size.shared_bytes += (uint64_t)((double)bytes * shared_part(sample->brick, dir, name));
    return 0;
}

static int level_measure(int dir, const char *name, bool is_directory, void *arg)
{
    struct sample *sample = arg;

    if (!is_directory || !is_hex_pair(name))
        return 0;
    sample->seen += sample->is_below_top;
    if (sample->is_below_top && sample->measured > 0 && env_now_ns() >= sample->until_ns)
        return 0;
    AUTO_FD below = brick_folder_open(dir, name);
    if (below < 0)
        return below;
    sample->measured += sample->is_below_top;
    if (sample->is_below_top)
        return dir_each(below, handle_measure, sample);
    sample->is_below_top = true;
    const int ret = dir_each(below, level_measure, sample);
    sample->is_below_top = false;
    return ret;
}

/* gfids are random, so any buckets are a fair sample. */
int space_measure(int root, int brick, uint64_t until_ns, struct copy_size *ret_size)
{
    struct sample sample = { .until_ns = until_ns, .brick = brick };
    AUTO_FD store = brick_folder_open(root, BRICK_STORE);
    const int ret = store < 0 ? store : dir_each(store, level_measure, &sample);
    const double factor = (double)sample.seen / (double)MAX(sample.measured, 1);

    ret_size->bytes = (uint64_t)((double)sample.size.bytes * factor);
    ret_size->shared_bytes = (uint64_t)((double)sample.size.shared_bytes * factor);
    ret_size->inode_bytes = (uint64_t)((double)sample.size.inode_bytes * factor);
    return ret;
}

/* --- sharing ---------------------------------------------------------------------------------- */

/* The copy does not change, so its handles are listed in the same order each time. */
struct position {
    uint64_t bucket, handle, other, offset;
};

struct sharing {
    struct position at;
    uint64_t handle, until_ns;
    const int *others;
    size_t count;
};

static int file_share(struct sharing *sharing, int dir, const char *name)
{
    struct position *at = &sharing->at;
    uint64_t own_size = 0, other_size = 0;
    AUTO_FD other_dir = bucket_open(sharing->others[at->other], (uint32_t)at->bucket);
    AUTO_FD other = file_open(other_dir, name, &other_size);
    AUTO_FD own = other < 0 ? other : file_open(dir, name, &own_size);
    const uint64_t size = MIN(own_size, other_size);

    for (; own >= 0 && at->offset < size; at->offset += RANGE_BYTES) {
        if (env_now_ns() >= sharing->until_ns)
            return -EAGAIN;
        const int64_t data = env_lseek(own, (int64_t)at->offset, SEEK_DATA);
        if (data < 0 || (uint64_t)data >= size)
            break;
        at->offset = (uint64_t)(data - data % RANGE_BYTES);
        /* Other errors concern this range alone: the live file may have shrunk. */
        const int ret = env_share_range(other, own, at->offset,
                                        MIN(size - at->offset, RANGE_BYTES));
        if (ret == -EOPNOTSUPP)
            return ret;
    }
    return 0;
}

static int handle_share(int dir, const char *name, bool is_directory, void *arg)
{
    struct sharing *sharing = arg;
    struct position *at = &sharing->at;

    if (is_directory || sharing->handle++ < at->handle)
        return 0;
    for (; at->other < sharing->count; at->other++, at->offset = 0) {
        const int ret = file_share(sharing, dir, name);
        if (ret < 0)
            return ret;
    }
    *at = (struct position){ .bucket = at->bucket, .handle = sharing->handle };
    return env_now_ns() >= sharing->until_ns ? -EAGAIN : 0;
}

int space_share(int slot, int root, const int *others, size_t count, uint64_t until_ns)
{
    struct sharing sharing = { .until_ns = until_ns, .others = others, .count = count };
    struct position *at = &sharing.at;

    if (env_fgetxattr(slot, SHARED_UNTIL_XATTR, at, sizeof(*at)) != sizeof(*at))
        *at = (struct position){ 0 };
    for (; at->bucket < BUCKETS; *at = (struct position){ .bucket = at->bucket + 1 }) {
        AUTO_FD dir = bucket_open(root, (uint32_t)at->bucket);
        sharing.handle = 0;
        const int ret = dir < 0 ? 0 : dir_each(dir, handle_share, &sharing);
        if (ret == -EAGAIN)
            return env_fsetxattr(slot, SHARED_UNTIL_XATTR, at, sizeof(*at), 0) ?: ret;
        if (ret < 0)
            return ret;
    }
    return 0;
}
