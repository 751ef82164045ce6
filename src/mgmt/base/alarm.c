/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/base/alarm.h"

int alarm_start(struct alarm *alarm, const char *name, fiber_fn *run, void *arg)
{
    alarm->is_ringing = false;
    alarm->is_stopped = false;
    pthread_mutex_init(&alarm->mutex, NULL);
    fcond_init(&alarm->changed);
    fgroup_init(&alarm->fiber, 0);
    return fgroup_start(&alarm->fiber, name, run, arg);
}

void alarm_stop(struct alarm *alarm)
{
    alarm->is_stopped = true;
    alarm_ring(alarm);
    fgroup_wait(&alarm->fiber, NULL, NULL);
    fgroup_fini(&alarm->fiber);
}

void alarm_ring(struct alarm *alarm)
{
    HOLD(&alarm->mutex);

    alarm->is_ringing = true;
    fcond_wake_all(&alarm->changed);
}

bool alarm_wait(struct alarm *alarm, uint64_t until_ns)
{
    HOLD(&alarm->mutex);

    while (!alarm->is_ringing && !alarm->is_stopped &&
           fcond_wait_until(&alarm->changed, &alarm->mutex, "alarm", until_ns) == 0) {
    }
    alarm->is_ringing = false;
    return !alarm->is_stopped;
}
