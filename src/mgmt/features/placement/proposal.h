/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The planner's result for a real volume: what it would move, whether that fits, and its bricks.
 * A function that fails leaves the reason in `change`. */
#pragma once

#include "mgmt/command/change.h"
#include "mgmt/features/placement/planner.h"
#include "mgmt/features/placement/survey.h"

struct placement_proposal {
    struct plan_input input;
    struct placement_plan plan;
    unsigned fragments; /* a byte of a share holds this many bytes of files */
    bool moves_bricks;  /* whole, so that the sets stay */
};

/* The bytes that each disk gains or loses, over all proposals. */
struct space_forecast {
    double halfway[DISKS_MAX]; /* when the leaving sets are empty */
    double end[DISKS_MAX];
    unsigned new_bricks[DISKS_MAX];
};

/* *ret_proposal is owned. */
must_check int proposal_make(struct change *change, const struct disk_survey *survey,
                             const struct volume *volume, struct placement_proposal **ret_proposal)
    nowait;
/* Adds to the forecast, and turns the proposal into moves of whole bricks if those fit. Returns an
 * estimate of the least that must move, in bytes of files. */
uint64_t proposal_forecast(struct placement_proposal *proposal, const struct disk_survey *survey,
                           const struct volume *volume, struct space_forecast *forecast) nowait;
/* The same for the proposal as it is. */
uint64_t sets_forecast(const struct placement_proposal *proposal, const struct disk_survey *survey,
                       const struct volume *volume, struct space_forecast *forecast) nowait;
must_check int forecast_check(struct change *change, const struct disk_survey *survey,
                              const struct space_forecast *forecast) nowait;
/* Appends the new bricks and stores all shares. Touches no disk. */
must_check int proposal_apply(struct change *change, const struct placement_proposal *proposal,
                              const struct disk_survey *survey, struct volume *volume);
/* HOST:/path of a brick that never existed, as a JSON string. */
json_t *proposal_brick_name(const struct pool_disk *disk, const struct volume *volume) nowait;
must_check int refuse_brick_off_disks(struct change *change, const struct volume *volume,
                                      const struct brick *brick) nowait;
/* Every disk must reply, or a reboot could change a plan after the user has accepted it. */
must_check int disks_check_known(struct change *change, const struct disk_survey *survey) nowait;
