/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Samples the traffic and capacity of the pool and of its volumes, and keeps a day of them in
 * memory: 20 KiB for each. */
#pragma once

#include "mgmt/glusterd.h"

enum {
    CHART_VOLUMES_MAX = 128 /* further volumes count only towards the pool */
};

struct charts;

must_check int charts_new(struct glusterd *glusterd, struct charts **ret_charts);
void charts_free(struct charts *charts); /* NULL is fine */
/* {"step": SECONDS, "end": the time of the last point, "series": {NAME: [number or null, ...]}}
 * volume: NULL for the pool. range: "10m", "1h" or "24h"; anything else means the first. */
json_t *charts_json(const struct charts *charts, const struct volume *volume, const char *range)
    nowait;
