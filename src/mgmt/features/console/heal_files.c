/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/console/heal_files.h"

#include <string.h>

#include "mgmt/command/servers.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/events/health_events.h"
#include "mgmt/health/redundancy.h"
#include "mgmt/process/services/heal_service.h"
#include "rpc/json_fields.h"

enum {
    FILES_MAX = 50,
    /* A listing inspects every entry of a brick's index, which is too slow for a long one. */
    LISTED_PENDING_MAX = 1000,
    BRICK_LIST_BYTES = 8 << 10,
    ASK_LIMIT_S = 2,
};

/* files is keyed by gfid. What is known of a file first takes precedence. */
static void files_add(json_t *files, const json_t *entries, const char *state)
{
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_t *entry = json_array_get(entries, i);
        const char *gfid = field_text(entry, "gfid");
        json_t *known = json_object_get(files, gfid);
        if (state)
            json_object_set_new(entry, "state", json_string(state));
        if (!field_is_known(entry, "path"))
            continue;
        if (known)
            json_object_update_missing(known, entry);
        else if (json_object_size(files) < FILES_MAX)
            json_object_set(files, gfid, entry);
    }
}

/* The files that the heal daemons are copying, or have failed to heal. */
static void progress_add(json_t *files, struct glusterd *glusterd, const struct volume *volume)
{
    json_t *request = json_pack("{s:s, s:s, s:s, s:b}", "command", "heal-ask", "volume",
                                volume->name, "what", "heal-progress", "paths", true);
    json_auto_t *replies = servers_call(glusterd, volume, request,
                                        env_now_ns() + ASK_LIMIT_S * NS_PER_S);

    for (size_t i = 0; i < json_array_size(replies); i++) {
        json_t *bricks = json_object_get(json_array_get(replies, i), "bricks");
        for (void *at = json_object_iter(bricks); at; at = json_object_iter_next(bricks, at)) {
            files_add(files, json_object_get(json_object_iter_value(at), "active"), "healing");
            files_add(files, json_object_get(json_object_iter_value(at), "stuck"), NULL);
        }
    }
}

static void indexes_add(json_t *files, struct glusterd *glusterd, const struct volume *volume,
                        const json_t *bricks)
{
    const uint64_t until_ns = env_now_ns() + ASK_LIMIT_S * NS_PER_S;

    for (size_t i = 0; i < json_array_size(bricks); i++) {
        const json_t *brick = json_array_get(bricks, i);
        const int64_t pending = field_number(brick, "pending");
        const int index = volume_find_brick(volume, field_text(brick, "name"));
        if (json_object_size(files) == FILES_MAX || env_now_ns() > until_ns)
            return;
        if (index < 0 || pending == 0 || pending > LISTED_PENDING_MAX)
            continue;
        json_t *fields = json_pack("{s:o, s:i}", "brick", heal_brick_id(volume, (unsigned)index),
                                   "bytes-max", BRICK_LIST_BYTES);
        json_auto_t *reply = heal_service_ask(glusterd, volume, "heal-info", fields, ASK_LIMIT_S);
        files_add(files, json_object_get(reply, "entries"), NULL);
    }
}

json_t *heal_files(struct glusterd *glusterd, const struct volume *volume, const json_t *report)
{
    json_auto_t *files = json_object();
    json_t *list = json_array();

    for_each_in(row, report, "volumes") {
        if (!field_is(row, "name", volume->name) ||
            field_number(json_object_get(row, "heal"), "pending") == 0)
            continue;
        json_auto_t *bricks = report_bricks(row);
        progress_add(files, glusterd, volume);
        indexes_add(files, glusterd, volume, bricks);
    }
    for (void *at = json_object_iter(files); at; at = json_object_iter_next(files, at))
        json_array_append(list, json_object_iter_value(at));
    return json_pack("{s:s, s:o}", "volume", volume->name, "files", list);
}
