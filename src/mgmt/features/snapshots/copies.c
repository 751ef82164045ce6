/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/snapshots/copies.h"

#include <errno.h>

#include "mgmt/base/fs_detail.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/snapshots/slot.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/features/snapshots/steps.h"
#include "mgmt/process/script.h"

enum {
    DISK_LIMIT_S = 5,
    SERVER_LIMIT_S = 30,
};

/* The ready records, each with only its copies on that server. */
static struct snapshot *copies_list(const struct volume *volume, const gfid_t *node)
{
    struct snapshot *records = snapshots_of(volume, SNAPSHOT_READY);

    for_each_snapshot(record, records)
        for (size_t i = record->width; i-- > 0;)
            if (!entry_has_copy(&record->entries[i]) || !gfid_equal(&record->entries[i].node, node))
                snapshot_entry_remove(record, i);
    return records;
}

bool copies_are_on(const struct volume *volume, const gfid_t *node)
{
    AUTO(snapshot) records = copies_list(volume, node);

    for_each_snapshot(record, records)
        if (record->width > 0)
            return true;
    return false;
}

static enum copy_state state_read(struct slot slot)
{
    if (*slot.entry->device)
        return slot.entry->is_lost ? COPY_MISSING : COPY_PRESENT;
    const int ret = slot_check_copy(&slot);
    if (ret == 0 || ret == -EINPROGRESS)
        return ret == 0 ? COPY_PRESENT : COPY_FILLING;
    if (ret == -EMFILE || ret == -ENFILE || ret == -ENOMEM)
        return COPY_UNKNOWN;
    if (!slot.is_configured)
        return COPY_MISSING;
    return ret == -EIO || slot_check_disk(&slot) < 0 ? COPY_OFFLINE : COPY_MISSING;
}

/* It may outlast its caller, so it gets JSON: [{record, origin, configured: {PATH: true}}, ..]. */
static json_t *states_read(const json_t *list)
{
    json_t *states = json_object();

    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        AUTO(snapshot) record = snapshot_of_json(json_object_get(item, "record"));
        struct slot slot = { .record = record, .origin = uuid_field(item, "origin") };
        for_each_entry(entry, record) {
            slot.entry = entry;
            slot.is_configured = command_truth(json_object_get(item, "configured"), entry->path);
            field_put(states, entry->copy, json_integer(state_read(slot)));
        }
    }
    return states;
}

json_t *copies_find(const struct volume *volume, const gfid_t *node, uint64_t until_ns)
{
    AUTO(snapshot) records = copies_list(volume, node);
    json_auto_t *list = json_array();

    for_each_snapshot(record, records) {
        json_auto_t *item = json_pack("{s:o, s:o, s:{}}", "record", snapshot_to_json(record),
                                      "origin", uuid_to_json(&volume->id), "configured");
        for_each_entry(entry, record)
            if (brick_at(volume, node, entry->path) >= 0)
                field_put(json_object_get(item, "configured"), entry->path, json_true());
        if (record->width > 0)
            json_array_append(list, item);
    }
    if (json_array_size(list) == 0)
        return json_object();
    json_auto_t *shared = fs_look(volume->name, states_read, TAKE(list), until_ns);
    return json_copy(shared);
}

/* A script need not have `usage`, which is the cheaper test. */
static bool device_exists(const struct paths *paths, const struct snapshot_entry *entry)
{
    AUTO_FREE char *point = script_mount_point(entry->copy, entry->subdir);
    char output[SCRIPT_OUTPUT_SIZE];

    return script_run(paths, entry->method, "usage", entry->device, NULL, output) == 0 ||
           script_mount(paths, entry->method, entry->device, point, output) == 0;
}

json_t *snapshot_copies_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field(request, "volume"));

    if (!volume)
        return command_ok();
    json_t *states = copies_find(volume, &config->node, env_now_ns() + DISK_LIMIT_S * NS_PER_S);
    AUTO(snapshot) records = copies_list(volume, &config->node);
    for_each_snapshot(record, records)
        for_each_entry(entry, record)
            if (*entry->device && (!*field(request, "id") || field_is(request, "id", record->id)))
                field_put(states, entry->copy,
                          json_integer(device_exists(&glusterd->paths, entry) ? COPY_PRESENT
                                                                              : COPY_MISSING));
    return json_pack("{s:i, s:o}", "ret", 0, "copies", states);
}

json_t *copies_survey(struct glusterd *glusterd, const struct volume *volume, const char *id)
{
    json_t *request = json_pack("{s:s, s:s, s:s*}", "command", "snapshot-copies", "volume",
                                volume->name, "id", id);
    json_auto_t *replies = servers_call(glusterd, NULL, request,
                                        env_now_ns() + SERVER_LIMIT_S * NS_PER_S);
    json_t *found = json_object();

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        if (command_truth(reply, "unreachable") || field_is_known(reply, "copies"))
            field_put(found, field(reply, "node"), json_incref(json_object_get(reply, "copies")));
    }
    return found;
}
