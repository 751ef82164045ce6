/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/snapshots/diff.h"

#include <errno.h>

#include "core/log.h"
#include "mgmt/config/records/served.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/du/du.h"
#include "mgmt/features/snapshots/commands.h"

static json_t *verb_run(struct glusterd *glusterd, const struct snapshot *record, command_fn *verb,
                        int64_t reading)
{
    json_auto_t *request = json_pack("{s:s, s:I}", "name", record->name, "reading",
                                     (json_int_t)reading);

    return verb(request, glusterd) ?: command_error(-1, ENOMEM, "%s", strerror(ENOMEM));
}

/* The new number makes a deactivation fail that has not seen this reader. */
static json_t *reading_activate(const struct reading *reading)
{
    uint32_t random;

    env_random(&random, sizeof(random));
    json_auto_t *reply = verb_run(reading->glusterd, reading->record, snapshot_activate,
                                  1 + (int64_t)random);
    return step_succeeded(reply) ? NULL
                                 : command_error(-1, EIO, "Snapshot %s cannot be activated: %s",
                                                 reading->record->name, field(reply, "message"));
}

json_t *reading_begin(struct reading *reading, struct glusterd *glusterd, const char *name)
{
    AUTO(config) before = pool_get(glusterd->pool);

    *reading = (struct reading){ .glusterd = glusterd, .record = snapshot_named(before, name) };
    if (!reading->record)
        return command_error(-1, ERROR_NO_SNAPSHOT, "Snapshot (%s) does not exist", name);
    const gfid_t id = snapshot_volume_id(reading->record);
    running_begin(glusterd, &reading->running, &id);
    json_t *failure = reading->record->active != ANSWER_YES ||
                              snapshot_is_only_read(reading->record)
                          ? reading_activate(reading)
                          : NULL;
    if (failure)
        return failure;
    AUTO(config) config = pool_get(glusterd->pool);
    reading->volume = served_volume(config, reading->record->id);
    return reading->volume ? NULL : command_error(-1, ENOENT, "Snapshot %s has gone", name);
}

void reading_settle(struct glusterd *glusterd, const char *id)
{
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO(snapshot) record = snapshot_get(config, id);

    if (!snapshot_is_only_read(record) || running_is_in_pool(glusterd, id, true))
        return;
    json_auto_t *reply = verb_run(glusterd, record, snapshot_deactivate, record->reading);
    if (!step_succeeded(reply))
        log_debug("snapshot", 0, "cannot deactivate %s yet: %s", record->name,
                  field(reply, "message"));
}

void reading_end(struct reading *reading)
{
    if (!reading->record)
        return;
    running_end(&reading->running);
    reading_settle(reading->glusterd, reading->record->id);
    volume_unref(reading->volume);
    snapshot_free(reading->record);
}

json_t *reading_compare(const struct reading *older, const struct volume *newer, const char *path,
                        struct du_diff **ret_diff)
{
    const char *stores_times = newer ? volume_option(newer, "features.ctime") : NULL;
    bool is_on;

    if (stores_times && option_parse_bool(stores_times, &is_on) == 0 && !is_on)
        return command_error(-1, EOPNOTSUPP, "Changes cannot be found while features.ctime is off");
    json_auto_t *reply = du_compare(older->glusterd, older->volume, newer, path, ret_diff);
    if (step_succeeded(reply) && !du_diff_has_path(*ret_diff))
        return command_error(-1, ENOENT, "There is no such path. Symbolic links are not followed");
    return TAKE(reply);
}

static json_t *changes_report(const struct reading *older, const struct volume *newer,
                              const char *path)
{
    AUTO(du_diff) diff = NULL;
    json_auto_t *reply = reading_compare(older, newer, path, &diff);

    if (!step_succeeded(reply))
        return TAKE(reply);
    if (du_diff_report(diff, reply) < 0)
        return NULL;
    if (field_number(reply, "uncompared") > 0)
        field_append(reply, "warnings",
                     json_string(
                         "Some files are compared only by their times, because a brick is "
                         "missing or runs an earlier release. A restore compares their bytes."));
    if ((long long)field_count(reply, "changes") < field_number(reply, "count"))
        field_append(reply, "warnings",
                     json_sprintf("Only %zu of %lld changes are listed. Give a longer path.",
                                  field_count(reply, "changes"), field_number(reply, "count")));
    return TAKE(reply);
}

json_t *snapshot_diff(const json_t *request, void *arg)
{
    const char *other = command_text(request, "other", NULL);
    const char *path = command_text(request, "path", "/");

    if (other && strcmp(other, field(request, "name")) == 0)
        return command_error(-1, EINVAL, "Give two different snapshots");
    READING older = { 0 };
    READING newer = { 0 };
    json_t *failure = reading_begin(&older, arg, field(request, "name"))
                          ?: other ? reading_begin(&newer, arg, other)
                                   : NULL;

    if (failure)
        return failure;
    if (other && strcmp(older.record->volume, newer.record->volume) != 0)
        return command_error(-1, EINVAL, "The snapshots are of different volumes");
    if (other)
        return changes_report(&older, newer.volume, path);
    AUTO(config) config = pool_get(older.glusterd->pool);
    const struct volume *volume = config_volume(config, older.record->volume);
    if (!volume || volume->status != VOLUME_STARTED)
        return command_error(-1, ERROR_NOT_STARTED, "Volume %s is not started",
                             older.record->volume);
    return changes_report(&older, volume, path);
}
