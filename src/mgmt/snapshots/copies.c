/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/snapshots/copies.h"

#include <errno.h>

#include "mgmt/commands/fs_detail.h"
#include "mgmt/commands/servers.h"
#include "mgmt/snapshots/script.h"
#include "mgmt/snapshots/slot.h"
#include "mgmt/snapshots/snapshots.h"
#include "mgmt/snapshots/steps.h"

enum {
    DISK_LIMIT_S = 5,
    SERVER_LIMIT_S = 30,
};

/* [{id, type, entry, origin, configured}, ..] */
static json_t *copies_list(const struct volume *volume, const gfid_t *node)
{
    json_auto_t *records = snapshots_of(volume, SNAPSHOT_READY);
    json_t *list = json_array();

    for (size_t i = 0; i < json_array_size(records); i++) {
        const json_t *record = json_array_get(records, i);
        for_each_in(entry, record, "bricks") {
            const gfid_t its = uuid_field(entry, "node");
            if (!entry_has_copy(entry) || !gfid_equal(&its, node))
                continue;
            json_array_append_new(list,
                                  json_pack("{s:s, s:I, s:O, s:o, s:b}", "id", field(record, "id"),
                                            "type", field_number(record, "type"), "entry", entry,
                                            "origin", uuid_to_json(&volume->id), "configured",
                                            brick_at(volume, node, field(entry, "path")) >= 0));
        }
    }
    return list;
}

bool copies_are_on(const struct volume *volume, const gfid_t *node)
{
    json_auto_t *list = copies_list(volume, node);

    return json_array_size(list) > 0;
}

static enum copy_state state_read(const json_t *copy)
{
    struct slot slot = { .record = copy,
                         .entry = json_object_get(copy, "entry"),
                         .origin = uuid_field(copy, "origin") };

    if (*field(slot.entry, "device"))
        return command_truth(slot.entry, "lost") ? COPY_MISSING : COPY_PRESENT;
    const int ret = slot_check_copy(&slot);
    if (ret == 0 || ret == -EINPROGRESS)
        return ret == 0 ? COPY_PRESENT : COPY_FILLING;
    if (ret == -EMFILE || ret == -ENFILE || ret == -ENOMEM)
        return COPY_UNKNOWN;
    if (!command_truth(copy, "configured"))
        return COPY_MISSING;
    return ret == -EIO || slot_check_disk(&slot) < 0 ? COPY_OFFLINE : COPY_MISSING;
}

static json_t *states_read(const json_t *list)
{
    json_t *states = json_object();

    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *copy = json_array_get(list, i);
        field_put(states, field(json_object_get(copy, "entry"), "copy"),
                  json_integer(state_read(copy)));
    }
    return states;
}

json_t *copies_find(const struct volume *volume, const gfid_t *node, uint64_t until_ns)
{
    json_auto_t *list = copies_list(volume, node);

    if (json_array_size(list) == 0)
        return json_object();
    json_auto_t *shared = fs_look(volume->name, states_read, TAKE(list), until_ns);
    return json_copy(shared);
}

/* A script need not have `usage`, which is the cheaper test. */
static bool device_exists(const struct paths *paths, const json_t *entry)
{
    const char *method = field(entry, "method"), *device = field(entry, "device");
    AUTO_FREE char *point = script_mount_point(field(entry, "copy"), field(entry, "subdir"));
    char output[SCRIPT_OUTPUT_SIZE];

    return script_run(paths, method, "usage", device, NULL, output) == 0 ||
           script_mount(paths, method, device, point, output) == 0;
}

json_t *snapshot_copies_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field(request, "volume"));

    if (!volume)
        return command_ok();
    json_t *states = copies_find(volume, &config->node, env_now_ns() + DISK_LIMIT_S * NS_PER_S);
    json_auto_t *list = copies_list(volume, &config->node);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *copy = json_array_get(list, i), *entry = json_object_get(copy, "entry");
        if (*field(entry, "device") &&
            (!*field(request, "id") || field_is(copy, "id", field(request, "id"))))
            field_put(states, field(entry, "copy"),
                      json_integer(device_exists(&glusterd->paths, entry) ? COPY_PRESENT
                                                                          : COPY_MISSING));
    }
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
