/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Attributes: of a path, an open file or an object, by the same actions. */
#include <errno.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "api/api.h"
#include "graph/set_id.h"

enum { BLOCK_BYTES = 128 * 1024 }; /* st_blksize: what programs size their buffers by */
#define STAT_BASIC 0x7ffull          /* all but the time of birth */

/* --- forms ------------------------------------------------------------------------------------ */

static struct timespec time_of(const struct iatt_time *time)
{
    return (struct timespec){ .tv_sec = time->sec, .tv_nsec = time->nsec };
}

static dev_t rdev_of(const struct iatt *iatt)
{
    return makedev((unsigned)(iatt->rdev >> 32), (unsigned)(iatt->rdev & 0xffffffff));
}

/* Named fields only: language bindings declare struct stat without its reserved tail. */
void stat_fill(const struct volume *volume, const struct iatt *iatt, struct stat *ret_stat)
{
    if (!ret_stat)
        return;
    ret_stat->st_dev = volume->dev;
    ret_stat->st_ino = gfid_is_null(&iatt->gfid) ? iatt->ino : gfid_ino(&iatt->gfid);
    ret_stat->st_mode = iatt->mode;
    ret_stat->st_nlink = iatt->nlink;
    ret_stat->st_uid = iatt->uid;
    ret_stat->st_gid = iatt->gid;
    ret_stat->st_rdev = rdev_of(iatt);
    ret_stat->st_size = (off_t)iatt->size;
    ret_stat->st_blksize = BLOCK_BYTES;
    ret_stat->st_blocks = (blkcnt_t)iatt->blocks;
    ret_stat->st_atim = time_of(&iatt->atime);
    ret_stat->st_mtim = time_of(&iatt->mtime);
    ret_stat->st_ctim = time_of(&iatt->ctime);
}

void glfs_stat_fill(const struct volume *volume, const struct iatt *iatt,
                    struct glfs_stat *ret_stat)
{
    struct stat stat;

    if (!ret_stat)
        return;
    stat_fill(volume, iatt, &stat);
    *ret_stat = (struct glfs_stat){
        .glfs_st_mask = STAT_BASIC | (iatt->flags & IATT_BTIME ? GLFS_STAT_BTIME : 0),
        .glfs_st_atime = stat.st_atim,
        .glfs_st_btime = time_of(&iatt->btime),
        .glfs_st_ctime = stat.st_ctim,
        .glfs_st_mtime = stat.st_mtim,
        .glfs_st_ino = stat.st_ino,
        .glfs_st_size = stat.st_size,
        .glfs_st_blocks = stat.st_blocks,
        .glfs_st_rdev_major = major(stat.st_rdev),
        .glfs_st_rdev_minor = minor(stat.st_rdev),
        .glfs_st_dev_major = major(stat.st_dev),
        .glfs_st_dev_minor = minor(stat.st_dev),
        .glfs_st_blksize = stat.st_blksize,
        .glfs_st_nlink = stat.st_nlink,
        .glfs_st_uid = stat.st_uid,
        .glfs_st_gid = stat.st_gid,
        .glfs_st_mode = stat.st_mode,
    };
}

/* --- reading them ----------------------------------------------------------------------------- */

static int stat_by_fd(struct guest *guest, struct fd *fd, struct iatt *ret_stat)
{
    const struct fstat_args args = { .fd = fd };
    struct fstat_reply out = { 0 };
    int ret = fop_fstat(guest_top(guest), &guest->call, &args, &out);

    *ret_stat = out.stat;
    fstat_reply_fini(&out);
    return MIN(ret, 0);
}

int spot_stat(struct guest *guest, const struct spot *spot, struct iatt *ret_stat)
{
    if (spot->fd)
        return stat_by_fd(guest, spot->fd, ret_stat);
    if (spot->stat.mode) { /* just looked up */
        *ret_stat = spot->stat;
        return 0;
    }
    const struct stat_args args = { .inode = spot->inode };
    struct stat_reply out = { 0 };
    int ret = fop_stat(guest_top(guest), &guest->call, &args, &out);

    *ret_stat = out.stat;
    stat_reply_fini(&out);
    return MIN(ret, 0);
}

