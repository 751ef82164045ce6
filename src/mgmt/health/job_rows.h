/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Rows of `gluster jobs` for work whose state is in the configuration or in a health report. */
#pragma once

#include <jansson.h>

#include "job/job.h"

/* How an administrator pauses or stops a kind of job: a command, in which %v stands for the row's
 * volume and %s for its subject. NULL: there is no way. */
struct job_control {
    const char *kind; /* NULL ends a table */
    const char *pause, *stop;
};

/* Appends it to list["jobs"]. Without a state, it waits or runs as `waits_for` says. */
void job_row_add(json_t *list, struct job_report row) nowait;
bool job_row_is_listed(const json_t *list, const char *kind, const char *volume) nowait;
