/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Files and names: the system calls themselves. Who must not wait calls them inside hop. */
#include <errno.h>
#include <grp.h>
#include <linux/fs.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>

#include "core/env_internal.h"

int env_openat(int dir, const char *path, int flags, mode_t mode)
{
    return (int)env_watched(openat(dir, path, flags | O_CLOEXEC, mode), .deed = DEED_OPEN,
                            .fd = dir, .path = path, .flags = flags);
}

/* RESOLVE_CACHED also fails while any other process mounts, and no seed may depend on that. */
static long resolved_open(int dir, const char *path, struct open_how *how)
{
    long ret = syscall(SYS_openat2, dir, path, how, sizeof(*how));

    if (ret < 0 && errno == EAGAIN && env_kind() == ENV_SIM) {
        how->resolve &= ~(uint64_t)RESOLVE_CACHED;
        ret = syscall(SYS_openat2, dir, path, how, sizeof(*how));
        errno = ret < 0 ? EAGAIN : errno; /* its disks cache every name, and no absent one */
    }
    return ret;
}

int env_openat2(int dir, const char *path, uint64_t flags, uint64_t mode, uint64_t resolve)
{
    struct open_how how = { .flags = flags | O_CLOEXEC, .mode = mode, .resolve = resolve };
    return (int)env_watched(resolved_open(dir, path, &how), .deed = DEED_OPEN, .fd = dir,
                            .path = path, .flags = (int)flags);
}

int env_dup(int fd)
{
    return (int)env_watched(fcntl(fd, F_DUPFD_CLOEXEC, 0), .deed = DEED_OPEN, .fd = fd,
                            .path = ".");
}

int env_fstat(int fd, struct stat *ret_stat)
{
    return (int)env_watched(fstat(fd, ret_stat), .deed = DEED_STAT, .fd = fd, .stat = ret_stat);
}

int env_fstatat(int dir, const char *path, struct stat *ret_stat, int flags)
{
    return (int)env_watched(fstatat(dir, path, ret_stat, flags), .deed = DEED_STAT, .fd = dir,
                            .path = path, .stat = ret_stat);
}

int env_statx(int dir, const char *path, int flags, unsigned mask, struct statx *ret_statx)
{
    return (int)env_watched(statx(dir, path, flags, mask, ret_statx), .deed = DEED_STAT, .fd = dir,
                            .path = path, .statx = ret_statx);
}

int env_fstat_timeless(int fd, struct stat *ret_stat)
{
    const unsigned mask = STATX_BASIC_STATS & ~(STATX_ATIME | STATX_MTIME | STATX_CTIME);
    struct statx st;

    int ret = env_statx(fd, "", AT_EMPTY_PATH, mask, &st);
    if (ret < 0)
        return ret;
    *ret_stat = (struct stat){
        .st_dev = makedev(st.stx_dev_major, st.stx_dev_minor),
        .st_rdev = makedev(st.stx_rdev_major, st.stx_rdev_minor),
        .st_ino = st.stx_ino, .st_mode = st.stx_mode, .st_nlink = st.stx_nlink,
        .st_uid = st.stx_uid, .st_gid = st.stx_gid, .st_size = (off_t)st.stx_size,
        .st_blksize = st.stx_blksize, .st_blocks = (blkcnt_t)st.stx_blocks,
    };
    return 0;
}

int env_fstatvfs(int fd, struct statvfs *ret_statvfs)
{
    return (int)env_watched(fstatvfs(fd, ret_statvfs), .deed = DEED_LOOK, .fd = fd);
}

int env_mkdirat(int dir, const char *path, mode_t mode)
{
    return (int)env_watched(mkdirat(dir, path, mode), .deed = DEED_MAKE, .fd = dir, .path = path);
}

int env_mknodat(int dir, const char *path, mode_t mode, dev_t dev)
{
    return (int)env_watched(mknodat(dir, path, mode, dev), .deed = DEED_MAKE, .fd = dir,
                            .path = path);
}

int env_symlinkat(const char *target, int dir, const char *path)
{
    return (int)env_watched(symlinkat(target, dir, path), .deed = DEED_MAKE, .fd = dir,
                            .path = path);
}

ssize_t env_readlinkat(int dir, const char *path, char *buffer, size_t size)
{
    return env_watched(readlinkat(dir, path, buffer, size), .deed = DEED_LOOK, .fd = dir,
                       .path = path);
}

