/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/console/charts.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/base/alarm.h"
#include "mgmt/features/console/traffic.h"
#include "mgmt/features/events/events.h"
#include "mgmt/features/events/monitor.h"
#include "mgmt/pool/pool.h"
#include "rpc/json_fields.h"

enum {
    SAMPLE_S = 5,
    POINTS = 120,
    RANGES = 3,
};

static const struct {
    const char *name;
    unsigned samples; /* in a point */
} ranges[RANGES] = { { "10m", 1 }, { "1h", 6 }, { "24h", 144 } };

struct point {
    uint32_t number; /* of its interval since sampling began, from 1 */
    float seconds;   /* that the counters cover; 0: they are unknown */
    float counters[TRAFFIC_COUNTERS];
    double used, size; /* the latest in the interval; size 0: unknown */
};

struct chart {
    gfid_t volume;
    struct point points[RANGES][POINTS]; /* at their number modulo POINTS */
};

struct charts {
    struct glusterd *glusterd;
    struct alarm alarm;
    uint64_t start_ns, sampled_ns;
    uint64_t sample; /* the number of the latest */
    json_t *traffic; /* of the latest */
    struct chart pool;
    struct chart *volumes[CHART_VOLUMES_MAX];
    unsigned volume_count;
};

static uint32_t point_number(uint64_t sample, unsigned range)
{
    return (uint32_t)(sample / ranges[range].samples) + 1;
}

static struct chart *chart_find(const struct charts *charts, const struct volume *volume)
{
    for (unsigned i = 0; i < charts->volume_count; i++)
        if (gfid_equal(&charts->volumes[i]->volume, &volume->id))
            return charts->volumes[i];
    return NULL;
}

/* --- sampling --------------------------------------------------------------------------------- */

struct reading {
    double seconds, counters[TRAFFIC_COUNTERS], used, size;
};

static void chart_add(struct chart *chart, uint64_t sample, const struct reading *reading)
{
    for (unsigned range = 0; chart && range < RANGES; range++) {
        const uint32_t number = point_number(sample, range);
        struct point *point = &chart->points[range][number % POINTS];
        if (point->number != number)
            *point = (struct point){ .number = number };
        point->seconds += (float)reading->seconds;
        for (unsigned i = 0; i < TRAFFIC_COUNTERS; i++)
            point->counters[i] += (float)reading->counters[i];
        if (reading->size > 0) {
            point->used = reading->used;
            point->size = reading->size;
        }
    }
}

static bool config_has_id(const struct config *config, const gfid_t *id)
{
    for (unsigned i = 0; i < config->volume_count; i++)
        if (gfid_equal(&config->volumes[i]->id, id))
            return true;
    return false;
}

/* A volume has a chart from its first start until it is deleted. */
static void volumes_follow(struct charts *charts, const struct config *config)
{
    for (unsigned i = charts->volume_count; i-- > 0;) {
        if (config_has_id(config, &charts->volumes[i]->volume))
            continue;
        free(charts->volumes[i]);
        charts->volumes[i] = charts->volumes[--charts->volume_count];
    }
    for (unsigned i = 0; i < config->volume_count && charts->volume_count < CHART_VOLUMES_MAX;
         i++) {
        const struct volume *volume = config->volumes[i];
        if (volume->status != VOLUME_STARTED || chart_find(charts, volume))
            continue;
        struct chart *chart = calloc(1, sizeof(*chart));
        if (!chart)
            return;
        chart->volume = volume->id;
        charts->volumes[charts->volume_count++] = chart;
    }
}

static void sample_take(struct charts *charts)
{
    const uint64_t now_ns = env_now_ns();
    const double seconds = (double)(now_ns - charts->sampled_ns) / NS_PER_S;
    json_auto_t *traffic = traffic_collect(charts->glusterd);
    json_auto_t *report = monitor_report(charts->glusterd->events->monitor, UINT64_MAX);
    AUTO(config) config = pool_get(charts->glusterd->pool);
    struct reading total = { 0 };

    volumes_follow(charts, config);
    charts->sample = (now_ns - charts->start_ns) / (SAMPLE_S * NS_PER_S);
    for_each_in(row, report, "volumes") {
        const struct volume *volume = config_volume(config, field_text(row, "name"));
        struct reading reading = { .used = (double)field_number(row, "used"),
                                   .size = (double)field_number(row, "size") };
        if (!volume)
            continue;
        if (traffic_between(charts->traffic, traffic, volume->name, reading.counters))
            total.seconds = reading.seconds = seconds;
        chart_add(chart_find(charts, volume), charts->sample, &reading);
        for (unsigned j = 0; j < TRAFFIC_COUNTERS; j++)
            total.counters[j] += reading.counters[j];
        total.used += reading.used;
        total.size += reading.size;
    }
    chart_add(&charts->pool, charts->sample, &total);
    json_decref(charts->traffic);
    charts->traffic = TAKE(traffic);
    charts->sampled_ns = now_ns;
}

