/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* snapshot schedule. A snapshot is due in each period, counted from 1970 in UTC, that has none yet.
 * So a new leader needs no state of the old one, and periods that were missed are not made up. */
#include "mgmt/features/snapshots/schedule.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/hold.h"
#include "mgmt/features/snapshots/periods.h"

#define LINE_PREFIX "mortar-schedule-"

enum {
    NAME_BYTES_MAX = 32,
    SCHEDULES_MAX = 16, /* of a volume */
    DAY_S = 24 * 3600,
    EVERY_S_MAX = 366 * DAY_S,
    PROBE_LIMIT_S = 30,
    RETRY_S = 60,
};

/* The caller frees *ret_times, to which the result points. Without memory it has no snapshots. */
static struct periods periods_of(const struct volume *volume, const char *name, const json_t *line,
                                 int64_t **ret_times)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_READY);
    int64_t *times = calloc(snapshots_length(records) + 1, sizeof(*times));
    struct periods periods = { command_number(line, "every-s", 1), field_number(line, "at-s"),
                               field_number(line, "since"), .taken_s = times };

    for_each_snapshot(record, records)
        if (times && strcmp(record->schedule ?: "", name) == 0)
            times[periods.count++] = record->time;
    *ret_times = times;
    return periods;
}

static json_t *schedule_view(const struct volume *volume, const char *name, const char *text)
{
    json_auto_t *line = NULL;
    AUTO_FREE int64_t *times = NULL;

    if (command_parse(text, strlen(text), &line) < 0 || command_number(line, "every-s", 0) < 1 ||
        command_number(line, "keep", 0) < 1)
        return NULL;
    field_put(line, "at-s", json_integer(field_number(line, "at-s") % DAY_S));
    const struct periods periods = periods_of(volume, name, line, &times);
    json_object_update_new(line,
                           json_pack("{s:s, s:s, s:I, s:I}", "volume", volume->name, "name", name,
                                     "count", (json_int_t)periods.count, "last",
                                     (json_int_t)periods_last(&periods, env_wallclock().tv_sec)));
    field_put(line, "held", json_integer(holds_count(volume, name)));
    return TAKE(line);
}

json_t *schedules_of(const struct volume *volume)
{
    json_t *list = json_array();

    for (unsigned i = 0; i < volume->others.count; i++) {
        const struct option_pair *pair = &volume->others.pairs[i];
        if (strncmp(pair->key, LINE_PREFIX, strlen(LINE_PREFIX)) == 0)
            json_array_append_new(list, schedule_view(volume, pair->key + strlen(LINE_PREFIX),
                                                      pair->value));
    }
    return list;
}

/* --- the command ------------------------------------------------------------------------------ */

/* The new snapshot is taken before the oldest is deleted, so each schedule needs one more. */
static int room_check(struct change *change, const struct volume *volume)
{
    json_auto_t *schedules = schedules_of(volume);
    int64_t needed = 1;

    for (size_t i = 0; i < json_array_size(schedules); i++)
        needed += command_number(json_array_get(schedules, i), "keep", 0);
    if (json_array_size(schedules) > SCHEDULES_MAX)
        return refuse(change, "A volume can have at most %d schedules", SCHEDULES_MAX);
    if (needed > limit_hard(change->next, volume))
        return refuse(change, "The schedules need room for %lld snapshots, but the limit is %lld",
                      (long long)needed, (long long)limit_hard(change->next, volume));
    return 0;
}

int schedules_check_room(struct change *change, const struct volume *only)
{
    int ret = 0;

    for (unsigned i = 0; i < change->next->volume_count && ret == 0; i++)
        if (!only || only == change->next->volumes[i])
            ret = room_check(change, change->next->volumes[i]);
    return ret;
}

/* A schedule makes no full copies. Bricks that are not running cannot be asked. */
static int bricks_check(struct change *change, const struct volume *volume)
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
            return refuse(change,
                          "Brick %s:%s cannot share blocks. A schedule needs XFS with reflink=1, "
                          "btrfs, ZFS or a thinly provisioned LV",
                          entry->host, entry->path);
        if (error == EXDEV || error == ENAMETOOLONG)
            return step_refuse(change, entry, reply);
    }
    return 0;
}