int env_linkat(int from_dir, const char *from, int to_dir, const char *to, int flags)
{
    return (int)env_watched(linkat(from_dir, from, to_dir, to, flags), .deed = DEED_LINK,
                            .fd = from_dir, .path = from, .to_fd = to_dir, .to_path = to,
                            .flags = flags);
}

int env_unlinkat(int dir, const char *path, int flags)
{
    return (int)env_watched(unlinkat(dir, path, flags), .deed = DEED_UNLINK, .fd = dir,
                            .path = path, .flags = flags);
}

int env_renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
    return (int)env_watched(renameat2(from_dir, from, to_dir, to, flags), .deed = DEED_RENAME,
                            .fd = from_dir, .path = from, .to_fd = to_dir, .to_path = to,
                            .flags = (int)flags);
}

int env_fchmod(int fd, mode_t mode)
{
    return (int)env_watched(fchmod(fd, mode), .deed = DEED_ATTR, .fd = fd);
}

int env_fchmodat(int dir, const char *path, mode_t mode, int flags)
{
    return (int)env_watched(fchmodat(dir, path, mode, flags), .deed = DEED_ATTR, .fd = dir,
                            .path = path, .flags = flags);
}

int env_fchownat(int dir, const char *path, uid_t uid, gid_t gid, int flags)
{
    return (int)env_watched(fchownat(dir, path, uid, gid, flags), .deed = DEED_ATTR, .fd = dir,
                            .path = path, .flags = flags);
}

int env_utimensat(int dir, const char *path, const struct timespec times[2], int flags)
{
    /* the C library refuses path NULL, by which the kernel means dir itself */
    return path ? (int)env_watched(utimensat(dir, path, times, flags), .deed = DEED_ATTR, .fd = dir,
                                   .path = path, .flags = flags)
                : (int)env_watched(futimens(dir, times), .deed = DEED_ATTR, .fd = dir);
}

int env_ftruncate(int fd, uint64_t size)
{
    return (int)env_watched(ftruncate(fd, (off_t)size), .deed = DEED_RESIZE, .fd = fd,
                            .offset = size);
}

int env_fallocate(int fd, int mode, uint64_t offset, uint64_t size)
{
    return (int)env_watched(fallocate(fd, mode, (off_t)offset, (off_t)size), .deed = DEED_RESIZE,
                            .fd = fd, .offset = offset, .bytes = size);
}

int env_faccessat(int dir, const char *path, int mode, int flags)
{
    return (int)env_watched(faccessat(dir, path, mode, flags), .deed = DEED_LOOK, .fd = dir,
                            .path = path);
}

int64_t env_lseek(int fd, int64_t offset, int whence)
{
    return env_watched(lseek(fd, offset, whence), .deed = DEED_LOOK, .fd = fd);
}

ssize_t env_getdents(int fd, void *buffer, size_t bytes)
{
    return env_watched(getdents64(fd, buffer, bytes), .deed = DEED_LOOK, .fd = fd);
}

ssize_t env_copy_file_range(int in, uint64_t in_offset, int out, uint64_t out_offset, size_t bytes)
{
    off_t from = (off_t)in_offset, to = (off_t)out_offset;
    return env_watched(copy_file_range(in, &from, out, &to, bytes, 0), .deed = DEED_WRITE,
                       .fd = out, .offset = out_offset, .bytes = bytes);
}

/* --- xattrs ----------------------------------------------------------------------------------- */

ssize_t env_fgetxattr(int fd, const char *name, void *value, size_t size)
{
    return env_watched(fgetxattr(fd, name, value, size), .deed = DEED_LOOK, .fd = fd);
}

uint32_t env_project(int fd)
{
    struct fsxattr attributes;
    return env_call(ioctl(fd, FS_IOC_FSGETXATTR, &attributes)) < 0 ? 0 : attributes.fsx_projid;
}

int env_fsetxattr(int fd, const char *name, const void *value, size_t size, int flags)
{
    return (int)env_watched(fsetxattr(fd, name, value, size, flags), .deed = DEED_XATTR, .fd = fd,
                            .name = name);
}

ssize_t env_flistxattr(int fd, char *names, size_t size)
{
    return env_watched(flistxattr(fd, names, size), .deed = DEED_LOOK, .fd = fd);
}

int env_fremovexattr(int fd, const char *name)
{
    return (int)env_watched(fremovexattr(fd, name), .deed = DEED_XATTR, .fd = fd, .name = name);
}

