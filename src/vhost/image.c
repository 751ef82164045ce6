/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/image.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "core/log.h"
#include "vhost/blk.h"

#define MARK_XATTR "user.vhost-user-blk"
#define QCOW_MAGIC "QFI\xfb"

/* QEMU holds read locks on these bytes of an image, and tests for the opposing ones. */
enum {
    BYTE_READS = 100,
    BYTE_WRITES = 101,
    BYTE_FORBIDS_READS = 200,
    BYTE_FORBIDS_WRITES = 201,
};

int image_open(const struct image *image, glfs_fd_t **ret_fd)
{
    *ret_fd = glfs_open(image->fs, image->path,
                        (image->is_read_only ? O_RDONLY : O_RDWR) | O_DIRECT);
    return *ret_fd ? 0 : -errno;
}

int image_read_mark(glfs_fd_t *fd, struct image_mark *ret_mark)
{
    uint64_t words[3] = { 0 };

    if (glfs_fgetxattr(fd, MARK_XATTR, words, sizeof(words)) < 0 && errno != ENODATA &&
        errno != EOPNOTSUPP)
        return -errno;
    *ret_mark = (struct image_mark){ be64toh(words[0]), be64toh(words[1]), be64toh(words[2]) & 1 };
    return 0;
}

int image_write_mark(glfs_fd_t *fd, const struct image_mark *mark)
{
    const uint64_t words[] = { htobe64(mark->generation), htobe64(mark->bytes),
                               htobe64(mark->is_unflushed) };

    return glfs_fsetxattr(fd, MARK_XATTR, words, sizeof(words), 0) < 0 ? -errno : 0;
}

static int probe(glfs_fd_t *fd, uint64_t *ret_bytes, bool *ret_is_qcow)
{
    char start[SECTOR_BYTES] = { 0 };
    struct image_mark mark = { 0 };
    struct stat st;

    if (glfs_fstat(fd, &st) < 0 || glfs_pread(fd, start, sizeof(start), 0, 0, NULL) < 0)
        return -errno;
    const int ret = image_read_mark(fd, &mark);
    *ret_bytes = (uint64_t)st.st_size;
    *ret_is_qcow = memcmp(start, QCOW_MAGIC, strlen(QCOW_MAGIC)) == 0 && mark.bytes != *ret_bytes;
    return ret;
}

int image_check(const struct image *image, uint64_t *ret_bytes)
{
    const char *path = image->path;
    bool is_qcow = false;
    glfs_fd_t *fd;
    const int ret = image_open(image, &fd) ?: probe(fd, ret_bytes, &is_qcow);

    if (fd)
        glfs_close(fd);
    if (ret < 0)
        log_error("vhost", ret, "cannot open %s for %s", path,
                  image->is_read_only ? "reading" : "writing");
    else if (is_qcow && !image->is_raw)
        log_error("vhost", 0,
                  "%s is a qcow2 image. Convert it on a mount: qemu-img convert -f qcow2 -O raw "
                  "%s %s.raw (but if it is raw and its guest wrote that header, use --raw instead)",
                  path, path, path);
    else if (*ret_bytes == 0 || *ret_bytes % SECTOR_BYTES != 0)
        log_error("vhost", 0, "the size of %s must be a positive multiple of 512 bytes", path);
    else
        return 0;
    return ret ?: -EINVAL;
}

static int lock_byte(glfs_fd_t *fd, short type, off_t byte)
{
    struct flock lock = { .l_type = type, .l_start = byte, .l_len = 1 };

    return glfs_posix_lock(fd, F_SETLK, &lock) < 0 ? -errno : 0;
}

static int expect_unlocked(glfs_fd_t *fd, off_t byte)
{
    struct flock lock = { .l_type = F_WRLCK, .l_start = byte, .l_len = 1 };

    if (glfs_posix_lock(fd, F_GETLK, &lock) < 0)
        return -errno;
    return lock.l_type == F_UNLCK ? 0 : -EAGAIN;
}

/* The write lock lets only one of two rivals through, and fences an unresponsive holder. */
static int lock_byte_alone(glfs_fd_t *fd, off_t byte)
{
    return lock_byte(fd, F_WRLCK, byte) ?: lock_byte(fd, F_RDLCK, byte);
}

int image_lock(const struct image *image, glfs_fd_t *fd)
{
    int ret;

    if (image->is_read_only)
        ret = lock_byte(fd, F_RDLCK, BYTE_FORBIDS_WRITES) ?: expect_unlocked(fd, BYTE_WRITES);
    else
        ret = lock_byte_alone(fd, BYTE_FORBIDS_WRITES) ?: lock_byte_alone(fd, BYTE_WRITES);
    return ret ?: lock_byte(fd, F_RDLCK, BYTE_READS);
}

/* With an owner of its own, so that closing the locked descriptor leaves it. */
int image_reserve(const struct image *image, glfs_fd_t **ret_fd)
{
    char owner[] = "migration";
    glfs_fd_t *fd = glfs_open(image->fs, image->path, O_RDONLY);

    if (!fd)
        return -errno;
    *ret_fd = fd;
    if (glfs_fd_set_lkowner(fd, owner, sizeof(owner)) < 0)
        return -errno;
    return lock_byte(fd, F_RDLCK, BYTE_FORBIDS_READS);
}
