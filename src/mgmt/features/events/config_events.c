/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/events/config_events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/task.h"
#include "mgmt/feature.h"
#include "mgmt/health/event.h"
#include "rpc/json_fields.h"

#define ADD(events, ...) json_array_append_new(events, event_new(__VA_ARGS__))

static void members_compare(json_t *events, const struct config *config, const struct config *other,
                            const char *code, const char *what)
{
    for (unsigned i = 0; i < config->members.count; i++) {
        const struct member *member = &config->members.list[i];
        if (!gfid_equal(&member->node, &config->node) &&
            !members_find(&other->members, &member->node))
            ADD(events, code, NULL, member->names[0], "Server %s %s.", member->names[0], what);
    }
}

/* volume is NULL for the options of the pool. */
static void options_compare(json_t *events, const char *volume, const struct option_set *before,
                            const struct option_set *now)
{
    const char *owner = volume ?: "the pool";

    for (unsigned i = 0; i < now->count; i++) {
        const char *key = now->pairs[i].key, *value = now->pairs[i].value;
        if (is_placement_key(key))
            continue;
        const char *old = option_set_get(before, key);
        if (!old)
            ADD(events, "OPTION_SET", volume, key, "Option %s of %s was set to \"%s\".", key, owner,
                value);
        else if (strcmp(old, value) != 0)
            ADD(events, "OPTION_SET", volume, key,
                "Option %s of %s was changed to \"%s\" from \"%s\".", key, owner, value, old);
    }
    for (unsigned i = 0; i < before->count; i++) {
        const char *key = before->pairs[i].key;
        if (!is_placement_key(key) && !option_set_get(now, key))
            ADD(events, "OPTION_RESET", volume, key, "Option %s of %s was reset from \"%s\".", key,
                owner, before->pairs[i].value);
    }
}

static const struct brick *brick_in(const struct volume *volume, const struct brick *brick)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (gfid_equal(&volume->bricks[i].node, &brick->node) &&
            strcmp(volume->bricks[i].path, brick->path) == 0)
            return &volume->bricks[i];
    return NULL;
}

static void brick_event_add(json_t *events, const char *code, const struct volume *volume,
                            const struct brick *brick, const char *what)
{
    json_auto_t *name = json_sprintf("%s:%s", brick->host, brick->path);
    const char *text = json_string_value(name) ?: "";

    ADD(events, code, volume->name, text, "Brick %s %s volume %s.", text, what, volume->name);
}

static void bricks_compare(json_t *events, const struct volume *before, const struct volume *now)
{
    for (unsigned i = 0; i < before->brick_count; i++)
        if (!brick_in(now, &before->bricks[i]))
            brick_event_add(events, "BRICK_REMOVED", now, &before->bricks[i], "was removed from");
    for (unsigned i = 0; i < now->brick_count; i++) {
        const struct brick *brick = &now->bricks[i], *old = brick_in(before, brick);
        if (!old)
            brick_event_add(events, "BRICK_ADDED", now, brick, "was added to");
        else if (brick->is_out && !old->is_out)
            brick_event_add(events, "BRICK_RESET_STARTED", now, brick, "was taken offline in");
        else if (old->is_out && !brick->is_out)
            brick_event_add(events, "BRICK_RESET_COMMITTED", now, brick, "was put back into");
    }
}

static const char *task_kind(const struct volume_task *task)
{
    return task->kind == REBALANCE_REMOVE   ? "remove-brick"
           : task->kind == REBALANCE_LAYOUT ? "fix-layout"
                                            : "rebalance";
}

/* A plan or a command may take a task away before a health report has seen how it ended. */
static void task_end_add(json_t *events, const struct volume *before, const struct volume *now,
                         const json_t *ended_tasks)
{
    struct volume_task old, task;
    gfid_t ended;

    if (!task_get(before, &old) || old.is_stopped ||
        (task_get(now, &task) && gfid_equal(&old.id, &task.id)) ||
        (gfid_parse(field_text(ended_tasks, now->name), &ended) == 0 &&
         gfid_equal(&old.id, &ended)))
        return;
    ADD(events, "TASK_ENDED", now->name, task_kind(&old), "The %s of volume %s has ended.",
        task_kind(&old), now->name);
}

