/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the rest of glusterd needs of automatic placement (docs/spec/mortar-placement.md).
 *
 *     records, shares -> survey -> proposal (planner) -> balance: queues a plan
 *                                  leader: plan_steps and repair, round after round
 */
#pragma once

#include <stdio.h>

#include "mgmt/command/change.h"

command_fn pool_add_disk, pool_remove_disk, pool_disks, pool_balance, pool_manage, pool_hold;
command_fn pool_repair, pool_clean;
/* Steps: see server_commands.c. */
command_fn disk_claim_here, disk_discard_here, disk_survey_here, placement_supported_here;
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
void placement_wake(void) nowait;
void placement_stop(void);

/* Adds "placement" to a health report, if the pool has disks. The survey runs in between. */
struct placement_inquiry {
    struct glusterd *glusterd;
    const struct config *config;
    unsigned limit_ms;
    struct fgroup fiber;
    json_t *result;
};
void placement_inquiry_start(struct placement_inquiry *inquiry);
void placement_inquiry_finish(struct placement_inquiry *inquiry, json_t *report);
void placement_metrics_print(FILE *out, const json_t *report) nowait;
void placement_events_add(json_t *events, const struct config *before, const struct config *now)
    nowait;
