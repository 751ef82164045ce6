/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LD_PRELOAD: puts the process's wall clock an hour ahead. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum {
    AHEAD_S = 3600
};

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int clock_gettime(clockid_t clock, struct timespec *ret_time)
{
    long ret = syscall(SYS_clock_gettime, clock, ret_time);

    if (ret == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
        ret_time->tv_sec += AHEAD_S;
    return (int)ret;
}
