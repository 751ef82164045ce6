/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_fs_sums.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "core/env.h"
#include "core/env_fs.h"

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