static void charts_run(void *arg)
{
    struct charts *charts = arg;
    uint64_t due_ns = charts->start_ns;

    while (alarm_wait(&charts->alarm, due_ns)) {
        sample_take(charts);
        due_ns = charts->start_ns + (charts->sample + 1) * SAMPLE_S * NS_PER_S;
    }
}

int charts_new(struct glusterd *glusterd, struct charts **ret_charts)
{
    struct charts *charts = calloc(1, sizeof(*charts));

    if (!charts)
        return -ENOMEM;
    charts->glusterd = glusterd;
    charts->start_ns = charts->sampled_ns = env_now_ns();
    int ret = alarm_start(&charts->alarm, "charts", charts_run, charts);
    if (ret < 0)
        charts_free(charts);
    else
        *ret_charts = charts;
    return ret;
}

void charts_free(struct charts *charts)
{
    if (!charts)
        return;
    alarm_stop(&charts->alarm);
    for (unsigned i = 0; i < charts->volume_count; i++)
        free(charts->volumes[i]);
    json_decref(charts->traffic);
    free(charts);
}

/* --- series ----------------------------------------------------------------------------------- */

static void value_append(json_t *series, const char *name, double amount, double divisor)
{
    if (!json_object_get(series, name))
        json_object_set_new(series, name, json_array());
    json_array_append_new(json_object_get(series, name),
                          divisor > 0 ? json_real(amount / divisor) : json_null());
}

/* Rates are per second, and latencies in seconds. */
static void point_append(json_t *series, const struct point *point)
{
    const float *counters = point->counters;

    value_append(series, "read", counters[TRAFFIC_READ_BYTES], point->seconds);
    value_append(series, "written", counters[TRAFFIC_WRITTEN_BYTES], point->seconds);
    value_append(series, "reads", counters[TRAFFIC_READS], point->seconds);
    value_append(series, "writes", counters[TRAFFIC_WRITES], point->seconds);
    value_append(series, "others", counters[TRAFFIC_OTHERS], point->seconds);
    value_append(series, "readLatency", counters[TRAFFIC_READ_NS] / 1e9, counters[TRAFFIC_READS]);
    value_append(series, "writeLatency", counters[TRAFFIC_WRITE_NS] / 1e9,
                 counters[TRAFFIC_WRITES]);
    value_append(series, "otherLatency", counters[TRAFFIC_OTHER_NS] / 1e9,
                 counters[TRAFFIC_OTHERS]);
    value_append(series, "used", point->used, point->size > 0);
    value_append(series, "size", point->size, point->size > 0);
}

json_t *charts_json(const struct charts *charts, const struct volume *volume, const char *range)
{
    static const struct point unknown;
    const struct chart *chart = volume ? chart_find(charts, volume) : &charts->pool;
    const time_t age_s = (time_t)((env_now_ns() - charts->sampled_ns) / NS_PER_S);
    json_t *series = json_object();
    unsigned index = RANGES - 1;

    while (index > 0 && strcmp(ranges[index].name, range) != 0)
        index--;
    const int64_t last = point_number(charts->sample, index);
    for (int64_t number = last - POINTS + 1; number <= last; number++) {
        const struct point *point = chart && number > 0 ? &chart->points[index][number % POINTS]
                                                        : &unknown;
        point_append(series, point->number == number ? point : &unknown);
    }
    return json_pack("{s:i, s:I, s:o}", "step", SAMPLE_S * ranges[index].samples, "end",
                     (json_int_t)(env_wallclock().tv_sec - age_s), "series", series);
}
