/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* snapshot list, info and status. */
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/space/figures.h"
#include "mgmt/features/space/file_systems.h"

enum {
    STATUS_LIMIT_S = 10
};

static json_t *counts_view(const struct config *config, const struct volume *volume)
{
    const int64_t count = (int64_t)snapshot_count(volume);

    return json_pack("{s:s, s:I, s:I}", "name", volume->name, "count", (json_int_t)count,
                     "available", (json_int_t)MAX(limit_hard(config, volume) - count, 0));
}

static json_t *bricks_view(struct glusterd *glusterd, const struct snapshot *record)
{
    json_auto_t *replies = record->active == ANSWER_YES ? steps_run(glusterd, record, "status",
                                                                    entry_has_copy, STATUS_LIMIT_S)
                                                        : NULL;
    json_t *bricks = json_array();

    for_each_entry(entry, record) {
        const json_t *reply = json_array_get(replies, entry_index);
        json_array_append_new(bricks, json_pack("{s:s++, s:s, s:O*, s:O*, s:O*, s:O*}", "name",
                                                entry->host, ":", entry->copy, "method",
                                                entry->method, "pid", json_object_get(reply, "pid"),
                                                "group", json_object_get(reply, "group"), "percent",
                                                json_object_get(reply, "percent"), "size",
                                                json_object_get(reply, "size")));
    }
    return bricks;
}

static json_t *record_view(const struct snapshot *record)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:s*, s:I, s:o*, s:s*, s:o*}", "name", record->name,
                     "uuid", record->uuid, "id", record->id, "volume", record->volume,
                     "description", record->description, "time", (json_int_t)record->time, "active",
                     record->active == ANSWER_NONE ? NULL
                                                   : json_boolean(record->active == ANSWER_YES),
                     "schedule", record->schedule, "pause-us",
                     record->pause_us == NUMBER_ABSENT ? NULL : json_integer(record->pause_us));
}

/* The counts of each volume are worked out once. */
static json_t *origin_view(const struct config *config, json_t *known, const char *name)
{
    if (!json_object_get(known, name))
        json_object_set_new(known, name, counts_view(config, config_volume(config, name)));
    return json_object_get(known, name);
}

static json_t *view(struct glusterd *glusterd, const json_t *request, int error, bool has_bricks)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const char *name = command_text(request, "name", NULL);
    const char *volume = command_text(request, "volume", NULL);

    if (volume && !config_volume(config, volume))
        return command_error(-1, error, "Volume (%s) does not exist", volume);
    AUTO(snapshot)
    records = name     ? snapshot_named(config, name)
              : volume ? snapshots_of(config_volume(config, volume), SNAPSHOT_READY)
                       : snapshots_all(config, SNAPSHOT_READY);
    if (name && !records)
        return command_error(-1, has_bricks ? ERROR_NO_SNAPSHOT : ERROR_MANAGEMENT,
                             "Snapshot (%s) does not exist", name);
    json_auto_t *origins = json_object();
    json_auto_t *space = has_bricks && records && command_truth(request, "space")
                             ? file_systems_survey(glusterd,
                                                   json_pack("{s:s*, s:s*}", "volume",
                                                             name ? records->volume : volume,
                                                             "exact", name ? records->id : NULL))
                             : NULL;
    json_t *names = json_array(), *details = json_array();
    for_each_snapshot(record, records) {
        json_t *one = record_view(record);
        field_put(one, "held", json_boolean(record->is_held));
        json_object_set(one, "origin", origin_view(config, origins, record->volume));
        if (has_bricks)
            json_object_set_new(one, "bricks", bricks_view(glusterd, record));
        if (space)
            space_of_snapshot(space, record, one);
        json_array_append_new(details, one);
        json_array_append_new(names, json_string(record->name));
    }
    return json_pack("{s:i, s:O*, s:o, s:o, s:O*}", "ret", 0, "files-read",
                     json_object_get(space, "files"), "snapshots", names, "details", details,
                     "origin", volume ? origin_view(config, origins, volume) : NULL);
}

json_t *snapshot_list(const json_t *request, void *arg)
{
    return view(arg, request, ERROR_NO_VOLUME, false);
}

json_t *snapshot_info(const json_t *request, void *arg)
{
    return view(arg, request, ERROR_MANAGEMENT, false);
}

json_t *snapshot_status(const json_t *request, void *arg)
{
    return view(arg, request, ERROR_MANAGEMENT, true);
}
