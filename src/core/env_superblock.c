/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_superblock.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "core/env.h"
#include "core/env_fs.h"

#define NO_JOURNAL_TASK "<none>"

/* Opens /sys/fs/TYPE/DEVICE, which exists while the file system is mounted anywhere. */
static int sysfs_open(int fd, const char *type)
{
    char path[NAME_MAX + 32], target[1024];
    struct stat st;

    if (fstat(fd, &st) < 0)
        return -errno;
    snprintf(path, sizeof(path), "/sys/dev/block/%u:%u", major(st.st_dev), minor(st.st_dev));
    const ssize_t bytes = readlink(path, target, sizeof(target));
    if (bytes < 0 || bytes == sizeof(target))
        return bytes < 0 ? -errno : -ENAMETOOLONG;
    target[bytes] = '\0';
    snprintf(path, sizeof(path), "/sys/fs/%s/%.*s", type, NAME_MAX, basename(target));
    const int dir = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    return dir < 0 ? -errno : dir;
}

/* sysfs numbers its inodes with a counter, and does not reuse the numbers of removed ones. */
uint64_t env_superblock_serial(int fd)
{
    const enum env_fs_kind kind = env_fs_kind(fd);
    struct stat st;

    if (kind != ENV_FS_XFS && kind != ENV_FS_EXT4)
        return 0;
    const int dir = sysfs_open(fd, kind == ENV_FS_XFS ? "xfs" : "ext4");
    if (dir < 0)
        return 0;
    const uint64_t serial = fstat(dir, &st) == 0 ? st.st_ino : 0;
    close(dir);
    return serial;
}

int env_ext4_has_journal(int fd)
{
    char task[sizeof(NO_JOURNAL_TASK)] = "";

    AUTO_FD dir = env_fs_kind(fd) == ENV_FS_EXT4 ? sysfs_open(fd, "ext4") : -EOPNOTSUPP;
    if (dir < 0)
        return dir;
    AUTO_FD file = openat(dir, "journal_task", O_RDONLY | O_CLOEXEC);
    if (file < 0 || read(file, task, sizeof(task) - 1) < 0)
        return -errno;
    return strcmp(task, NO_JOURNAL_TASK) != 0;
}

/* The flag is the inode's write hint, which no file system stores and a directory does not use. */
int env_cached_flag_set(int dir)
{
    const uint64_t hint = RWH_WRITE_LIFE_NONE;

    return fcntl(dir, F_SET_RW_HINT, &hint) < 0 ? -errno : 0;
}

bool env_cached_flag_is_set(int dir)
{
    uint64_t hint = 0;

    return fcntl(dir, F_GET_RW_HINT, &hint) == 0 && hint == RWH_WRITE_LIFE_NONE;
}
