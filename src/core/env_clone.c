/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_clone.h"

#include <errno.h>
#include <linux/btrfs.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>

#include "core/env_sim.h"

enum {
    SUBVOLUME_INODE = 256
};

static int control(int fd, unsigned long request, void *arg)
{
    return ioctl(fd, request, arg) < 0 ? -errno : 0;
}

/* btrfs shares blocks only between files that agree on `chattr +C`. */
static int match_no_cow(int from, int to)
{
    int wanted = 0, flags = 0;

    if (control(from, FS_IOC_GETFLAGS, &wanted) < 0 || control(to, FS_IOC_GETFLAGS, &flags) < 0 ||
        !((wanted ^ flags) & FS_NOCOW_FL))
        return -EINVAL;
    flags ^= FS_NOCOW_FL;
    return control(to, FS_IOC_SETFLAGS, &flags);
}

int env_clone_file(int from, int to)
{
    if (env_kind() == ENV_SIM)
        return -EOPNOTSUPP;
    int ret = ioctl(to, FICLONE, from) < 0 ? -errno : 0;
    if (ret == -EINVAL && match_no_cow(from, to) == 0)
        ret = ioctl(to, FICLONE, from) < 0 ? -errno : 0;
    return ret == -ENOTTY ? -EOPNOTSUPP : ret;
}

int env_clone_range(int from, int to, uint64_t offset, uint64_t bytes)
{
    struct file_clone_range range = { from, offset, bytes, offset };

    if (env_kind() == ENV_SIM)
        return -EOPNOTSUPP;
    int ret = control(to, FICLONERANGE, &range);
    if (ret == -EINVAL && match_no_cow(from, to) == 0)
        ret = control(to, FICLONERANGE, &range);
    return ret == -ENOTTY ? -EOPNOTSUPP : ret;
}

int env_share_range(int from, int to, uint64_t offset, uint64_t bytes)
{
    union {
        char space[sizeof(struct file_dedupe_range) + sizeof(struct file_dedupe_range_info)];
        struct file_dedupe_range range;
    } args = { { 0 } };

    if (env_kind() == ENV_SIM)
        return -EOPNOTSUPP;
    args.range.src_offset = args.range.info[0].dest_offset = offset;
    args.range.src_length = bytes;
    args.range.dest_count = 1;
    args.range.info[0].dest_fd = to;
    const int ret = control(from, FIDEDUPERANGE, &args) ?: MIN(args.range.info[0].status, 0);
    return ret == -ENOTTY ? -EOPNOTSUPP : ret;
}

int env_syncfs(int fd)
{
    if (env_kind() != ENV_SIM)
        return syncfs(fd) < 0 ? -errno : 0;
    int ret = env_fsync(fd, false); /* which may meet a fault */
    if (ret == 0)
        sim_disk_sync(sim_self());
    return ret;
}

bool env_is_subvolume(int dir)
{
    struct statfs fs;
    struct stat st;

    return env_kind() != ENV_SIM && fstatfs(dir, &fs) == 0 && fs.f_type == BTRFS_SUPER_MAGIC &&
           fstat(dir, &st) == 0 && st.st_ino == SUBVOLUME_INODE;
}

int env_subvolume_snapshot(int subvolume, int parent, const char *name)
{
    struct btrfs_ioctl_vol_args_v2 args = { .fd = subvolume };

    snprintf(args.name, sizeof(args.name), "%s", name);
    return control(parent, BTRFS_IOC_SNAP_CREATE_V2, &args);
}

int env_subvolume_delete(int parent, const char *name)
{
    struct btrfs_ioctl_vol_args args = { 0 };

    snprintf(args.name, sizeof(args.name), "%s", name);
    return control(parent, BTRFS_IOC_SNAP_DESTROY, &args);
}
