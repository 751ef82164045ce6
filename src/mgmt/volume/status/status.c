/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-status (spec/cli.md 6). The plain view asks no brick: supervisors know. Others ask the
 * bricks; one that is down or silent is shown as what it is, and fails nothing. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/brick_name.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/command/change.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/volume.h"
#include "mgmt/process/services/services.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "mgmt/volume/bricks/replica_standing.h"
#include "mgmt/command/servers.h"
#include "mgmt/volume/view.h"
#include "mgmt/process/services/heal_service.h"

enum {
    VIEWED_AT_ONCE_MAX = 32
};

struct asked { /* what is to be shown */
    struct glusterd *glusterd;
    const char *view;
    int only;           /* index of the brick, or ALL_BRICKS */
    const char *daemon; /* show only this kind of service; NULL: everything */
    bool keeps_unknown; /* list the bricks of disconnected servers too */
};

/* --- one volume ------------------------------------------------------------------------------- */

static json_t *node_view(const struct brick *brick, json_t *state)
{
    json_t *node = json_pack("{s:s, s:s, s:s, s:o}", "kind", "brick", "host", brick->host, "path",
                             brick->path, "node", uuid_to_json(&brick->node));

    json_object_update(node, state);
    return node;
}

/* Nothing is known of the bricks of a disconnected server; GlusterFS leaves them out too. They move
 * to the list of what could not be reached. */
static void unknown_drop(json_t *nodes, json_t *unreachable)
{
    for (size_t i = json_array_size(nodes); i-- > 0;) {
        json_t *node = json_array_get(nodes, i);
        if (json_object_get(node, "online"))
            continue;
        json_array_insert(unreachable, 0, node);
        json_array_remove(nodes, i);
    }
}

/* Who asks is a call under way himself: scripts know that there is always one. */
static void asker_add(json_t *callpool)
{
    static _Atomic uint32_t asked;
    json_t *calls = json_object_get(callpool, "calls");

    json_array_insert_new(calls, 0,
                          json_pack("{s:i, s:i, s:i, s:I, s:s, s:s}", "uid", 0, "gid", 0, "pid", 0,
                                    "unique", (json_int_t)++asked, "op", "STATUS", "xlator",
                                    "glusterd"));
    json_object_set_new(callpool, "pending", json_integer((json_int_t)json_array_size(calls)));
}

static bool is_any_online(const json_t *nodes)
{
    size_t i;
    json_t *node;

    json_array_foreach(nodes, i, node) if (command_truth(node, "online")) return true;
    return false;
}

/* Adds to each node what its brick says of itself; of its file system no brick is asked. */
static void nodes_fill(const struct asked *asked, const struct volume *volume, const char *field,
                       json_t *nodes)
{
    const bool is_of_fs = strcmp(field, "detail") == 0;
    const uint64_t until_ns = env_now_ns() + ASK_LIMIT_S * NS_PER_S;
    json_t *replies = NULL;
    size_t i;
    json_t *node;

    if (!is_of_fs && is_any_online(nodes)) {
        json_t *request = json_pack("{s:s, s:s}", "command", "status", "view", field);
        replies = bricks_ask_all(asked->glusterd, volume, asked->only, request, until_ns);
    }
    json_array_foreach(nodes, i, node)
    {
        unsigned index = asked->only == ALL_BRICKS ? (unsigned)i : (unsigned)asked->only;
        json_t *value = json_object_get(json_array_get(replies, index), field);
        if (value && strcmp(field, "callpool") == 0)
            asker_add(value);
        if (value)
            json_object_set(node, field, value);
        else if (is_of_fs)
            json_object_set_new(node, field,
                                server_brick_detail(asked->glusterd, &volume->bricks[index],
                                                    until_ns));
    }
    json_decref(replies);
}

/* "client-list" counts what "clients" lists. */
static const char *view_of_brick(const char *view)
{
    return strcmp(view, "client-list") == 0 ? "clients" : view;
}

json_t *service_status_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, command_text(request, "volume", ""));

    if (!volume)
        return command_ok();
    services_wait(glusterd->services, volume, env_now_ns() + NS_PER_S);
    return json_pack("{s:i, s:o}", "ret", 0, "nodes",
                     services_status(glusterd->services, config, volume,
                                     command_text(request, "daemon", "")));
}