long stat_get(struct guest *guest, const struct spot *spot, void *arg)
{
    struct iatt stat;
    int ret = spot_stat(guest, spot, &stat);

    if (ret == 0)
        stat_fill(guest->volume, &stat, arg);
    return ret;
}

long access_check(struct guest *guest, const struct spot *spot, void *arg)
{
    const struct access_args args = { .inode = spot->inode, .mask = (uint32_t) * (const int *)arg };
    struct access_reply out = { 0 };
    int ret = fop_access(guest_top(guest), &guest->call, &args, &out);

    access_reply_fini(&out);
    return MIN(ret, 0);
}

long space_get(struct guest *guest, const struct spot *spot, void *arg)
{
    const struct statfs_args args = { .inode = spot->inode };
    struct statfs_reply out = { 0 };
    int ret = fop_statfs(guest_top(guest), &guest->call, &args, &out);
    const struct fsstat *stat = &out.statfs;
    struct statvfs *space = arg; /* named fields only, as in stat_fill */

    space->f_bsize = stat->bsize;
    space->f_frsize = stat->frsize ? stat->frsize : stat->bsize;
    space->f_blocks = stat->blocks;
    space->f_bfree = stat->bfree;
    space->f_bavail = stat->bavail;
    space->f_files = stat->files;
    space->f_ffree = stat->ffree;
    space->f_favail = stat->favail;
    space->f_fsid = guest->volume->dev;
    space->f_flag = stat->flag;
    space->f_namemax = stat->namemax;
    statfs_reply_fini(&out);
    return MIN(ret, 0);
}

/* --- setting them ----------------------------------------------------------------------------- */

long attributes_set(struct guest *guest, const struct spot *spot, void *arg)
{
    const struct attributes *wanted = arg;
    int ret;

    if (!wanted->valid)
        return 0; /* a brick would touch the file, and take its set-id bits */
    if (spot->fd) {
        const struct fsetattr_args args = { .fd = spot->fd, .stat = wanted->stat,
                                            .valid = wanted->valid };
        struct fsetattr_reply out = { 0 };
        ret = fop_fsetattr(guest_top(guest), &guest->call, &args, &out);
        fsetattr_reply_fini(&out);
    } else {
        const struct setattr_args args = { .inode = spot->inode, .stat = wanted->stat,
                                           .valid = wanted->valid };
        struct setattr_reply out = { 0 };
        ret = fop_setattr(guest_top(guest), &guest->call, &args, &out);
        setattr_reply_fini(&out);
    }
    return MIN(ret, 0);
}

long size_set(struct guest *guest, const struct spot *spot, void *arg)
{
    const struct truncate_args args = { .inode = spot->inode, .offset = *(const uint64_t *)arg };
    struct truncate_reply out = { 0 };

    if ((spot->inode->type & S_IFMT) == S_IFDIR)
        return -EISDIR;
    int ret = fop_truncate(guest_top(guest), &guest->call, &args, &out);
    if (ret >= 0)
        ret = set_id_clear(guest_top(guest), &guest->call, spot->inode, NULL, &out.poststat);
    truncate_reply_fini(&out);
    return MIN(ret, 0);
}

static struct attributes mode_of(mode_t mode)
{
    return (struct attributes){ .valid = VALID_MODE, .stat.mode = mode & 07777 };
}

/* (uid_t)-1 and (gid_t)-1 keep what is. */
static struct attributes owner_of(uid_t uid, gid_t gid)
{
    return (struct attributes){
        .valid = (uid != (uid_t)-1 ? VALID_UID : 0) | (gid != (gid_t)-1 ? VALID_GID : 0),
        .stat = { .uid = uid, .gid = gid },
    };
}

