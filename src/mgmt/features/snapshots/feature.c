/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of snapshots. */
#include "mgmt/feature.h"

#include "mgmt/command/all_servers.h"
#include "mgmt/features/snapshots/copies.h"
#include "mgmt/features/snapshots/health.h"
#include "mgmt/features/snapshots/hold.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/health/job_rows.h"

static void wake(struct glusterd *glusterd, const struct config *now)
{
    (void)now;
    snapshots_wake(glusterd);
}

static const struct command commands[] = {
    { "snapshot", snapshot, COMMAND_NOTED },
    { 0 },
};

static const struct command steps[] = {
    { "snapshot-copies", snapshot_copies_here, COMMAND_READS },
    { UPGRADED_STEP, upgraded_confirm_here, COMMAND_READS },
    { "snapshot-running", snapshot_running_here, COMMAND_READS },
    { "snapshot-step", snapshot_step_here, 0 },
    { 0 },
};

static const struct job_control job_controls[] = {
    { "snapshot-repair", NULL, "gluster snapshot repair %s stop" },
    { 0 },
};

const struct feature snapshots_feature = {
    .commands = commands,
    .steps = steps,
    .guard = snapshots_guard_departure,
    .check = snapshots_check,
    .detach = snapshots_detach,
    .check_brick = snapshots_check_brick,
    .prepare_brick = snapshot_brick_prepare,
    .survey = snapshots_survey,
    .has_data_on = copies_are_on,
    .report = snapshots_report,
    .findings = { snapshot_findings },
    .jobs = snapshot_jobs_add,
    .job_controls = job_controls,
    .start = snapshots_start,
    .wake = wake,
    .quiesce = snapshots_end,
    .stop = snapshots_stop,
};
