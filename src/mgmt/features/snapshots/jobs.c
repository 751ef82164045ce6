/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Snapshots that are being taken, repaired or deleted, in `gluster jobs`. */
#include "mgmt/config/records/snapshot.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/health/job_rows.h"
#include "rpc/json_fields.h"

/* While bricks copy, their own rows stand for a new snapshot. */
static void snapshots_add(json_t *list, const struct volume *volume)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_ANY);
    const bool is_copying = job_row_is_listed(list, "snapshot", volume->name);

    for_each_snapshot(record, records) {
        if (snapshot_is(record, SNAPSHOT_CREATING) && !is_copying)
            job_row_add(list,
                        (struct job_report){ "snapshot", volume->name, .subject = record->name });
        if (snapshot_is(record, SNAPSHOT_READY) && record->repair.is_queued)
            job_row_add(list, (struct job_report){
                                  "snapshot-repair", volume->name, .subject = record->name,
                                  .waits_for = record->repair.is_running ? NULL : "its turn" });
    }
}

static void deletions_add(json_t *list, const struct volume *volume, const json_t *health)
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
        job_row_add(list, row);
    }
}

void snapshot_jobs_add(json_t *list, const struct config *config, const json_t *report)
{
    for_each_in(row, report, "volumes") {
        const struct volume *volume = config_volume(config, field_text(row, "name"));
        if (!volume)
            continue;
        snapshots_add(list, volume);
        deletions_add(list, volume, report);
    }
}
