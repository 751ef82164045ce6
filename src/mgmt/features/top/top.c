/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/top/top.h"

#include <errno.h>

#include "mgmt/command/change.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/top/samples.h"
#include "rpc/json_fields.h"

enum {
    REPLY_MARGIN_MS = 400,
    ROWS_OF_ALL_BRICKS = 16384,
};

json_t *top_merge(const json_t *sources)
{
    struct samples samples;
    json_t *report = samples_init(&samples, sources) < 0 ? NULL : views_make(&samples);

    if (report && json_object_set_new(report, "locks", lock_list_make(&samples, sources)) < 0)
        json_decref(TAKE(report));
    samples_fini(&samples);
    return report;
}

static json_t *servers_ask(struct glusterd *glusterd, const struct config *config,
                           const struct volume *only)
{
    unsigned bricks = 0;

    for (unsigned i = 0; i < config->volume_count; i++)
        if (only ? config->volumes[i] == only : config->volumes[i]->status == VOLUME_STARTED)
            bricks += config->volumes[i]->brick_count;
    return servers_call(glusterd, only,
                        json_pack("{s:s, s:s*, s:i}", "command", "top-survey", "volume",
                                  only ? only->name : NULL, "rows",
                                  (int)(ROWS_OF_ALL_BRICKS / MAX(bricks, 1))),
                        env_now_ns() + (TOP_BRICK_LIMIT_MS + REPLY_MARGIN_MS) * NS_PER_MS);
}

static bool any_is_starting(const json_t *replies)
{
    for (size_t i = 0; i < json_array_size(replies); i++)
        if (command_truth(json_array_get(replies, i), "starting"))
            return true;
    return false;
}

static void names_fill(struct glusterd *glusterd, const json_t *report)
{
    static const char *const lists[] = { "processes", "users", "clients", "directories" };
    json_auto_t *objects = json_array();

    for_each_in(lock, report, "locks") {
        json_array_append(objects, json_object_get(lock, "waiter"));
        json_array_append(objects, json_object_get(lock, "holder"));
    }
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        json_array_extend(objects, json_object_get(report, lists[i]));
    user_names_fill(glusterd, objects);
}

json_t *top_report(struct glusterd *glusterd, const struct config *config,
                   const struct volume *only)
{
    json_auto_t *replies = servers_ask(glusterd, config, only);
    json_auto_t *sources = json_array(), *gaps = json_array();

    if (any_is_starting(replies)) {
        env_sleep(TOP_WINDOW_MS * NS_PER_MS);
        json_decref(replies);
        replies = servers_ask(glusterd, config, only);
    }
    if (!replies || !sources || !gaps)
        return NULL;
    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        json_array_extend(sources, json_object_get(reply, "sources"));
        json_array_extend(gaps, json_object_get(reply, "incomplete"));
        if (!field_is_known(reply, "sources"))
            json_array_append_new(gaps, json_sprintf("Server %s is not counted: it did not reply.",
                                                     field_text(reply, "host")));
    }
    json_t *report = top_merge(sources);
    names_fill(glusterd, report);
    field_put(report, "incomplete", TAKE(gaps));
    return report;
}

json_t *top_command(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const char *name = command_text(request, "volume", NULL);
    const struct volume *only = name ? config_volume(config, name) : NULL;

    if (name && !only)
        return command_error(-1, ERROR_MANAGEMENT, "Volume %s does not exist", name);
    if (only && only->status != VOLUME_STARTED)
        return command_error(-1, ERROR_MANAGEMENT, "Volume %s is not started", name);
    json_t *report = top_report(glusterd, config, only);
    field_put(report, "ret", json_integer(0));
    return report;
}
