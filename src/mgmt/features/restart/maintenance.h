/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Planned outages: whether servers may stop now, and the rolling restart. */
#pragma once

#include "mgmt/glusterd.h"

#define RESTART_JOB "restart"

enum {
    MAINTENANCE_SURVEY_MS = 5000
};

/* What speaks against stopping the bricks of some servers, judged from a health_gather of config.
 * stopped: their names, as the keys of an object; NULL asks only whether the pool has settled.
 * Returns two lists of sentences: "obstacles" pass with time or a repair, "outages" follow from a
 * volume's layout. NULL: no memory. */
json_t *obstacles_find(const struct config *config, const json_t *report, const json_t *stopped)
    nowait;

/* can_stop.c */
command_fn pool_can_stop;
/* restart.c: the command, its step on the coordinator, and its step on each server */
command_fn pool_restart, restart_coordinate_here, restart_processes_here;
