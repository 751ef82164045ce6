/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/health/health_metrics.h"

#include <string.h>

#include "core/metrics.h"
#include "mgmt/feature.h"
#include "mgmt/health/redundancy.h"
#include "rpc/json_fields.h"

struct gauge {
    const char *name;
    const char *part, *key; /* of a volume or brick in the report; part may be NULL */
    const char *help;
};

static const struct gauge volume_gauges[] = {
    { "volume_redundancy", NULL, "redundancy",
      "Bricks that the weakest set can still lose; -1 if it is unavailable." },
    { "volume_size_bytes", NULL, "size", "Usable capacity." },
    { "volume_used_bytes", NULL, "used", "Usable capacity that is in use." },
    { "volume_heal_pending_entries", "heal", "pending", "Entries that wait for heal." },
    { "volume_rebalance_percent", "rebalance", "percent",
      "Progress of the latest rebalance or remove-brick." },
    { "volume_snapshots", "snapshots", "count", "Snapshots that the volume has." },
    { "volume_snapshot_latest_seconds", "snapshots", "latest",
      "When the latest snapshot was taken, in seconds since 1970." },
};

static const struct gauge brick_gauges[] = {
    { "brick_size_bytes", NULL, "size", "Size of the brick's file system." },
    { "brick_free_bytes", NULL, "free", "Free space in it." },
    { "brick_fs_inodes", NULL, "inodes", "Inodes of the brick's file system." },
    { "brick_fs_inodes_free", NULL, "inodes-free", "Free inodes in it." },
};

static void label_print(FILE *out, const char *before, const char *name, const char *value)
{
    fprintf(out, "%s%s=\"", before, name);
    metrics_label(out, value);
    fputc('"', out);
}

/* brick is NULL for a gauge of the volume. An unknown value has no line. */
static void gauge_print(FILE *out, const struct gauge *gauge, const json_t *volume,
                        const json_t *brick)
{
    const json_t *owner = brick ?: volume;
    const json_t *value = json_object_get(gauge->part ? json_object_get(owner, gauge->part) : owner,
                                          gauge->key);

    if (!json_is_integer(value))
        return;
    fprintf(out, "mortar_%s", gauge->name);
    label_print(out, "{", "volume", field_text(volume, "name"));
    if (brick)
        label_print(out, ",", "brick", field_text(brick, "name"));
    fprintf(out, "} %lld\n", (long long)json_integer_value(value));
}

/* Each server reports its own bricks, as for the other metrics of bricks. */
static void local_bricks_print(FILE *out, const struct gauge *gauge, const json_t *volume,
                               const char *server)
{
    json_auto_t *bricks = report_bricks(volume);

    for (size_t i = 0; i < json_array_size(bricks); i++)
        if (field_is(json_array_get(bricks, i), "server", server))
            gauge_print(out, gauge, volume, json_array_get(bricks, i));
}

static void volumes_print(FILE *out, const json_t *report)
{
    const json_t *volumes = json_object_get(report, "volumes");

    for (unsigned row = 0; row < ARRAY_SIZE(volume_gauges); row++) {
        metrics_family(out, volume_gauges[row].name, "gauge", volume_gauges[row].help);
        for (size_t i = 0; i < json_array_size(volumes); i++)
            gauge_print(out, &volume_gauges[row], json_array_get(volumes, i), NULL);
    }
    for (unsigned row = 0; row < ARRAY_SIZE(brick_gauges); row++) {
        metrics_family(out, brick_gauges[row].name, "gauge", brick_gauges[row].help);
        for (size_t i = 0; i < json_array_size(volumes); i++)
            local_bricks_print(out, &brick_gauges[row], json_array_get(volumes, i),
                               field_text(report, "server"));
    }
}

static void findings_print(FILE *out, const json_t *report)
{
    static const char *const statuses[] = { "healthy", "degraded", "critical" };
    static const char *const labels[] = { "code", "severity", "volume", "subject" };
    const json_t *findings = json_object_get(report, "findings");
    unsigned status = 0;

    while (status < ARRAY_SIZE(statuses) &&
           strcmp(statuses[status], field_text(report, "status")) != 0)
        status++;
    metrics_number(out, "health_status", "gauge",
                   "As `gluster health`: 0 healthy, 1 degraded, 2 critical, 3 unknown.", status);
    metrics_family(out, "health_finding", "gauge", "1 for each finding of `gluster health`.");
    for (size_t i = 0; i < json_array_size(findings); i++) {
        fputs("mortar_health_finding", out);
        for (unsigned j = 0; j < ARRAY_SIZE(labels); j++)
            label_print(out, j ? "," : "{", labels[j],
                        field_text(json_array_get(findings, i), labels[j]));
        fputs("} 1\n", out);
    }
}

void health_metrics_print(FILE *out, const json_t *report)
{
    findings_print(out, report);
    volumes_print(out, report);
    for_each_feature(feature)
        if (feature->report_metrics)
            feature->report_metrics(out, report);
}
