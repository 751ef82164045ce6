/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LD_PRELOAD: cloning a file that has data fails with EAGAIN. */
#include <errno.h>
#include <linux/fs.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

int ioctl(int fd, unsigned long request, long argument);

int ioctl(int fd, unsigned long request, long argument)
{
    struct stat st;

    if (request == FICLONE && fstat((int)argument, &st) == 0 && st.st_size > 0) {
        errno = EAGAIN;
        return -1;
    }
    return (int)syscall(SYS_ioctl, fd, request, argument);
}
