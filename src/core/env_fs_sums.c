/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_fs_sums.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "core/env.h"
#include "core/env_extents.h"
#include "core/env_fs.h"
#include "core/env_local.h"

enum {
    TABLE_AHEAD_BYTES = 256 * 1024
};

/* The kernel's ABI. Its header comes only with xfsprogs. */
struct xfs_handle_request {
    uint32_t fd;
    void *path;
    uint32_t flags;
    void *handle;
    uint32_t handle_bytes;
    void *ret_handle;
    uint32_t *ret_handle_bytes;
};
#define XFS_FD_TO_HANDLE _IOWR('X', 106, struct xfs_handle_request)
#define XFS_OPEN_BY_HANDLE _IOWR('X', 107, struct xfs_handle_request)

/* `nodatacow` shows as `nodatasum` too. */
static bool mount_has_sums(uint64_t mount_id)
{
    FILE *mounts = fopen("/proc/self/mountinfo", "re");
    AUTO_FREE char *line = NULL;
    size_t capacity = 0;
    bool has_sums = false;

    if (!mounts)
        return false;
    while (getline(&line, &capacity, mounts) > 0)
        if (strtoull(line, NULL, 10) == mount_id)
            has_sums = !strstr(line, "nodatasum");
    fclose(mounts);
    return has_sums;
}

bool env_fs_checks_data(int dir)
{
    const enum env_fs_kind kind = env_fs_kind(dir);
    struct statx stx;
    int flags = 0;

    if (kind != ENV_FS_BTRFS)
        return kind == ENV_FS_ZFS;
    return ioctl(dir, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_NOCOW_FL) &&
           env_statx(dir, "", AT_EMPTY_PATH, STATX_MNT_ID, &stx) == 0 &&
           (stx.stx_mask & STATX_MNT_ID) && mount_has_sums(stx.stx_mnt_id);
}

/* XFS opens a handle for "invisible" I/O. */
int env_xfs_stop_times(int dir, int fd)
{
    uint64_t handle[16];
    struct xfs_handle_request request = {
        .fd = (uint32_t)fd, .flags = O_RDWR | O_NOATIME, .handle = handle, .ret_handle = handle
    };

    request.ret_handle_bytes = &request.handle_bytes;
    if (ioctl(fd, XFS_FD_TO_HANDLE, &request) < 0)
        return fd;
    const int reopened = ioctl(dir, XFS_OPEN_BY_HANDLE, &request);
    if (reopened < 0)
        return fd;
    (void)!fcntl(reopened, F_SETFD, FD_CLOEXEC); /* it cannot fail */
    env_close(fd);
    return reopened;
}

struct table_part {
    int fd;
    uint64_t offset;
};

static void table_prefetch(void *arg)
{
    const struct table_part *part = arg;

    env_prefetch(part->fd, part->offset, TABLE_AHEAD_BYTES);
}

ssize_t env_read_table(int fd, const struct iovec *iov, uint64_t offset)
{
    if (fiber_self() && env_kind() != ENV_SIM) {
        const ssize_t bytes = env_read_cached(fd, iov, offset);
        if (bytes == 0 || bytes == (ssize_t)iov->iov_len)
            return bytes;
        if (bytes == -EAGAIN)
            hop(pool_data(), table_prefetch, &(struct table_part){ fd, offset });
    }
    return env_preadv(fd, iov, 1, offset);
}
