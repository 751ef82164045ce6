/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of automatic placement. */
#include "mgmt/feature.h"

#include "mgmt/features/placement/disk_worker.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/placement/space_watch.h"
#include "mgmt/features/space/measure.h"
#include "mgmt/health/job_rows.h"

static int detach(struct change *change, const gfid_t *node, const char *host)
{
    (void)host;
    return pool_disks_drop_server(change->next, node);
}

static int check_brick(struct change *change, const struct brick *brick, const char *real)
{
    if (strstr(real, "/" DISCARD_PREFIX) || strstr(real, "/" MOVE_PREFIX))
        return refuse(change, "Brick %s:%s is in a directory that Mortar deletes by itself",
                      brick->host, brick->path);
    return 0;
}

static void wake(struct glusterd *glusterd, const struct config *now)
{
    (void)now;
    placement_wake(glusterd);
}

static const struct command commands[] = {
    { "pool-disks", pool_disks, COMMAND_READS },
    { "pool-add-disk", pool_add_disk, COMMAND_NOTED },
    { "pool-remove-disk", pool_remove_disk, COMMAND_NOTED },
    { "pool-balance", pool_balance, COMMAND_NOTED },
    { "pool-manage", pool_manage, COMMAND_NOTED },
    { "pool-hold", pool_hold, COMMAND_NOTED },
    { "pool-clean", pool_clean, COMMAND_NOTED },
    { "pool-repair", pool_repair, COMMAND_NOTED },
    { 0 },
};

static const struct command steps[] = {
    { "brick-measure", brick_measure_here, COMMAND_READS },
    { "disk-claim", disk_claim_here, 0 },
    { "disk-discard", disk_discard_here, 0 },
    { "disk-survey", disk_survey_here, COMMAND_READS },
    { "move-read", move_read_here, 0 },
    { "move-state", move_state_here, 0 },
    { "trash-yield", trash_yield_here, 0 },
    { 0 },
};

static const struct job_control job_controls[] = {
    { "plan", NULL, "gluster pool balance stop" },
    { "move-brick", NULL, "gluster pool balance stop" },
    { "repair", "gluster pool hold <DURATION>", NULL },
    { 0 },
};

const struct feature placement_feature = {
    .commands = commands,
    .steps = steps,
    .check = placement_follow,
    .settle = space_watch_settle,
    .detach = detach,
    .check_brick = check_brick,
    .brick_started = space_watch_note_brick,
    .ask_pool = placement_health_ask,
    .findings = { placement_findings },
    .report_metrics = placement_metrics_print,
    .jobs = placement_jobs_add,
    .job_controls = job_controls,
    .events = placement_events_add,
    .start = placement_start,
    .wake = wake,
    .stop = placement_stop,
};
