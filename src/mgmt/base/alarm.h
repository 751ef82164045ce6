/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Lets a background fiber sleep until a deadline, until there is work, or until it must stop.
 *
 *     while (alarm_wait(&alarm, env_now_ns() + NS_PER_S))
 *         work();
 */
#pragma once

#include "core/sync.h"

struct alarm {
    pthread_mutex_t mutex;
    struct fcond changed;
    bool is_ringing;
    _Atomic bool is_stopped;
    struct fgroup fiber;
};

/* Initializes the alarm and starts its fiber. alarm_stop must follow even if this fails. */
must_check int alarm_start(struct alarm *alarm, const char *name, fiber_fn *run, void *arg);
/* Waits for the fiber to end. */
void alarm_stop(struct alarm *alarm);
/* Ends the current or the next alarm_wait early. */
void alarm_ring(struct alarm *alarm) nowait;
/* Returns false if the fiber must end. */
must_check bool alarm_wait(struct alarm *alarm, uint64_t until_ns);
