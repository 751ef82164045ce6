/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Work whose state is in the configuration or in the bricks' indexes. It exists also while no
 * process is doing it, so its rows come from the health report. */
#include <stdio.h>

#include "job/job.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/features/jobs/jobs.h"
#include "mgmt/health/redundancy.h"
#include "mgmt/process/services/heal_service.h"
#include "rpc/json_fields.h"

static void row_add(json_t *report, struct job_report row)
{
    if (row.state == JOB_IDLE)
        row.state = row.waits_for ? JOB_WAITING : JOB_RUNNING;
    if (row.state != JOB_RUNNING)
        row.left_s = 0;
    field_append(report, "jobs", job_report_row(&row));
}

static bool is_listed(const json_t *report, const char *kind, const char *volume)
{
    for_each_in(row, report, "jobs")
        if (field_is(row, "kind", kind) && field_is(row, "volume", volume))
            return true;
    return false;
}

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

static void heals_add(json_t *report, const json_t *volume, bool is_enabled)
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
        row_add(report, row);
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

/* For daemons that are down, or of an earlier release. */
static void task_add(json_t *report, const json_t *volume)
{
    const json_t *task = json_object_get(volume, "rebalance");
    const char *kind = field_text(task, "kind"), *name = field_text(volume, "name");

    if (field_is(task, "state", "running") && !is_listed(report, kind, name) &&
        !has_ended_where_known(volume, task))
        row_add(report, (struct job_report){ kind, name, .waits_for = "a report from its daemons",
                                             .done = (uint64_t)field_number(task, "percent"),
                                             .total = 100 });
}

static void sessions_add(json_t *report, const json_t *volume)
{
    for_each_in(session, volume, "geo-replication") {
        struct job_report row = { "geo-replication", field_text(volume, "name"),
                                  .subject = field_text(session, "secondary") };
        if (field_is(session, "state", "Created") || field_is(session, "state", "Stopped"))
            continue;
        if (field_is(session, "state", "Paused"))
            row.state = JOB_PAUSED;
        else if (!field_is(session, "state", "Active"))
            row.waits_for = *field_text(session, "problem") ? field_text(session, "problem")
                                                            : "a worker";
        row_add(report, row);
    }
}

/* While bricks copy, their own rows stand for a new snapshot. */
static void snapshots_add(json_t *report, const struct volume *volume)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_ANY);
    const bool is_copying = is_listed(report, "snapshot", volume->name);

    for_each_snapshot(record, records) {
        if (snapshot_is(record, SNAPSHOT_CREATING) && !is_copying)
            row_add(report,
                    (struct job_report){ "snapshot", volume->name, .subject = record->name });
        if (snapshot_is(record, SNAPSHOT_READY) && record->repair.is_queued)
            row_add(report, (struct job_report){
                                "snapshot-repair", volume->name, .subject = record->name,
                                .waits_for = record->repair.is_running ? NULL : "its turn" });
    }
}

static void deletions_add(json_t *report, const struct volume *volume, const json_t *health)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_DELETING);
    char uuid[UUID_TEXT_SIZE], obstacle[JOB_TEXT_SIZE];

    for_each_snapshot(record, records) {
        struct job_report row = { "snapshot-delete", volume->name, .subject = record->name,
                                  .unit = "bricks", .total = record->width };
        for_each_entry(entry, record) {
            row.done += entry->work == WORK_DONE;
            for_each_in(server, health, "servers") {
                if (entry->work == WORK_DONE || field_is(server, "state", "up") ||
                    !field_is(server, "uuid", gfid_format(&entry->node, uuid)))
                    continue;
                snprintf(obstacle, sizeof(obstacle), "server %s", field_text(server, "name"));
                row.waits_for = obstacle;
            }
        }
        row_add(report, row);
    }
}

static void plans_add(json_t *report, const char *volume, const json_t *placement)
{
    for_each_in(plan, placement, "managed")
        if (field_is(plan, "volume", volume) && field_is_known(plan, "plan") &&
            !field_is(plan, "plan", "stopped"))
            row_add(report,
                    (struct job_report){ "plan", volume, .subject = field_text(plan, "plan"),
                                         .waits_for = command_text(plan, "waiting", NULL),
                                         .done = (uint64_t)field_number(plan, "percent"),
                                         .total = field_is_known(plan, "percent") ? 100 : 0 });
    for_each_in(repair, placement, "repairs")
        if (field_is(repair, "volume", volume))
            row_add(report,
                    (struct job_report){ "repair", volume, .subject = field_text(repair, "brick"),
                                         .waits_for = command_text(repair, "waiting", NULL) });
}

void jobs_derive(json_t *report, const struct config *config, const json_t *health)
{
    for_each_in(row, health, "volumes") {
        const struct volume *volume = config_volume(config, field_text(row, "name"));
        if (!volume)
            continue;
        if (volume->status == VOLUME_STARTED && field_is_known(row, "heal"))
            heals_add(report, row, heal_service_is_enabled(config, volume));
        task_add(report, row);
        sessions_add(report, row);
        snapshots_add(report, volume);
        deletions_add(report, volume, health);
        plans_add(report, volume->name, json_object_get(health, "placement"));
    }
}
