/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Metrics and events of disks and plans. */
#include "core/metrics.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/health/event.h"
#include "rpc/json_fields.h"

static void sample_print(FILE *out, const char *name, const char *label, const char *subject,
                         long long value)
{
    fprintf(out, "mortar_%s{%s=\"", name, label);
    metrics_label(out, subject);
    fprintf(out, "\"} %lld\n", value);
}

void placement_metrics_print(FILE *out, const json_t *report)
{
    static const struct {
        const char *name, *key, *help;
    } gauges[] = {
        { "pool_disk_size_bytes", "size", "Size of a disk of the pool." },
        { "pool_disk_used_bytes", "used", "Space that is in use on it." },
        { "pool_disk_bricks", "bricks", "Bricks on it." },
    };
    const json_t *placement = json_object_get(report, "placement");

    if (!placement)
        return;
    for (unsigned i = 0; i < ARRAY_SIZE(gauges); i++) {
        metrics_family(out, gauges[i].name, "gauge", gauges[i].help);
        for_each_in(disk, placement, "disks")
            if (field_is_known(disk, gauges[i].key))
                sample_print(out, gauges[i].name, "disk", field_text(disk, "name"),
                             field_number(disk, gauges[i].key));
    }
    metrics_family(out, "volume_plan_running", "gauge", "1 while a balance or drain changes it.");
    for_each_in(row, placement, "managed")
        sample_print(out, "volume_plan_running", "volume", field_text(row, "volume"),
                     field_is_known(row, "plan") && !field_is(row, "plan", "stopped"));
}

void placement_events_add(json_t *events, const struct config *before, const struct config *now)
{
    static const char *const kinds[][2] = { [PLAN_NONE] = { "PLAN_COMPLETED", "is complete" },
                                            [PLAN_STOPPED] = { "PLAN_STOPPED", "was stopped" },
                                            [PLAN_QUEUED] = { "PLAN_STARTED", "was started" } };

    for (unsigned i = 0; i < now->volume_count; i++) {
        const char *name = now->volumes[i]->name;
        const struct volume *old = config_volume(before, name);
        const unsigned stage = MIN((unsigned)plan_stage_get(now->volumes[i]),
                                   (unsigned)PLAN_QUEUED);
        if (old && (plan_stage_get(old) >= PLAN_QUEUED) != (stage == PLAN_QUEUED))
            json_array_append_new(events,
                                  event_new(kinds[stage][0], name, name,
                                            "The plan of volume %s %s.", name, kinds[stage][1]));
    }
}