static void time_set(const struct timespec *time, int32_t bit, struct attributes *wanted,
                     struct iatt_time *ret_time)
{
    struct timespec now = env_wallclock();

    if (time->tv_nsec == UTIME_OMIT)
        return;
    if (time->tv_nsec == UTIME_NOW)
        time = &now;
    wanted->valid |= bit;
    *ret_time = (struct iatt_time){ .sec = time->tv_sec, .nsec = (uint32_t)time->tv_nsec };
}

/* NULL: now. */
static struct attributes times_of(const struct timespec times[2])
{
    static const struct timespec now[2] = { { .tv_nsec = UTIME_NOW }, { .tv_nsec = UTIME_NOW } };
    struct attributes wanted = { 0 };

    times = times ? times : now;
    time_set(&times[0], VALID_ATIME, &wanted, &wanted.stat.atime);
    time_set(&times[1], VALID_MTIME, &wanted, &wanted.stat.mtime);
    if (times[0].tv_nsec == UTIME_NOW && times[1].tv_nsec == UTIME_NOW)
        wanted.stat.atime = wanted.stat.mtime;
    return wanted;
}

/* NULL: nothing, which the caller has to refuse. */
static struct attributes all_of(const struct glfs_stat *stat)
{
    static const struct {
        uint64_t theirs;
        int32_t ours;
    } bits[] = {
        { GLFS_STAT_MODE, VALID_MODE },   { GLFS_STAT_UID, VALID_UID },
        { GLFS_STAT_GID, VALID_GID },     { GLFS_STAT_ATIME, VALID_ATIME },
        { GLFS_STAT_MTIME, VALID_MTIME },
    };
    struct attributes wanted = { 0 };

    if (!stat)
        return wanted;
    wanted = times_of((const struct timespec[]){ stat->glfs_st_atime, stat->glfs_st_mtime });
    int32_t given = wanted.valid | VALID_MODE | VALID_UID | VALID_GID; /* all but UTIME_OMIT */
    wanted.valid = 0;
    for (size_t i = 0; i < ARRAY_SIZE(bits); i++)
        wanted.valid |= stat->glfs_st_mask & bits[i].theirs ? bits[i].ours & given : 0;
    wanted.stat.mode = stat->glfs_st_mode & 07777;
    wanted.stat.uid = stat->glfs_st_uid;
    wanted.stat.gid = stat->glfs_st_gid;
    return wanted;
}

/* --- by path ---------------------------------------------------------------------------------- */

int glfs_stat(glfs_t *fs, const char *path, struct stat *buf)
{
    return (int)path_call(fs, path, FOLLOW, stat_get, buf);
}

int glfs_lstat(glfs_t *fs, const char *path, struct stat *buf)
{
    return (int)path_call(fs, path, 0, stat_get, buf);
}

static long glfs_stat_get(struct guest *guest, const struct spot *spot, void *arg)
{
    struct iatt stat;
    int ret = spot_stat(guest, spot, &stat);

    if (ret == 0)
        glfs_stat_fill(guest->volume, &stat, arg);
    return ret;
}

int glfs_statx(glfs_t *fs, const char *path, unsigned int mask, struct glfs_stat *statxbuf)
{
    bool is_known = !(mask & ~GLFS_STAT_ALL);

    return (int)path_call(fs, is_known ? path : NULL, FOLLOW, glfs_stat_get, statxbuf);
}

int glfs_statvfs(glfs_t *fs, const char *path, struct statvfs *buf)
{
    return (int)path_call(fs, path, FOLLOW, space_get, buf);
}

int glfs_access(glfs_t *fs, const char *path, int mode)
{
    return (int)path_call(fs, path, FOLLOW, access_check, &mode);
}

int glfs_truncate(glfs_t *fs, const char *path, off_t length)
{
    uint64_t size = (uint64_t)length;

    return (int)path_call(fs, length < 0 ? NULL : path, FOLLOW, size_set, &size);
}

