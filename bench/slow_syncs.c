/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Preloaded into servers, it makes each sync take 8 ms longer, as on a hard disk. Parallel syncs
 * overlap and O_SYNC writes are not delayed, so real disks are slower. It cannot see io_uring. */
#include <sys/syscall.h>
#include <unistd.h>

enum {
    DELAY_US = 8000
};

static int sync_slowly(long call, int fd)
{
    usleep(DELAY_US);
    return (int)syscall(call, fd);
}

int fsync(int fd)
{
    return sync_slowly(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    return sync_slowly(SYS_fdatasync, fd);
}

int syncfs(int fd)
{
    return sync_slowly(SYS_syncfs, fd);
}
