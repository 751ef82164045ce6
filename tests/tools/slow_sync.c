/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LD_PRELOAD: each sync of the pool's log takes 2 s while the file $MORTAR_SLOW_SYNC exists. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    DELAY_S = 2
};

static int sync_slowly(long call, int fd)
{
    const char *flag = getenv("MORTAR_SLOW_SYNC");
    char link[64], path[PATH_MAX] = "";

    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    if (flag && access(flag, F_OK) == 0 && readlink(link, path, sizeof(path) - 1) > 0 &&
        strstr(path, "/raft/journal"))
        sleep(DELAY_S);
    return (int)syscall(call, fd);
}

int fsync(int fd)
{
    return sync_slowly(SYS_fsync, fd);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int fdatasync(int fd)
{
    return sync_slowly(SYS_fdatasync, fd);
}