/* daemon: "" for any kind. */
static bool has_service(struct glusterd *glusterd, const struct volume *volume, const char *daemon)
{
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *rows = services_status(NULL, config, volume, daemon);

    return json_array_size(rows) > 0;
}

static void services_add(const struct asked *asked, const struct volume *volume, json_t *nodes,
                         json_t *unreachable)
{
    json_t *request = json_pack("{s:s, s:s, s:s*}", "command", "service-status", "volume",
                                volume->name, "daemon", asked->daemon);
    json_auto_t *replies = servers_call(asked->glusterd, NULL, request,
                                        env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    size_t i, j;
    json_t *reply, *node;

    json_array_foreach(replies, i, reply)
    {
        if (command_truth(reply, "unreachable"))
            json_array_append_new(unreachable, json_pack("{s:s, s:O}", "kind", "daemons", "host",
                                                         json_object_get(reply, "host")));
        json_array_foreach(json_object_get(reply, "nodes"), j, node)
        {
            json_object_set(node, "host", json_object_get(reply, "host"));
            json_array_append(nodes, node);
        }
    }
}

static json_t *status_view(const struct asked *asked, const struct volume *volume)
{
    json_t *nodes = json_array();

    if (volume->status != VOLUME_STARTED) {
        json_decref(nodes);
        return json_pack("{s:s, s:o, s:[], s:[]}", "name", volume->name, "message",
                         json_sprintf("Volume %s is not started", volume->name), "nodes", "tasks");
    }
    json_auto_t *states = servers_brick_states(asked->glusterd, volume);
    for (unsigned i = 0; i < volume->brick_count && !asked->daemon; i++)
        if (asked->only == ALL_BRICKS || (unsigned)asked->only == i)
            json_array_append_new(nodes, node_view(&volume->bricks[i], json_array_get(states, i)));
    if (asked->view[0] && strcmp(asked->view, "tasks") != 0)
        nodes_fill(asked, volume, asked->view, nodes);
    if (volume->transport != TRANSPORT_TCP)
        nodes_fill(asked, volume, "rdma-port", nodes);
    json_t *unreachable = json_array();
    if (!asked->keeps_unknown)
        unknown_drop(nodes, unreachable);
    if (!asked->view[0] && asked->only == ALL_BRICKS && has_service(asked->glusterd, volume, ""))
        services_add(asked, volume, nodes, unreachable);
    return json_pack("{s:s, s:o, s:o, s:o, s:o*}", "name", volume->name, "nodes", nodes,
                     "unreachable", unreachable, "tasks", task_list(asked->glusterd, volume),
                     "unfilled",
                     asked->view[0] ? NULL : standings_list_unfilled(asked->glusterd, volume));
}

/* --- volumes ---------------------------------------------------------------------------------- */

struct viewing { /* one of them */
    const struct asked *asked;
    const struct volume *volume;
    json_t *view;
};

static void view_one(void *arg)
{
    struct viewing *viewing = arg;
    viewing->view = status_view(viewing->asked, viewing->volume);
}

/* Of all, or of the one called name. Bricks and disks that hang hold up no other volume. */
static json_t *status_views(const struct asked *asked, const struct config *config,
                            const char *name)
{
    struct viewing *all = calloc(config->volume_count + 1, sizeof(*all));
    json_t *views = json_array();
    struct fgroup group;

    fgroup_init(&group, VIEWED_AT_ONCE_MAX);
    for (unsigned i = 0; all && i < config->volume_count; i++) {
        all[i] = (struct viewing){ asked, config->volumes[i], NULL };
        if ((!name || strcmp(name, config->volumes[i]->name) == 0) &&
            fgroup_start(&group, "look at a volume", view_one, &all[i]) < 0)
            view_one(&all[i]);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for (unsigned i = 0; all && i < config->volume_count; i++)
        if (all[i].view)
            json_array_append_new(views, all[i].view);
    free(all);
    return views;
}

/* --- the question ----------------------------------------------------------------------------- */

/* Why the volume has no such daemon. NULL: the bricks are shown, as where the program is not
 * installed. */
static json_t *daemon_refusal(const struct volume *volume, const char *daemon)
{
    static const struct {
        const char *daemon, *why;
    } rows[] = {
        { "shd", "is not Self-heal compatible" },
        { "quotad", "does not have quota enabled" },
        { "snapd", "does not have uss enabled" },
        { "bitd", "does not have bitrot enabled" },
        { "scrub", "does not have bitrot enabled. Scrubber will be enabled automatically if bitrot "
                   "is enabled" },
    };

    if (strcmp(daemon, "shd") == 0 && heal_service_supports(volume))
        return command_error(-1, ERROR_MANAGEMENT, "Self-heal Daemon is disabled for volume %s",
                             volume->name);
    if ((strcmp(daemon, "bitd") == 0 || strcmp(daemon, "scrub") == 0) && bitrot_is_on(volume))
        return NULL;
    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        if (strcmp(rows[i].daemon, daemon) == 0)
            return command_error(-1, ERROR_MANAGEMENT, "Volume %s %s", volume->name, rows[i].why);
    return NULL;
}

/* Against a question for one volume. NULL: nothing. */
static json_t *status_refusal(const json_t *request, const char *name, const struct volume *volume,
                              struct asked *asked)
{
    const char *brick = command_text(request, "brick", "");

    if (!volume)
        return command_error(-1, ERROR_MANAGEMENT, "Volume %s does not exist", name);
    if (volume->status != VOLUME_STARTED)
        return command_error(-1, ERROR_MANAGEMENT, "Volume %s is not started", name);
    if (brick[0]) {
        int index = brick_name_find(asked->glusterd, volume, brick);
        if (index < 0)
            return command_error(-1, ERROR_MANAGEMENT, "No brick %s in volume %s", brick, name);
        asked->only = index;
    }
    const char *daemon = command_text(request, "daemon", "");
    if (!daemon[0] || !has_service(asked->glusterd, volume, daemon))
        return daemon_refusal(volume, daemon);
    if (asked->view[0])
        return command_error(-1, ERROR_MANAGEMENT, "The %s view is available for bricks only",
                             asked->view);
    asked->daemon = daemon;
    return NULL;
}

json_t *volume_status(const json_t *request, void *arg)
{
    struct asked asked = { .glusterd = arg,
                           .view = view_of_brick(command_text(request, "view", "")),
                           .only = ALL_BRICKS };
    const char *name = command_text(request, "volume", NULL);
    AUTO(config) config = pool_get(asked.glusterd->pool);

    if (name) {
        json_t *error = status_refusal(request, name, config_volume(config, name), &asked);
        if (error)
            return error;
    }
    return json_pack("{s:i, s:o}", "ret", 0, "volumes", status_views(&asked, config, name));
}

/* --- get-state -------------------------------------------------------------------------------- */

json_t *get_state(const json_t *request, void *arg)
{
    struct asked asked = {
        .glusterd = arg, .view = "detail", .keeps_unknown = true, .only = ALL_BRICKS
    };
    AUTO(config) config = pool_get(asked.glusterd->pool);
    char node[UUID_TEXT_SIZE];
    json_t *volumes = json_array(), *views = status_views(&asked, config, NULL);
    json_auto_t *pool = peer_status(request, arg);

    for (unsigned i = 0; i < config->volume_count; i++) {
        json_t *volume = volume_view(config, config->volumes[i]);
        json_object_update_missing(volume, json_array_get(views, i));
        if (server_quorum_applies(config->volumes[i]))
            json_object_set_new(volume, "server-quorum",
                                json_string(asked.glusterd->quorum_grace_ns ? "does_not_meet"
                                                                            : "meets"));
        json_array_append_new(volumes, volume);
    }
    json_decref(views);
    json_t *global = json_pack("{s:s, s:i, s:o, s:i}", "uuid", gfid_format(&config->node, node),
                               "op-version", config->op_version, "options",
                               options_view(&config->options), "base-port",
                               asked.glusterd->paths.base_port);
    return json_pack("{s:i, s:o, s:o, s:O}", "ret", 0, "global", global, "volumes", volumes,
                     "peers", json_object_get(pool, "peers"));
}