ssize_t env_getxattr(const char *path, const char *name, void *value, size_t size, bool follow)
{
    return follow ? env_watched(getxattr(path, name, value, size), .deed = DEED_LOOK,
                                .fd = AT_FDCWD, .path = path)
                  : env_watched(lgetxattr(path, name, value, size), .deed = DEED_LOOK,
                                .fd = AT_FDCWD, .path = path, .flags = AT_SYMLINK_NOFOLLOW);
}

int env_setxattr(const char *path, const char *name, const void *value, size_t size, int flags,
                 bool follow)
{
    return (int)(follow ? env_watched(setxattr(path, name, value, size, flags), .deed = DEED_XATTR,
                                      .fd = AT_FDCWD, .path = path, .name = name)
                        : env_watched(lsetxattr(path, name, value, size, flags), .deed = DEED_XATTR,
                                      .fd = AT_FDCWD, .path = path, .name = name,
                                      .flags = AT_SYMLINK_NOFOLLOW));
}

ssize_t env_listxattr(const char *path, char *names, size_t size, bool follow)
{
    return follow ? env_watched(listxattr(path, names, size), .deed = DEED_LOOK, .fd = AT_FDCWD,
                                .path = path)
                  : env_watched(llistxattr(path, names, size), .deed = DEED_LOOK, .fd = AT_FDCWD,
                                .path = path, .flags = AT_SYMLINK_NOFOLLOW);
}

int env_removexattr(const char *path, const char *name, bool follow)
{
    return (int)(follow ? env_watched(removexattr(path, name), .deed = DEED_XATTR, .fd = AT_FDCWD,
                                      .path = path, .name = name)
                        : env_watched(lremovexattr(path, name), .deed = DEED_XATTR, .fd = AT_FDCWD,
                                      .path = path, .name = name, .flags = AT_SYMLINK_NOFOLLOW));
}

int env_flock_ofd(int fd, int cmd, struct flock *lock)
{
    return (int)env_call(fcntl(fd, cmd, lock));
}

int env_flock(int fd, int operation)
{
    return (int)env_call(flock(fd, operation));
}

/* --- identity: of the calling thread only, so by bare system calls (the C library's would change
 * all threads). fsuid last on the way out, first on the way back: it carries the capability. --- */

enum {
    OWN_GROUPS_MAX = 256
};

static struct {
    uid_t uid;
    gid_t gid;
    gid_t groups[OWN_GROUPS_MAX];
    int group_count;
} own;
static pthread_once_t own_once = PTHREAD_ONCE_INIT;
static _Thread_local bool is_foreign, has_foreign_groups;

static void own_learn(void)
{
    own.uid = geteuid();
    own.gid = getegid();
    own.group_count = getgroups(OWN_GROUPS_MAX, own.groups);
    if (own.group_count < 0)
        own.group_count = 0;
}

static bool is_own(uid_t uid, gid_t gid, const gid_t *groups, unsigned n)
{
    if (uid != own.uid || gid != own.gid || n != (unsigned)own.group_count)
        return false;
    for (unsigned i = 0; i < n; i++)
        if (groups[i] != own.groups[i])
            return false;
    return true;
}

/* setfsuid tells only the value before it: ask again to see that it took. */
static bool fs_ids_set(uid_t uid, gid_t gid)
{
    syscall(SYS_setfsgid, gid);
    syscall(SYS_setfsuid, uid);
    return (gid_t)syscall(SYS_setfsgid, -1) == gid && (uid_t)syscall(SYS_setfsuid, -1) == uid;
}

int env_identity_set(uid_t uid, gid_t gid, const gid_t *groups, unsigned n)
{
    pthread_once(&own_once, own_learn);
    if (is_own(uid, gid, groups, n))
        return 0;
    is_foreign = true;
    if (syscall(SYS_setgroups, (size_t)n, groups) == 0)
        has_foreign_groups = true;
    else if (errno != EPERM || n > 0) {
        int ret = -errno;
        env_identity_restore();
        return ret;
    }
    if (fs_ids_set(uid, gid))
        return 0;
    env_identity_restore();
    return -EPERM;
}

void env_identity_restore(void)
{
    if (!is_foreign)
        return;
    bool is_good = true;
    syscall(SYS_setfsuid, own.uid);
    is_good = fs_ids_set(own.uid, own.gid);
    if (has_foreign_groups)
        is_good = is_good && syscall(SYS_setgroups, (size_t)own.group_count, own.groups) == 0;
    if (!is_good)
        abort(); /* going on would act as somebody else */
    is_foreign = has_foreign_groups = false;
}
