/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_fence.h"

#include <errno.h>
#include <signal.h>
#include <time.h>

int env_fence_at(uint64_t until_ns)
{
    static timer_t timer;
    static bool has_timer;
    struct sigevent event = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL };
    const struct itimerspec when = { .it_value = { (time_t)(until_ns / NS_PER_S),
                                                   (long)(until_ns % NS_PER_S) } };

    if (!has_timer && timer_create(CLOCK_MONOTONIC, &event, &timer) < 0)
        return -errno;
    has_timer = true;
    return timer_settime(timer, TIMER_ABSTIME, &when, NULL) < 0 ? -errno : 0;
}
