/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Rows of `gluster jobs` for work whose state is in the configuration or in a health report. */
#pragma once

#include <jansson.h>

#include "job/job.h"

/* Appends it to list["jobs"]. Without a state, it waits or runs as `waits_for` says. */
void job_row_add(json_t *list, struct job_report row) nowait;
bool job_row_is_listed(const json_t *list, const char *kind, const char *volume) nowait;
