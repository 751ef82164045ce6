/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For how long the brick has had a request of an application in progress. Background jobs
 * yield by that (job/pacer.h). It is measured only while they ask. */
#pragma once

#include "xlators/protocol/server/stages.h"

struct busy_time {
    _Atomic bool is_measured;
    pthread_mutex_t mutex; /* over the rest */
    uint64_t asked_ns;
    unsigned running;
    uint64_t since_ns, total_ns; /* the total has everything before since_ns */
};

void busy_time_init(struct busy_time *busy) nowait;
/* Reading it keeps the measurement on. */
uint64_t busy_time_total(struct busy_time *busy) nowait;
/* stages_call with the measurement. It answers BUSY_TIME_KEY itself. */
must_check stage_fn busy_time_call;
