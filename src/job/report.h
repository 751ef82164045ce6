/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One row of `gluster jobs`, and the estimate of the time left. Work whose state is kept elsewhere,
 * such as self-heal, has no struct job and reports through this header alone. */
#pragma once

#include <stdint.h>

#include "core/auto.h"

struct json_t;

enum job_state {
    JOB_IDLE,
    JOB_CLAIMING, /* it is not yet the owner */
    JOB_RUNNING,  /* from here on it is listed */
    JOB_YIELDING, /* it runs more slowly, because applications use the bricks */
    JOB_WAITING,
    JOB_PAUSED,
};

/* Only the kind and the state are required. */
struct job_report {
    const char *kind, *volume, *server, *subject;
    enum job_state state;
    const char *waits_for;
    const char *unit; /* without it, done and total give only a percentage */
    uint64_t done, total;
    uint64_t pending; /* for work that knows only what is left */
    uint64_t left_s;
};

/* Owned. What is unknown is null. NULL: no memory. */
struct json_t *job_report_row(const struct job_report *report) nowait;

/* The seconds that `left` will take, if `done` took the time since since_ns. 0: unknown. */
uint64_t job_estimate(uint64_t since_ns, uint64_t done, uint64_t left) nowait;
