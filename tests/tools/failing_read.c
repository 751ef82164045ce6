/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LD_PRELOAD: a file cannot be read while it has the xattr user.unreadable. */
#include <errno.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <unistd.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
ssize_t preadv64(int fd, const struct iovec *iov, int count, off64_t offset)
{
    if (fgetxattr(fd, "user.unreadable", NULL, 0) < 0)
        return syscall(SYS_preadv, fd, iov, count, offset, 0);
    errno = EIO;
    return -1;
}
