/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The health of a pool: its servers, volumes, sets and bricks, and the findings about them.
 *
 *     json_auto_t *report = health_report(glusterd, NULL);
 *
 * Each server surveys its own processes and disks (survey.c). The server that was asked joins the
 * surveys (report.c, report_volume.c) and runs the table of findings over the result (findings.c).
 * docs/schema/health.schema.json describes the report, whose keys are in-this-form here. */
#pragma once

#include "mgmt/glusterd.h"

enum {
    HEALTH_SHARING_SERVERS_MIN = 4 /* fewer would save nothing by sharing their surveys */
};

/* What a report may take from earlier. All zeros: nothing. */
struct tolerance {
    bool is_routine;     /* what bricks without trouble have reported with their latest pings */
    unsigned age_max_ms; /* what other servers have asked for within that time (survey_cache.h) */
};

/* Waits less than a second, unless a server has many bricks. Takes no lock and needs no majority.
 * volume NULL: all of them. The result is owned. NULL: no such volume, or no memory. */
json_t *health_report(struct glusterd *glusterd, const char *volume);
/* The same for all volumes, in the background. */
json_t *health_report_recent(struct glusterd *glusterd, struct tolerance tolerance);
/* The same without findings, for a caller that can wait longer for complete figures. Its volumes
 * are those of config, in order. */
json_t *health_gather(struct glusterd *glusterd, const struct config *config,
                      const struct volume *only, unsigned limit_ms);
/* The name that reports give a server of the pool, as a JSON string. */
json_t *health_server_name(const struct config *config, const gfid_t *node) nowait;

command_fn health_command, health_survey_here, health_answers_here;
