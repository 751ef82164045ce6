/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A record is one write to a file that is open for appending: the file system puts one behind the
 * other, and neither a lock nor a queue is needed. */
#include "xlators/mount/fuse/kernel/traffic.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "core/env.h"

struct record {
    char direction;
    uint32_t parts;
    uint32_t time_bytes;
    uint64_t seconds;
    uint32_t nanoseconds;
    uint32_t mark_bytes;
    char mark[8];
} __attribute__((packed));
static_assert(sizeof(struct record) == 33, "as GlusterFS writes it");

static int old_remove(const char *path)
{
    struct stat stat_buf;
    int ret = env_fstatat(AT_FDCWD, path, &stat_buf, AT_SYMLINK_NOFOLLOW);

    if (ret == -ENOENT)
        return 0;
    if (ret == 0 && !S_ISREG(stat_buf.st_mode)) /* /dev/null stays */
        return -EEXIST;
    return ret < 0 ? ret : env_unlinkat(AT_FDCWD, path, 0);
}

int traffic_begin(struct fuse *fuse)
{
    const char *path = fuse->options.dump_fuse;

    if (!path)
        return 0;
    int ret = old_remove(path);
    if (ret == 0) /* 0600: it has everybody's data */
        ret = env_openat(AT_FDCWD, path, O_WRONLY | O_APPEND | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (ret < 0) {
        log_error(fuse->xl, ret, "dump-fuse: cannot create %s", path);
        return ret;
    }
    fuse->copy = ret;
    fuse->is_copied = true;
    return 0;
}

void traffic_end(struct fuse *fuse)
{
    fuse->is_copied = false;
    if (fuse->copy > 0)
        env_close(fuse->copy);
    fuse->copy = 0;
}

void traffic_write(struct fuse *fuse, enum traffic_direction direction, const struct iovec *iov,
                   int count)
{
    struct timespec now = env_wallclock();
    struct record record = {
        .direction = (char)direction,
        .parts = 3,
        .time_bytes = 16,
        .seconds = (uint64_t)now.tv_sec,
        .nanoseconds = (uint32_t)now.tv_nsec,
        .mark_bytes = 12,
        .mark = { 'G', 'L', 'U', 'S', 'T', 'E', 'R', (char)0xf5 },
    };
    struct iovec all[2 + PAYLOAD_SEGS_MAX] = { { &record, sizeof(record) } };
    size_t bytes = sizeof(record);

    assert(count <= 1 + PAYLOAD_SEGS_MAX);
    memcpy(all + 1, iov, (size_t)count * sizeof(*iov));
    for (int i = 0; i < count; i++)
        bytes += iov[i].iov_len;
    ssize_t ret = env_pwritev(fuse->copy, all, count + 1, 0, 0);
    if (ret != (ssize_t)bytes && atomic_exchange(&fuse->is_copied, false))
        log_error(fuse->xl, ret < 0 ? (int)ret : -ENOSPC,
                  "dump-fuse: no longer writing to %s; the mount continues",
                  fuse->options.dump_fuse);
}
