/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster jobs`: the background work of the whole pool, as rows of job/report.h. */
#pragma once

#include "mgmt/glusterd.h"

/* {"jobs": [ROW], "incomplete": [TEXT]}, owned. It takes no lock and needs no majority. only may be
 * NULL. NULL: no memory. */
json_t *jobs_report(struct glusterd *glusterd, const struct config *config,
                    const struct volume *only);
command_fn jobs_command;

/* survey.c: the same for the processes of this server. */
command_fn jobs_survey_here;
enum {
    JOBS_SURVEY_MS = 1500
};

/* derived.c: adds the work that the health report shows. */
void jobs_derive(json_t *list, const struct config *config, const json_t *health) nowait;

/* controls.c: adds "pause" and "stop" to each row. */
void jobs_add_controls(json_t *list) nowait;
