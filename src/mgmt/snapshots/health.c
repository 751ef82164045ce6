/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/snapshots/health.h"

#include "mgmt/snapshots/commands.h"
#include "mgmt/snapshots/schedule.h"

enum {
    RECENT_MAX = 10,
    CLEANUP_S = 600, /* that a server which is up gets for its work */
    LATE_S = 5,      /* added to a schedule's interval */
};

json_t *snapshots_summary(const struct config *config, const struct volume *volume)
{
    json_auto_t *records = snapshots_of(volume, SNAPSHOT_READY);
    const size_t count = json_array_size(records);
    json_t *recent = json_array();

    for (size_t i = count; i-- > 0 && count - i <= RECENT_MAX;) {
        const json_t *record = json_array_get(records, i);
        json_array_append_new(recent,
                              json_pack("{s:s, s:I, s:b}", "name", field(record, "name"), "time",
                                        (json_int_t)command_number(record, "time", 0), "active",
                                        command_truth(record, "active")));
    }
    return json_pack("{s:I, s:I, s:O?, s:o}", "count", (json_int_t)count, "limit",
                     (json_int_t)limit_hard(config, volume), "latest",
                     json_object_get(json_array_get(recent, 0), "time"), "recent", recent);
}

static void schedule_overdue(struct finding *f)
{
    json_auto_t *schedules = schedules_of(f->configured);

    for (size_t i = 0; f->configured->status == VOLUME_STARTED && i < json_array_size(schedules);
         i++) {
        const json_t *schedule = json_array_get(schedules, i);
        const int64_t age_s = env_wallclock().tv_sec - command_number(schedule, "last", 0);
        if (age_s <= 2 * command_number(schedule, "every-s", 0) + LATE_S)
            continue;
        finding_text(f, "Schedule %s of volume %s has missed a snapshot.", field(schedule, "name"),
                     f->name);
        finding_fix(f, NULL, "gluster snapshot create manual %s", f->name);
        return;
    }
}

static void limit_reached(struct finding *f)
{
    const json_t *summary = json_object_get(f->volume, "snapshots");
    const int64_t count = command_number(summary, "count", 0);

    if (count == 0 || count < command_number(summary, "limit", 0) ||
        limit_is_enabled(f->config, AUTO_DELETE))
        return;
    finding_text(f, "Volume %s has %lld snapshots and can have no more.", f->name,
                 (long long)count);
    finding_fix(f, NULL, "gluster snapshot delete <SNAPSHOT>");
}

static bool is_unreachable(const struct finding *f, const json_t *entry)
{
    const json_t *servers = json_object_get(f->report, "servers");

    for (size_t i = 0; i < json_array_size(servers); i++)
        if (field_is(json_array_get(servers, i), "uuid", field(entry, "node")))
            return field_is(json_array_get(servers, i), "state", "unreachable");
    return false;
}

static void cleanup_pending(struct finding *f)
{
    json_auto_t *records = snapshots_of(f->configured, SNAPSHOT_DELETING);

    for (size_t i = 0; i < json_array_size(records); i++) {
        const json_t *record = json_array_get(records, i);
        const bool is_late = env_wallclock().tv_sec - command_number(record, "since", 0) >
                             CLEANUP_S;
        for (size_t j = 0; j < snapshot_width(record); j++) {
            const json_t *entry = snapshot_entry(record, j);
            if (command_truth(entry, "done") || !(is_late || is_unreachable(f, entry)))
                continue;
            finding_text(f, "Server %s has not yet %s snapshot %s of volume %s, in %s.",
                         field(entry, "host"),
                         command_truth(entry, "restore") ? "restored" : "removed",
                         field(record, "name"), f->name, field(entry, "copy"));
            return;
        }
    }
}

const struct finding_kind snapshot_findings[] = {
    { "SNAPSHOT_OVERDUE", SEVERITY_WARNING, SCOPE_VOLUME, schedule_overdue,
      "Taking one by hand shows the reason. The schedule tries again each minute." },
    { "SNAPSHOT_LIMIT", SEVERITY_NOTICE, SCOPE_VOLUME, limit_reached,
      "`gluster snapshot config` changes the limit, or deletes the oldest automatically." },
    { "SNAPSHOT_CLEANUP", SEVERITY_NOTICE, SCOPE_VOLUME, cleanup_pending,
      "It does so by itself once it runs and the brick's disk is mounted." },
    { 0 },
};
