/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The entry points of automatic placement (docs/spec/mortar-placement.md).
 *
 *     records, shares -> survey -> proposal (planner) -> balance: queues a plan
 *                                  leader: plan_steps and repair, round after round
 */
#pragma once

#include <stdio.h>

#include "mgmt/command/change.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/inquiry.h"

command_fn pool_add_disk, pool_remove_disk, pool_disks, pool_balance, pool_manage, pool_hold;
command_fn pool_repair, pool_clean;
/* Steps */
command_fn disk_claim_here, disk_discard_here, disk_survey_here;
command_fn move_read_here, move_state_here, trash_yield_here;

/* `volume create ... auto`: appends the bricks to a volume that has its type. */
must_check int placement_fill(struct change *change, struct volume *volume);

/* Before every commit: keeps the records of change->volume true. */
must_check int placement_follow(struct change *change) nowait;
/* In replace-brick: refuses a repair whose reason has gone. */
must_check int placement_confirm_repair(struct change *change, const struct volume *volume,
                                        unsigned brick);

/* The fiber that runs plans and repairs while this server leads the pool. */
must_check int placement_start(struct glusterd *glusterd);
void placement_wake(struct glusterd *glusterd) nowait;
void placement_stop(struct glusterd *glusterd);

/* The field "placement" of a health report, if the pool has disks. */
json_t *placement_health_ask(const struct inquiry *inquiry);
extern const struct finding_kind placement_findings[];
void placement_metrics_print(FILE *out, const json_t *report) nowait;
void placement_events_add(json_t *events, const struct config *before, const struct config *now)
    nowait;

/* jobs.c */
void placement_jobs_add(json_t *list, const struct config *config, const json_t *report) nowait;
