/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_fs.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "core/env.h"
#include "core/env_superblock.h"

enum {
    ZFS_MAGIC = 0x2fc12fc1
};

enum env_fs_kind env_fs_kind(int fd)
{
    struct statfs fs;

    if (env_kind() == ENV_SIM || fstatfs(fd, &fs) < 0)
        return ENV_FS_OTHER;
    if (fs.f_type == XFS_SUPER_MAGIC)
        return ENV_FS_XFS;
    if (fs.f_type == EXT4_SUPER_MAGIC)
        return ENV_FS_EXT4;
    if ((uint32_t)fs.f_type == BTRFS_SUPER_MAGIC)
        return ENV_FS_BTRFS;
    return fs.f_type == ZFS_MAGIC ? ENV_FS_ZFS : ENV_FS_OTHER;
}

/* Before Linux 5.17 it ignored errors of the journal. tmpfs has nothing to write. */
bool env_syncfs_is_reliable(int fd)
{
    struct utsname system;
    struct statfs fs;

    if (env_kind() == ENV_SIM)
        return true;
    return uname(&system) == 0 && strverscmp(system.release, "5.17") >= 0 &&
           fstatfs(fd, &fs) == 0 &&
           (fs.f_type == XFS_SUPER_MAGIC || fs.f_type == EXT4_SUPER_MAGIC ||
            (uint32_t)fs.f_type == BTRFS_SUPER_MAGIC || fs.f_type == TMPFS_MAGIC);
}

/* XFS, ext4 and the simulator's disks commit their journals in order, and tmpfs has nothing to
 * commit. The fsync of btrfs, ZFS and ext4 without a journal covers only the one inode. */
bool env_commits_in_order(int fd)
{
    struct statfs fs;

    if (env_kind() == ENV_SIM)
        return true;
    return fstatfs(fd, &fs) == 0 && (fs.f_type == XFS_SUPER_MAGIC || fs.f_type == TMPFS_MAGIC ||
                                     env_ext4_has_journal(fd) > 0);
}

int env_commit_metadata(int dir)
{
    struct statfs fs;
    uint64_t transaction;

    if (env_commits_in_order(dir))
        return env_utimensat(dir, ".", NULL, 0) ?: env_fsync(dir, false);
    if (fstatfs(dir, &fs) < 0)
        return -errno;
    if (fs.f_type == EXT4_SUPER_MAGIC) /* its last blocks follow syncfs's flush of the disk */
        return syncfs(dir) < 0 ? -errno : env_fsync(dir, false);
    if ((uint32_t)fs.f_type != BTRFS_SUPER_MAGIC)
        return syncfs(dir) < 0 ? -errno : 0;
    /* Unlike syncfs, this does not wait for other files' data. */
    if (ioctl(dir, BTRFS_IOC_START_SYNC, &transaction) < 0 ||
        ioctl(dir, BTRFS_IOC_WAIT_SYNC, &transaction) < 0)
        return -errno;
    return env_utimensat(dir, ".", NULL, 0); /* EROFS if the transaction was aborted */
}

ssize_t env_readv_rest(int fd, const struct iovec *iov, int count, uint64_t offset, size_t done,
                       int env_flags)
{
    size_t start = 0;

    for (int i = 0; i < count; start += iov[i++].iov_len) {
        assert(done >= start);
        while (done < start + iov[i].iov_len) {
            const struct iovec rest = { (char *)iov[i].iov_base + (done - start),
                                        start + iov[i].iov_len - done };
            const ssize_t got = env_readv_file(fd, &rest, 1, offset + done, env_flags);
            if (got == 0 || got == -EINVAL) /* O_DIRECT is unaligned only at the end of the file */
                return (ssize_t)done;
            if (got < 0)
                return got;
            done += (size_t)got;
        }
    }
    return (ssize_t)done;
}

void env_drop_pages(int fd, uint64_t offset, uint64_t bytes)
{
    if (env_kind() != ENV_SIM) /* it fails only for what has no pages */
        (void)posix_fadvise(fd, (off_t)offset, (off_t)bytes, POSIX_FADV_DONTNEED);
}

int env_rename_noreplace(int from_dir, const char *from, int to_dir, const char *to)
{
    struct stat st;

    int ret = env_renameat2(from_dir, from, to_dir, to, RENAME_NOREPLACE);
    if (ret != -EINVAL)
        return ret;
    ret = env_fstatat(to_dir, to, &st, AT_SYMLINK_NOFOLLOW);
    if (ret != -ENOENT)
        return ret < 0 ? ret : -EEXIST;
    return env_renameat2(from_dir, from, to_dir, to, 0);
}

pid_t env_thread_id(void)
{
    return gettid();
}

bool env_process_has_thread(pid_t process, pid_t thread)
{
    return tgkill(process, thread, 0) == 0 || errno == EPERM; /* signal 0 is not sent */
}

/* Linux has no call that reports a freeze. Writers wait for its end on a per-CPU semaphore, and
 * a thread that waits for a disk does not. */
bool env_thread_awaits_thaw(pid_t thread)
{
    char path[64], function[64] = "";

    snprintf(path, sizeof(path), "/proc/self/task/%d/wchan", (int)thread);
    AUTO_FD fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && read(fd, function, sizeof(function) - 1) > 0 &&
           strstr(function, "percpu_rwsem_wait") != NULL;
}

void env_start_writeback(int fd, uint64_t offset, uint64_t bytes)
{
    if (env_kind() != ENV_SIM)
        (void)sync_file_range(fd, (off_t)offset, (off_t)bytes, SYNC_FILE_RANGE_WRITE);
}
