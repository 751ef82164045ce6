/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "api/image_lock.h"

#include <endian.h>
#include <errno.h>

#define MARK_XATTR "user.vhost-user-blk"

/* QEMU holds read locks on these bytes of an image, and tests for the opposing ones. */
enum {
    BYTE_READS = 100,
    BYTE_WRITES = 101,
    BYTE_FORBIDS_READS = 200,
    BYTE_FORBIDS_WRITES = 201,
    BYTE_OFFERED = 300, /* not QEMU's */
};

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

int image_lock(glfs_fd_t *fd, bool is_read_only)
{
    int ret;

    if (is_read_only)
        ret = lock_byte(fd, F_RDLCK, BYTE_FORBIDS_WRITES) ?: expect_unlocked(fd, BYTE_WRITES);
    else
        ret = lock_byte_alone(fd, BYTE_FORBIDS_WRITES) ?: lock_byte_alone(fd, BYTE_WRITES);
    return ret ?: lock_byte(fd, F_RDLCK, BYTE_READS);
}

int image_share(glfs_fd_t *fd)
{
    return lock_byte(fd, F_RDLCK, BYTE_FORBIDS_WRITES)
               ?: lock_byte(fd, F_RDLCK, BYTE_WRITES)
               ?: lock_byte(fd, F_RDLCK, BYTE_READS);
}

int image_unlock(glfs_fd_t *fd)
{
    return glfs_posix_lock(fd, F_SETLK, &(struct flock){ .l_type = F_UNLCK }) < 0 ? -errno : 0;
}

int image_forbid_reads(glfs_fd_t *fd)
{
    return lock_byte(fd, F_RDLCK, BYTE_FORBIDS_READS);
}

int image_offer(glfs_fd_t *fd)
{
    return lock_byte(fd, F_RDLCK, BYTE_OFFERED);
}

bool image_is_offered(glfs_fd_t *fd)
{
    return expect_unlocked(fd, BYTE_OFFERED) == -EAGAIN;
}