static void task_compare(json_t *events, const struct volume *before, const struct volume *now)
{
    struct volume_task old, task;

    if (!task_get(now, &task))
        return;
    const bool is_new = !task_get(before, &old) || !gfid_equal(&old.id, &task.id);
    const char *kind = task_kind(&task);
    if (is_new)
        ADD(events, "TASK_STARTED", now->name, kind, "The %s of volume %s was started.", kind,
            now->name);
    if (task.is_stopped && (is_new || !old.is_stopped))
        ADD(events, "TASK_STOPPED", now->name, kind, "The %s of volume %s was stopped.", kind,
            now->name);
}

static bool has_snapshot(struct snapshot *records, const char *id)
{
    for_each_snapshot(record, records)
        if (strcmp(record->id, id) == 0)
            return true;
    return false;
}

static void snapshots_compare(json_t *events, const struct volume *before, const struct volume *now)
{
    AUTO(snapshot) old = snapshots_differing(before, now);
    AUTO(snapshot) new = snapshots_differing(now, before);
    const char *restored = option_set_get(&now->others, "restored_from_snap") ?: "";

    for_each_snapshot(record, new)
        if (!has_snapshot(old, record->id) && !snapshot_is_geo(record))
            ADD(events, "SNAPSHOT_CREATED", now->name, record->name,
                "Snapshot %s of volume %s was taken.", record->name, now->name);
    for_each_snapshot(record, old) {
        const bool is_restored = strcmp(record->uuid, restored) == 0;
        AUTO(snapshot) ending = snapshots_mentioning(now, record->id);
        const char *disk = ending ? ending->gave_way : NULL;
        if (disk) /* by a server of release 0.9 */
            json_array_append_new(
                events,
                event_with(event_new("SNAPSHOT_GAVE_WAY", now->name, record->name,
                                     "Snapshot %s of volume %s was deleted to make room on %s.",
                                     record->name, now->name, disk),
                           "severity", "warning"));
        else if (!has_snapshot(new, record->id) && (is_restored || !snapshot_is_geo(record)))
            ADD(events, is_restored ? "SNAPSHOT_RESTORED" : "SNAPSHOT_DELETED", now->name,
                record->name, "Snapshot %s of volume %s was %s.", record->name, now->name,
                is_restored ? "restored" : "deleted");
    }
}

/* The volume of that configuration with the same name and identity, or NULL. */
static const struct volume *volume_in(const struct config *config, const struct volume *volume)
{
    const struct volume *found = config_volume(config, volume->name);

    return found && gfid_equal(&found->id, &volume->id) ? found : NULL;
}

static void volume_compare(json_t *events, const struct volume *before, const struct volume *now)
{
    const char *name = now->name;

    if (before) {
        options_compare(events, name, &before->options, &now->options);
        bricks_compare(events, before, now);
        task_compare(events, before, now);
        snapshots_compare(events, before, now);
    } else {
        ADD(events, "VOLUME_CREATED", name, name, "Volume %s was created with %u brick%s.", name,
            now->brick_count, now->brick_count == 1 ? "" : "s");
    }
    if (now->status == (before ? before->status : VOLUME_CREATED))
        return;
    if (now->status == VOLUME_STARTED)
        ADD(events, "VOLUME_STARTED", name, name, "Volume %s was started.", name);
    else
        ADD(events, "VOLUME_STOPPED", name, name, "Volume %s was stopped.", name);
}

json_t *config_events(const struct config *before, const struct config *now,
                      const json_t *ended_tasks)
{
    json_t *events = json_array();

    members_compare(events, before, now, "SERVER_LEFT", "is no longer in this server's pool");
    members_compare(events, now, before, "SERVER_JOINED", "is now in this server's pool");
    if (before->op_version != now->op_version)
        ADD(events, "OPTION_SET", NULL, "cluster.op-version",
            "Option cluster.op-version of the pool was changed to \"%u\" from \"%u\".",
            now->op_version, before->op_version);
    options_compare(events, NULL, &before->options, &now->options);
    for (unsigned i = 0; i < before->volume_count; i++) {
        const char *name = before->volumes[i]->name;
        if (!volume_in(now, before->volumes[i]))
            ADD(events, "VOLUME_DELETED", name, name, "Volume %s was deleted.", name);
    }
    for (unsigned i = 0; i < now->volume_count; i++) {
        const struct volume *old = volume_in(before, now->volumes[i]);
        if (old && old != now->volumes[i] && ended_tasks)
            task_end_add(events, old, now->volumes[i], ended_tasks);
        if (old != now->volumes[i])
            volume_compare(events, old, now->volumes[i]);
    }
    for_each_feature(feature)
        if (feature->events)
            feature->events(events, before, now);
    return events;
}
