/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LD_PRELOAD: statx as before Linux 6.8, where a disk that is mounted again gets its old ID. */
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    MOUNT_ID_UNIQUE = 0x4000,
    REUSED_ID = 42
};

int statx(int dir, const char *path, int flags, unsigned mask, struct statx *result)
{
    const int ret = (int)syscall(SYS_statx, dir, path, flags, mask & ~MOUNT_ID_UNIQUE, result);

    if (ret == 0 && (mask & MOUNT_ID_UNIQUE))
        result->stx_mnt_id = REUSED_ID;
    return ret;
}
