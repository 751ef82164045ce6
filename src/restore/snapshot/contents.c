/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "restore/snapshot/contents.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "api/hinted.h"
#include "api/lock.h"
#include "fop/xattr_rules.h"

enum {
    BUFFER_BYTES = 1 << 20,
    PIECE_BYTES = 240 * 4096,     /* whole blocks on each of 1 to 6, 8, 10, 12 or 16 data bricks */
    CLONED_BYTES_MIN = 64 * 1024, /* a smaller file is written faster than its copy is found */
    XATTR_BYTES = 65536,
    PRIVILEGE_BITS = S_ISUID | S_ISGID | S_IXUSR | S_IXGRP | S_IXOTH,
};

static char buffers[2][BUFFER_BYTES];

void file_close(glfs_fd_t **fd)
{
    if (*fd)
        glfs_close(*fd); /* what was written has been synced */
}

static int file_open(const struct place *place, int flags, glfs_fd_t **ret_fd)
{
    *ret_fd = glfs_h_open(place->fs, place->object, flags | O_NOATIME);
    return *ret_fd ? 0 : -errno;
}

int file_lock(const struct place *place, glfs_fd_t **ret_fd)
{
    if (!S_ISREG(place->st.st_mode))
        return 0;
    return file_open(place, O_RDWR, ret_fd)
               ?: result_of(glfs_posix_lock(*ret_fd, F_SETLK, &(struct flock){ .l_type = F_WRLCK }))
               ?: result_of(file_try_flock(*ret_fd));
}

/* --- attributes ------------------------------------------------------------------------------- */

static bool time_is_same(struct timespec one, struct timespec other)
{
    return one.tv_sec == other.tv_sec && one.tv_nsec == other.tv_nsec;
}

bool state_is_same(const struct stat *one, const struct stat *other, bool with_ctime)
{
    return one->st_size == other->st_size && time_is_same(one->st_mtim, other->st_mtim) &&
           (!with_ctime || time_is_same(one->st_ctim, other->st_ctim));
}

static int xattr_get(const struct place *place, const char *name, char *value)
{
    const int bytes = glfs_h_getxattrs(place->fs, place->object, name, value, XATTR_BYTES);

    return bytes < 0 ? -errno : bytes;
}

/* 1: it was equal. */
static int xattr_match(const struct place *from, const struct place *to, const char *name,
                       bool may_change)
{
    const int wanted = xattr_get(from, name, buffers[0]), found = xattr_get(to, name, buffers[1]);

    if (wanted < 0 && wanted != -ENODATA)
        return wanted;
    if (found < 0 && found != -ENODATA)
        return found;
    if (wanted == found && memcmp(buffers[0], buffers[1], (size_t)MAX(wanted, 0)) == 0)
        return 1;
    if (!may_change)
        return 0;
    return result_of(
        wanted < 0 ? glfs_h_removexattrs(to->fs, to->object, name)
                   : glfs_h_setxattrs(to->fs, to->object, name, buffers[0], (size_t)wanted, 0));
}

/* 1: they were equal. */
static int xattrs_match(const struct place *from, const struct place *to, bool may_change)
{
    static char names[XATTR_BYTES];
    bool are_equal = true;

    for (int i = 0; i < 2 && !S_ISLNK(from->st.st_mode); i++) {
        const int bytes = xattr_get(i ? from : to, NULL, names);
        if (bytes < 0)
            return bytes;
        for (const char *name = names; name < names + bytes; name += strlen(name) + 1) {
            const int ret = xattr_is_of_program(name) ? xattr_match(from, to, name, may_change) : 1;
            if (ret < 0)
                return ret;
            are_equal &= ret;
        }
    }
    return are_equal;
}

int attributes_compare(const struct place *one, const struct place *other)
{
    if (one->st.st_mode != other->st.st_mode || one->st.st_uid != other->st.st_uid ||
        one->st.st_gid != other->st.st_gid ||
        (!place_is_directory(one) && !time_is_same(one->st.st_mtim, other->st.st_mtim)))
        return 0;
    return xattrs_match(one, other, false);
}

static int attributes_set(const struct place *from, const struct place *to, int which)
{
    struct stat st = from->st;

    return result_of(glfs_h_setattrs(to->fs, to->object, &st, which));
}

int times_copy(const struct place *from, const struct place *to)
{
    return attributes_set(from, to, GFAPI_SET_ATTR_ATIME | GFAPI_SET_ATTR_MTIME);
}

/* A change of the owner clears set-ID bits and capabilities. The mode follows the ACLs, because it
 * would open an inherited one. */
int attributes_copy(const struct place *from, const struct place *to)
{
    int ret = attributes_set(from, to, GFAPI_SET_ATTR_UID | GFAPI_SET_ATTR_GID)
                  ?: xattrs_match(from, to, true);

    if (ret >= 0 && !S_ISLNK(from->st.st_mode))
        ret = attributes_set(from, to, GFAPI_SET_ATTR_MODE);
    return ret < 0 ? ret : times_copy(from, to);
}

/* --- contents --------------------------------------------------------------------------------- */

/* Where the next data may be; at most `size`. */
static off_t data_find(glfs_fd_t *fd, off_t offset, off_t size)
{
    const off_t found = offset < size ? glfs_lseek(fd, offset, SEEK_DATA) : size;

    return found >= offset ? MIN(found, size) : errno == ENXIO ? size : offset;
}

