/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Points and their lines in the configuration, and the snapshots behind them. */
#include "mgmt/features/georep/points/points.h"

#include <errno.h>

#include "mgmt/config/topology.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/features/snapshots/steps.h"

enum {
    PROBE_LIMIT_S = 8
};

json_t *geo_line_get(const struct volume *volume, const char *line)
{
    const char *text = volume ? option_set_get(&volume->others, line) : NULL;
    json_t *value = NULL;

    return text && command_parse(text, strlen(text), &value) == 0 ? value : NULL;
}

int geo_line_put(struct volume *volume, const char *line, json_t *value)
{
    json_auto_t *taken = value;
    AUTO_FREE char *text = json_dumps(taken, JSON_COMPACT | JSON_SORT_KEYS);

    return text ? option_set_put(&volume->others, line, text) : -ENOMEM;
}

json_t *geo_points(const struct volume *volume)
{
    AUTO(snapshot) records = volume ? snapshots_of(volume, SNAPSHOT_READY) : NULL;
    json_t *points = json_array();

    for_each_snapshot(record, records) {
        json_t *point = json_deep_copy(json_object_get(record->stored, "point"));
        if (!point)
            continue;
        field_put(point, "name", json_string(record->name));
        field_put(point, "taken", json_integer(record->time));
        json_array_append_new(points, point);
    }
    return points;
}

/* A restore has chosen the volume's contents, so earlier points do not count. A session cannot go
 * on from a point of an earlier grant, but a promotion can return to it. */
json_t *geo_point_newest(const struct volume *volume, bool must_be_complete)
{
    json_auto_t *points = geo_points(volume);

    for (size_t i = json_array_size(points); i-- > 0;) {
        json_t *point = json_array_get(points, i);
        const int64_t grant = geo_grant(volume, field_text(point, "primary"));
        if (grant && field_number(point, "restored") == volume_restored_epoch(volume) &&
            (must_be_complete ? geo_point_is_complete(point)
                              : field_number(point, "grant") == grant))
            return json_incref(point);
    }
    return NULL;
}

json_t *geo_point_brief(const json_t *point)
{
    if (!point)
        return NULL;
    return json_pack("{s:s, s:I, s:I, s:b}", "name", field_text(point, "name"), "time",
                     field_number(point, "time"), "failures", field_number(point, "failures"),
                     "holds-deletes", command_truth(point, "holds-deletes"));
}

struct human geo_age_text(int64_t time_s)
{
    const time_t now_s = env_wallclock().tv_sec, when = MIN(MAX(time_s, 0), now_s);
    struct human age;
    struct tm tm;
    const size_t length = strftime(age.text, sizeof(age.text), "%F %T UTC", gmtime_r(&when, &tm));

    snprintf(age.text + length, sizeof(age.text) - length, ", %.16s ago",
             human_seconds(now_s - when).text);
    return age;
}

struct human geo_point_state(const json_t *point)
{
    struct human state = { "complete" };

    if (field_number(point, "failures") != 0)
        snprintf(state.text, sizeof(state.text), "incomplete: %.20s not copied",
                 human_count(field_number(point, "failures"), "file", "files").text);
    else if (command_truth(point, "holds-deletes"))
        snprintf(state.text, sizeof(state.text), "incomplete: deletes were held");
    else if (!geo_point_is_complete(point))
        snprintf(state.text, sizeof(state.text), "incomplete: its record is damaged");
    return state;
}

/* Bricks that are not running cannot be asked. */
int geo_points_check(struct change *change, const struct volume *volume)
{
    gfid_t id;

    gfid_generate(&id);
    AUTO(snapshot) record = snapshot_new(volume, volume->name, "probe", &id);
    json_auto_t *replies = record
                               ? steps_run(change->glusterd, record, "probe", NULL, PROBE_LIMIT_S)
                               : NULL;
    for_each_entry(entry, record) {
        const json_t *reply = json_array_get(replies, entry_index);
        const long long error = field_number(reply, "errno");
        if (error == EMEDIUMTYPE)
            return refuse(
                change,
                "Brick %s:%s cannot share blocks. Recovery points need XFS with reflink=1, "
                "btrfs, ZFS or a thinly provisioned LV",
                entry->host, entry->path);
        if (error == EXDEV || error == ENAMETOOLONG)
            return step_refuse(change, entry, reply);
    }
    return 0;
}

static bool was_taken_this_second(struct glusterd *glusterd, const char *name)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    AUTO(snapshot) latest = volume ? snapshots_reverse(snapshots_of(volume, SNAPSHOT_READY)) : NULL;

    return latest && latest->time == env_wallclock().tv_sec;
}

/* Their number is bounded without the hard limit, which would stop points for good. */
json_t *geo_snapshot_take(struct glusterd *glusterd, const char *volume, const char *label,
                          const char *kind)
{
    json_auto_t *request = json_pack("{s:s, s:s++, s:s, s:s, s:b, s:b}", "verb", "create", "name",
                                     volume, "-", label, "volume", volume, "schedule", kind,
                                     "replaces", true, "no-timestamp",
                                     strcmp(kind, GEO_KIND_SAVED) == 0);

    if (was_taken_this_second(glusterd, volume))
        env_sleep(NS_PER_S);
    return snapshot(request, glusterd);
}

json_t *geo_snapshot_command(struct glusterd *glusterd, const char *verb, const char *name)
{
    json_auto_t *request = json_pack("{s:s, s:s, s:b}", "verb", verb, "name", name, "force", true);

    return snapshot(request, glusterd);
}

json_t *geo_snapshot_delete(struct glusterd *glusterd, const struct snapshot *record)
{
    assert(snapshot_is_geo(record));
    assert(strcmp(record->schedule, GEO_KIND_SAVED) !=
           0); /* it has changes that exist nowhere else */
    return geo_snapshot_command(glusterd, "delete", record->name);
}

json_t *geo_tool_ask(struct glusterd *glusterd, const char *verb, json_t *request, unsigned limit_s)
{
    json_auto_t *words = geo_tool_words(&glusterd->paths, verb), *taken = request;

    field_put(taken, "socket", json_string(glusterd->paths.socket));
    return geo_program_ask(words, taken, limit_s);
}

int geo_reply_check(struct change *change, json_t *reply)
{
    json_auto_t *taken = reply;

    return geo_succeeded(taken)
               ? 0
               : refuse(change, "%s", command_text(taken, "message", strerror(ENOMEM)));
}
