/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Work whose state is in the configuration or in the bricks' indexes. It exists also while no
 * process is doing it, so its rows come from the health report. */
#include <stdio.h>

#include "job/job.h"
#include "mgmt/feature.h"
#include "mgmt/features/jobs/jobs.h"
#include "mgmt/health/job_rows.h"
#include "mgmt/health/redundancy.h"
#include "mgmt/process/services/heal_service.h"
#include "rpc/json_fields.h"

/* NULL: nothing. */
static const char *heal_obstacle(const json_t *set, char text[JOB_TEXT_SIZE])
{
    const char *obstacle = NULL;

    for_each_in(brick, set, "bricks") {
        if (!field_is(brick, "state", "up")) {
            snprintf(text, JOB_TEXT_SIZE, "brick %s", field_text(brick, "name"));
            return text;
        }
        if (field_number(brick, "split-brain") >= MAX(set_pending(set), 1))
            obstacle = "a decision about files in split-brain";
        obstacle = command_text(json_object_get(brick, "heal-stalled"), "reason", obstacle);
    }
    return obstacle;
}

static void heals_add(json_t *list, const json_t *volume, bool is_enabled)
{
    char subject[JOB_TEXT_SIZE], obstacle[JOB_TEXT_SIZE];

    for_each_in(set, volume, "sets") {
        struct job_report row = { "heal", field_text(volume, "name"), .subject = subject,
                                  .pending = (uint64_t)set_pending(set) };
        bool is_filling = false;
        for_each_in(brick, set, "bricks") {
            is_filling |= field_is_known(brick, "fill");
            row.left_s = MAX(row.left_s, (uint64_t)field_number(brick, "seconds-left"));
        }
        if (row.pending == 0 && !is_filling)
            continue;
        snprintf(subject, sizeof(subject), "set %zu", set_index + 1);
        row.unit = row.pending ? "entries" : NULL;
        if (is_enabled)
            row.waits_for = heal_obstacle(set, obstacle);
        else
            row.state = JOB_PAUSED;
        job_row_add(list, row);
    }
}

/* Health counts a server that is away as still working, even long after the task. */
static bool has_ended_where_known(const json_t *volume, const json_t *task)
{
    for_each_in(set, volume, "sets")
        for_each_in(brick, set, "bricks")
            if (!field_is_known(brick, "pid"))
                return field_number(task, "percent") >= 99;
    return false;
}

/* For daemons that are down. */
static void task_add(json_t *list, const json_t *volume)
{
    const json_t *task = json_object_get(volume, "rebalance");
    const char *kind = field_text(task, "kind"), *name = field_text(volume, "name");

    if (field_is(task, "state", "running") && !job_row_is_listed(list, kind, name) &&
        !has_ended_where_known(volume, task))
        job_row_add(list, (struct job_report){ kind, name, .waits_for = "a report from its daemons",
                                               .done = (uint64_t)field_number(task, "percent"),
                                               .total = 100 });
}

void jobs_derive(json_t *list, const struct config *config, const json_t *health)
{
    for_each_in(row, health, "volumes") {
        const struct volume *volume = config_volume(config, field_text(row, "name"));
        if (!volume)
            continue;
        if (volume->status == VOLUME_STARTED && field_is_known(row, "heal"))
            heals_add(list, row, heal_service_is_enabled(config, volume));
        task_add(list, row);
    }
    for_each_feature(feature)
        if (feature->jobs)
            feature->jobs(list, config, health);
}