static int part_read(glfs_fd_t *fd, char *buffer, size_t bytes, off_t offset)
{
    const ssize_t got = glfs_pread(fd, buffer, bytes, offset, 0, NULL);

    return got < 0 ? -errno : (size_t)got == bytes ? 0 : -ESTALE;
}

static int data_compare(const struct place *one, const struct place *other)
{
    const off_t size = one->st.st_size;
    OPEN_FILE first = NULL;
    OPEN_FILE second = NULL;
    int ret = file_open(one, O_RDONLY, &first) ?: file_open(other, O_RDONLY, &second);

    for (off_t at = 0; ret == 0 && at < size; at += MIN(size - at, (off_t)BUFFER_BYTES)) {
        at = MIN(data_find(first, at, size), data_find(second, at, size));
        const size_t bytes = (size_t)MIN(size - at, (off_t)BUFFER_BYTES);
        ret = part_read(first, buffers[0], bytes, at) ?: part_read(second, buffers[1], bytes, at);
        if (ret == 0 && memcmp(buffers[0], buffers[1], bytes) != 0)
            return 0;
    }
    return ret ?: 1;
}

static int link_read(const struct place *place, char *text)
{
    const int bytes = glfs_h_readlink(place->fs, place->object, text, PATH_MAX);

    text[MAX(bytes, 0)] = '\0';
    return result_of(bytes);
}

int contents_compare(const struct place *one, const struct place *other)
{
    if ((one->st.st_mode ^ other->st.st_mode) & S_IFMT || one->st.st_size != other->st.st_size)
        return 0;
    if (S_ISREG(one->st.st_mode))
        return data_compare(one, other);
    if (!S_ISLNK(one->st.st_mode))
        return one->st.st_rdev == other->st.st_rdev;
    return link_read(one, buffers[0]) ?: link_read(other, buffers[1])
                                         ?: strcmp(buffers[0], buffers[1]) == 0;
}

/* A short write is continued, to learn its reason. */
static int part_write(glfs_fd_t *fd, const char *buffer, size_t bytes, off_t offset,
                      const struct same_as *hint)
{
    for (size_t done = 0; done < bytes;) {
        const off_t at = offset + (off_t)done;
        const ssize_t more = file_write_hinted(fd, buffer + done, (uint32_t)(bytes - done),
                                               (uint64_t)at, hint);
        if (more <= 0)
            return more < 0 ? -errno : -EIO;
        done += (size_t)more;
    }
    return 0;
}

/* Holes stay holes. */
static int data_copy(const struct place *from, const gfid_t *snapshot, glfs_fd_t *to)
{
    const off_t size = from->st.st_size;
    const struct same_as hint = { size >= CLONED_BYTES_MIN ? *snapshot : gfid_null, from->gfid, 0 };
    OPEN_FILE fd = NULL;
    int ret = file_open(from, O_RDONLY, &fd);

    for (off_t at = 0, end; ret == 0 && (at = data_find(fd, at, size)) < size; at = end) {
        const off_t hole = glfs_lseek(fd, at, SEEK_HOLE);
        end = at + MIN(MIN(hole > at ? hole : size, size) - at, PIECE_BYTES - at % PIECE_BYTES);
        ret = part_read(fd, buffers[0], (size_t)(end - at), at)
                  ?: part_write(to, buffers[0], (size_t)(end - at), at, &hint);
    }
    return ret ?: result_of(glfs_ftruncate(to, size, NULL, NULL));
}

/* The owner comes first, so that the owner's quota applies. But an owner could then write into a
 * program before it gets its privileges. */
static int file_fill(const struct place *from, const gfid_t *snapshot, const struct place *to,
                     glfs_fd_t *fd)
{
    int ret = 0;

    if (!(from->st.st_mode & PRIVILEGE_BITS))
        ret = attributes_set(from, to, GFAPI_SET_ATTR_UID | GFAPI_SET_ATTR_GID);
    ret = ret ?: data_copy(from, snapshot, fd) ?: result_of(glfs_fsync(fd, NULL, NULL));
    ret = ret ?: attributes_copy(from, to) ?: result_of(glfs_fsync(fd, NULL, NULL));
    if (ret < 0) /* shards are freed only later, and the full disk may be needed now */
        (void)glfs_ftruncate(fd, 0, NULL, NULL);
    return ret;
}

int object_copy(const struct place *from, const gfid_t *snapshot, struct place *to)
{
    const mode_t mode = from->st.st_mode;
    OPEN_FILE fd = NULL;
    int ret = S_ISLNK(mode) ? link_read(from, buffers[0]) : 0;

    assert(!to->object);
    if (ret < 0)
        return ret;
    if (S_ISREG(mode))
        to->object = glfs_h_creat_open(to->fs, to->parent, to->name, O_WRONLY | O_EXCL, 0600,
                                       &to->st, &fd);
    else if (S_ISDIR(mode))
        to->object = glfs_h_mkdir(to->fs, to->parent, to->name, 0700, &to->st);
    else if (S_ISLNK(mode))
        to->object = glfs_h_symlink(to->fs, to->parent, to->name, buffers[0], &to->st);
    else
        to->object = glfs_h_mknod(to->fs, to->parent, to->name, (mode & S_IFMT) | 0600,
                                  from->st.st_rdev, &to->st);
    if (!to->object)
        return -errno;
    ret = result_of(glfs_h_extract_handle(to->object, to->gfid.bytes, sizeof(gfid_t)));
    return ret ?: fd ? file_fill(from, snapshot, to, fd) : attributes_copy(from, to);
}