static int schedule_prepare(struct change *change)
{
    const json_t *request = operation_in(change)->request;
    const char *name = field(request, "name");
    const int64_t every_s = command_number(request, "every-s", 0);
    const int64_t keep = command_number(request, "keep", 0);
    struct volume *volume = config_edit_volume(change->next, field(request, "volume"));
    char key[sizeof(LINE_PREFIX) + NAME_BYTES_MAX], text[128];

    if (!volume)
        return refuse(change, "Volume (%s) does not exist", field(request, "volume"));
    if (!snapshot_name_is_valid(name) || strchr(name, '.') || strlen(name) > NAME_BYTES_MAX)
        return refuse(change, "A schedule's name has up to %d letters, digits, \"-\" and \"_\"",
                      NAME_BYTES_MAX);
    snprintf(key, sizeof(key), LINE_PREFIX "%s", name);
    if (command_truth(request, "off")) {
        if (!option_set_get(&volume->others, key))
            return refuse(change, "Volume %s has no schedule %s", volume->name, name);
        option_set_drop(&volume->others, key);
        return 0;
    }
    if (every_s < 1 || every_s > EVERY_S_MAX || keep < 1 || keep > SNAPSHOTS_MAX)
        return refuse(change, "The interval must be from 1s to 366d, and the count from 1 to %d",
                      SNAPSHOTS_MAX);
    const long long at_s = field_number(request, "at-s");
    if (field_is_known(request, "at-s") &&
        (at_s < 0 || at_s >= DAY_S || (every_s % DAY_S != 0 && DAY_S % every_s != 0)))
        return refuse(change,
                      "With a time of day, the interval must be whole days or divide a day");
    snprintf(text, sizeof(text), "{\"every-s\":%lld,\"at-s\":%lld,\"keep\":%lld,\"since\":%lld}",
             (long long)every_s, at_s, (long long)keep, (long long)env_wallclock().tv_sec);
    const int ret = option_set_put(&volume->others, key, text);
    return ret ?: room_check(change, volume) ?: bricks_check(change, volume);
}

json_t *snapshot_schedule(const json_t *request, void *arg)
{
    OPERATION operation = operation_of(arg, request);
    AUTO(config) config = NULL;
    const struct volume *only;
    int ret = operation_edit_and_view(&operation, *field(request, "name") ? schedule_prepare : NULL,
                                      &config, &only);

    if (ret < 0)
        return operation_answer(&operation, ret);
    json_t *all = json_array();
    for (unsigned i = 0; i < config->volume_count; i++) {
        json_auto_t *schedules = schedules_of(config->volumes[i]);
        if (!only || only == config->volumes[i])
            json_array_extend(all, schedules);
    }
    return json_pack("{s:i, s:o}", "ret", 0, "schedules", all);
}

/* --- running them ----------------------------------------------------------------------------- */

static bool is_due(const struct volume *volume, const json_t *schedule)
{
    AUTO_FREE int64_t *times = NULL;
    const struct periods periods = periods_of(volume, field(schedule, "name"), schedule, &times);

    return times && periods_is_due(&periods, env_wallclock().tv_sec);
}

static size_t schedule_keep_count(const struct config *config, const struct volume *volume,
                                  const char *name)
{
    json_auto_t *schedules = schedules_of(volume);

    (void)config;
    for (size_t i = 0; i < json_array_size(schedules); i++) {
        const json_t *schedule = json_array_get(schedules, i);
        AUTO_FREE int64_t *times = NULL;
        if (!field_is(schedule, "name", name))
            continue;
        const struct periods periods = periods_of(volume, name, schedule, &times);
        return times ? periods_kept(&periods, (size_t)field_number(schedule, "keep")) : KEEP_ALL;
    }
    return KEEP_ALL;
}

static void schedule_run(struct glusterd *glusterd, const json_t *schedule, json_t *failures)
{
    const int64_t every_s = command_number(schedule, "every-s", 1);
    const int64_t now_s = env_wallclock().tv_sec;
    const char *volume = field(schedule, "volume"), *name = field(schedule, "name");
    json_auto_t *request = json_pack("{s:s++, s:s, s:s}", "name", volume, "-", name, "volume",
                                     volume, "schedule", name);
    const int64_t failed_s = command_number(failures, field(request, "name"), 0);

    if (now_s >= failed_s && now_s - failed_s < MIN(every_s, RETRY_S))
        return;
    const size_t keep = (size_t)command_number(schedule, "keep", 1);
    if (field_number(schedule, "count") - field_number(schedule, "held") >= (int64_t)keep)
        json_object_set_new(request, "replaces", json_true());
    json_auto_t *reply = snapshot_create(request, glusterd);
    if (step_succeeded(reply)) {
        json_object_del(failures, field(request, "name"));
        snapshots_trim(glusterd, volume, name, schedule_keep_count);
        return;
    }
    log_warn("snapshot", 0, "schedule %s of volume %s has failed, and will try again: %s", name,
             volume, field(reply, "message"));
    json_object_set_new(failures, field(request, "name"), json_integer(now_s));
}

bool schedules_run(struct glusterd *glusterd, json_t *failures)
{
    AUTO(config) config = pool_get(glusterd->pool);
    bool exist = false;

    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        json_auto_t *schedules = schedules_of(volume);
        exist |= json_array_size(schedules) > 0;
        for (size_t j = 0; j < json_array_size(schedules) && !snapshots_are_ending(); j++)
            if (volume->status == VOLUME_STARTED && is_due(volume, json_array_get(schedules, j)))
                schedule_run(glusterd, json_array_get(schedules, j), failures);
    }
    return exist;
}