int glfs_chmod(glfs_t *fs, const char *path, mode_t mode)
{
    struct attributes wanted = mode_of(mode);

    return (int)path_call(fs, path, FOLLOW, attributes_set, &wanted);
}

static int path_chown(glfs_t *fs, const char *path, unsigned wishes, uid_t uid, gid_t gid)
{
    struct attributes wanted = owner_of(uid, gid);

    return wanted.valid ? (int)path_call(fs, path, wishes, attributes_set, &wanted) : 0;
}

int glfs_chown(glfs_t *fs, const char *path, uid_t uid, gid_t gid)
{
    return path_chown(fs, path, FOLLOW, uid, gid);
}

int glfs_lchown(glfs_t *fs, const char *path, uid_t uid, gid_t gid)
{
    return path_chown(fs, path, 0, uid, gid);
}

int glfs_utimens(glfs_t *fs, const char *path, const struct timespec times[2])
{
    struct attributes wanted = times_of(times);

    return (int)path_call(fs, path, FOLLOW, attributes_set, &wanted);
}

int glfs_lutimens(glfs_t *fs, const char *path, const struct timespec times[2])
{
    struct attributes wanted = times_of(times);

    return (int)path_call(fs, path, 0, attributes_set, &wanted);
}

int glfs_setattr(glfs_t *fs, const char *path, struct glfs_stat *stat, int follow)
{
    struct attributes wanted = all_of(stat);

    return (int)path_call(fs, stat ? path : NULL, follow ? FOLLOW : 0, attributes_set, &wanted);
}

/* --- by an open file -------------------------------------------------------------------------- */

int glfs_fstat(glfs_fd_t *fd, struct stat *buf)
{
    return (int)file_call(fd, stat_get, buf);
}

int glfs_fchmod(glfs_fd_t *fd, mode_t mode)
{
    struct attributes wanted = mode_of(mode);

    return (int)file_call(fd, attributes_set, &wanted);
}

int glfs_fchown(glfs_fd_t *fd, uid_t uid, gid_t gid)
{
    struct attributes wanted = owner_of(uid, gid);

    return (int)file_call(fd, attributes_set, &wanted);
}

int glfs_futimens(glfs_fd_t *fd, const struct timespec times[2])
{
    struct attributes wanted = times_of(times);

    return (int)file_call(fd, attributes_set, &wanted);
}

int glfs_fsetattr(glfs_fd_t *glfd, struct glfs_stat *stat)
{
    struct attributes wanted = all_of(stat);

    if (!stat) {
        errno = EINVAL;
        return -1;
    }
    return (int)file_call(glfd, attributes_set, &wanted);
}

/* --- below an open directory ------------------------------------------------------------------ */

static unsigned wishes_of(int flags)
{
    return flags & AT_SYMLINK_NOFOLLOW ? 0 : FOLLOW;
}

/* AT_EMPTY_PATH: "" is the directory itself. */
static const char *path_of(const char *path, int flags)
{
    return path && !*path && (flags & AT_EMPTY_PATH) ? "." : path;
}

int glfs_fstatat(glfs_fd_t *dirfd, const char *path, struct stat *buf, int flags)
{
    return (int)at_call(dirfd, path_of(path, flags), wishes_of(flags), stat_get, buf);
}

int glfs_faccessat(glfs_fd_t *dirfd, const char *path, int mode, int flags)
{
    return (int)at_call(dirfd, path_of(path, flags), wishes_of(flags), access_check, &mode);
}

int glfs_fchmodat(glfs_fd_t *dirfd, const char *path, mode_t mode, int flags)
{
    struct attributes wanted = mode_of(mode);

    return (int)at_call(dirfd, path_of(path, flags), wishes_of(flags), attributes_set, &wanted);
}

int glfs_fchownat(glfs_fd_t *dirfd, const char *path, uid_t uid, gid_t gid, int flags)
{
    struct attributes wanted = owner_of(uid, gid);

    return (int)at_call(dirfd, path_of(path, flags), wishes_of(flags), attributes_set, &wanted);
}
