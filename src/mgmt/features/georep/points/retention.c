/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The secondary keeps the point that was its newest at each full minute for an hour, at each full
 * hour for a day, and at each midnight (UTC) until the retention ends. Only its own running time
 * and setting count, so neither a primary nor a wrong clock can push old points out. */
#include "mgmt/features/georep/points/points.h"

#include <errno.h>

#include "core/quantity.h"
#include "mgmt/features/snapshots/commands.h"

#define RETENTION_LINE "mortar-geo-retention"
#define AGE_LOG_LINE "mortar-geo-age-log"

enum {
    MINUTE_S = 60,
    HOUR_S = 3600,
    DAY_S = 86400,
    RETENTION_DAYS = 14,
    RETENTION_DAYS_MAX = 120,
    NEWEST_KEPT = 3,
};

int64_t geo_retention_s(const struct volume *volume)
{
    return (int64_t)generation_get(volume, RETENTION_LINE) ?: (int64_t)RETENTION_DAYS * DAY_S;
}

/* When it stopped being the newest; 0: it has not. No incomplete point replaces a complete one. */
static int64_t replaced_s(const json_t *points, size_t index)
{
    const bool is_complete = geo_point_is_complete(json_array_get(points, index));

    for (size_t i = index + 1; i < json_array_size(points); i++)
        if (!is_complete || geo_point_is_complete(json_array_get(points, i)))
            return field_number(json_array_get(points, i), "taken");
    return 0;
}

bool geo_point_has_expired(const json_t *points, size_t index, const struct age_log *ages,
                           int64_t now_s, int64_t retention_s)
{
    const int64_t from_s = field_number(json_array_get(points, index), "taken");
    const int64_t until_s = replaced_s(points, index), age_s = now_s - age_correct(ages, until_s);
    const int64_t step_s = age_s < HOUR_S ? MINUTE_S : age_s < DAY_S ? HOUR_S : DAY_S;

    if (!until_s)
        return false;
    return age_s > retention_s ||
           (index + NEWEST_KEPT < json_array_size(points) && from_s / step_s == until_s / step_s);
}

/* A point that is held or in use stays until it is released or deactivated. */
static bool is_spared(const struct config *config, const struct volume *volume,
                      const struct snapshot *record)
{
    return !record || record->is_held || strcmp(record->schedule ?: "", GEO_KIND_POINT) != 0 ||
           geo_promotion_token(volume) ||
           (record->active == ANSWER_YES && !limit_is_enabled(config, ACTIVATE_ON_CREATE));
}

/* A first log believes the times of the points that exist. */
static int ages_read(const struct volume *volume, struct age_log *ret_ages, int64_t *ret_now_s)
{
    gfid_t boot;
    const int ret = boot_id_get(&boot);

    if (ret < 0)
        return ret;
    const struct age_reading now = age_read(&boot);
    if (age_log_parse(option_set_get(&volume->others, AGE_LOG_LINE), ret_ages) < 0) {
        json_auto_t *points = geo_points(volume);
        const json_t *newest = json_array_get(points, json_array_size(points) - 1);
        age_log_begin(ret_ages, command_number(newest, "taken", now.wall_s), &now);
    }
    age_log_advance(ret_ages, &now);
    *ret_now_s = now.wall_s;
    return 0;
}

static int ages_prepare(struct change *change)
{
    char text[AGE_TEXT_SIZE];
    struct age_log ages;
    int64_t now_s;
    const int ret = change->volume ? ages_read(change->volume, &ages, &now_s)
                                   : refuse_unknown_volume(change);

    if (ret < 0)
        return ret;
    age_log_format(&ages, text);
    return option_set_put(&change->volume->others, AGE_LOG_LINE, text);
}

static int ages_save(struct glusterd *glusterd, const char *name)
{
    json_auto_t *request = json_pack("{s:s}", "volume", name);
    CHANGE change = change_of(glusterd, request, NULL);

    return change_run(&change, ages_prepare);
}

static bool has_complete_after(const json_t *points, size_t index)
{
    while (++index < json_array_size(points))
        if (geo_point_is_complete(json_array_get(points, index)))
            return true;
    return false;
}

void geo_points_expire(struct glusterd *glusterd, const char *name)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    json_auto_t *points = geo_points(volume);
    struct age_log ages;
    int64_t now_s;

    if (json_array_size(points) == 0 || ages_read(volume, &ages, &now_s) < 0 ||
        (age_log_is_unsaved(&ages) && ages_save(glusterd, name) < 0))
        return;
    for (size_t i = 0; i < json_array_size(points); i++) {
        if (!geo_point_has_expired(points, i, &ages, now_s, geo_retention_s(volume)))
            continue;
        AUTO(snapshot)
        record = snapshot_named(config, field_text(json_array_get(points, i), "name"));
        if (is_spared(config, volume, record))
            continue;
        assert(i + 1 < json_array_size(points));
        assert(!geo_point_is_complete(json_array_get(points, i)) || has_complete_after(points, i));
        json_decref(geo_snapshot_delete(glusterd, record)); /* or the next time */
    }
}

static int retention_prepare(struct change *change)
{
    char text[QUANTITY_TEXT_SIZE];
    uint64_t ns;

    if (!change->volume)
        return refuse_unknown_volume(change);
    if (quantity_duration(field_text(change->request, "keep"), 0, &ns) < 0 || ns < NS_PER_S ||
        ns > NS_PER_S * DAY_S * RETENTION_DAYS_MAX)
        return refuse(change, "The retention must be " DURATION_FORMS ", up to %dd",
                      RETENTION_DAYS_MAX);
    if (ns < NS_PER_S * DAY_S && !command_truth(change->request, "force")) /* 1m is no month */
        return refuse(
            change,
            "That deletes the points that are older than %s. For less than a day, add `force`",
            human_duration(ns).text);
    snprintf(text, sizeof(text), "%llu", (unsigned long long)(ns / NS_PER_S));
    return option_set_put(&change->volume->others, RETENTION_LINE, text);
}

json_t *geo_points_command(struct change *change)
{
    const bool sets = field_is_known(change->request, "keep");
    const int ret = sets ? change_run(change, retention_prepare) : 0;

    if (sets && ret == 0)
        geo_points_expire(change->glusterd, change->name);
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *volume = config_volume(config, change->name);
    if (ret < 0 || !volume)
        return change_answer(change, ret ?: refuse_unknown_volume(change));
    json_auto_t *points = geo_points(volume);
    json_t *report = json_sprintf(
        "Volume %s has %s, and keeps them for %s.", volume->name,
        human_count((long long)json_array_size(points), "recovery point", "recovery points").text,
        human_duration((uint64_t)geo_retention_s(volume) * NS_PER_S).text);
    for (size_t i = 0; i < json_array_size(points); i++) {
        const json_t *point = json_array_get(points, i);
        geo_note_add(&report, json_sprintf("%s  %-37s  %s", field_text(point, "name"),
                                           geo_age_text(field_number(point, "time")).text,
                                           geo_point_state(point).text));
    }
    return json_pack("{s:i, s:o}", "ret", 0, "report", report);
}
