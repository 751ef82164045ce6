/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of recovery points. */
#include "mgmt/feature.h"

#include "mgmt/features/georep/points/points.h"
#include "mgmt/health/job_rows.h"

static json_t *ask_volume(const struct inquiry *inquiry, const struct volume *volume)
{
    json_auto_t *points = geo_points_summary(volume);

    (void)inquiry;
    return json_array_size(points) > 0 ? json_pack("{s:O}", "recovery-points", points) : NULL;
}

static void metrics(FILE *out, struct glusterd *glusterd, uint64_t until_ns)
{
    AUTO(config) config = pool_get(glusterd->pool);

    (void)until_ns;
    geo_points_metrics(out, config);
}

static const struct command commands[] = {
    { "geo-point", geo_point, 0 },
    { 0 },
};

static const struct command steps[] = {
    { 0 },
};

static const struct job_control job_controls[] = {
    { "geo-point", "gluster volume geo-replication %v <SECONDARY> pause",
      "gluster volume geo-replication %v <SECONDARY> stop" },
    { "geo-verify", NULL, "gluster volume geo-replication %v <SECONDARY> stop" },
    { 0 },
};

const struct feature points_feature = {
    .commands = commands,
    .steps = steps,
    .ask_volume = ask_volume,
    .findings = { point_findings },
    .metrics = metrics,
    .job_controls = job_controls,
};
