/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-log-rotate, volume-statedump, volume-clear-locks, volume-barrier (spec/cli.md 12):
 * questions to all bricks of a started volume at once. */
#include <errno.h>
#include <string.h>

#include "core/env.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/brick_name.h"
#include "mgmt/command/change.h"
#include "mgmt/volume/commands.h"
#include "mgmt/command/recall.h"
#include "mgmt/command/servers.h"
#include "mgmt/volgen/nfs_service.h"
#include "mgmt/process/services/services.h"

enum {
    DUMP_LIMIT_S = 60
};

/* The started volume of the request; else *ret_error says what is wrong. */
static const struct volume *volume_find_started(const struct config *config, const json_t *request,
                                                const char *not_started, json_t **ret_error)
{
    const char *name = command_text(request, "volume", "");
    const struct volume *volume = config_volume(config, name);

    if (volume && volume->status == VOLUME_STARTED)
        return volume;
    *ret_error = command_error(-1, ERROR_MANAGEMENT, "Volume %s %s", name,
                               volume ? not_started : "does not exist");
    return NULL;
}

/* The same request, for a brick. */
static json_t *request_of(const json_t *request, const char *command)
{
    json_t *copy = json_copy((json_t *)(uintptr_t)request);

    json_object_del(copy, "line");
    json_object_set_new(copy, "command", json_string(command));
    return copy;
}

static json_t *all_asked(struct glusterd *glusterd, const struct volume *volume, int only,
                         const json_t *request, const char *command)
{
    json_t *replies = bricks_ask_all(glusterd, volume, only, request_of(request, command),
                                     env_now_ns() + DUMP_LIMIT_S * NS_PER_S);
    const char *message = replies_refusal(replies, "a brick refused without giving a reason");
    json_t *reply = message ? command_error(-1, ERROR_MANAGEMENT, "%s", message) : command_ok();

    json_decref(replies);
    return reply;
}

json_t *volume_log_rotate(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    const char *brick = command_text(request, "brick", "");
    AUTO(config) config = pool_get(glusterd->pool);
    json_t *error = NULL;
    const struct volume *volume = volume_find_started(config, request,
                                                      "needs to be started before log rotate.",
                                                      &error);
    int only = ALL_BRICKS;

    if (!volume)
        return error;
    if (brick[0])
        only = brick_name_find(arg, volume, brick);
    if (brick[0] && only < 0)
        return command_error(-1, ERROR_MANAGEMENT, "Incorrect brick %s for volume %s", brick,
                             volume->name);
    return all_asked(glusterd, volume, only, request, "log-rotate");
}

json_t *nfs_statedump_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, command_text(request, "volume", ""));
    json_auto_t *dump = request_of(request, "statedump");
    json_t *reply = NULL;

    if (!volume || services_ask(glusterd->services, "nfs", volume, dump,
                                env_now_ns() + ASK_LIMIT_S * NS_PER_S, &reply) < 0)
        return command_ok(); /* left out, like a brick that is down */
    return reply;
}

static json_t *service_refresh(struct glusterd *glusterd, const char *kind, const json_t *request)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, command_text(request, "volume", ""));
    json_auto_t *refresh = json_pack("{s:s}", "command", "refresh");
    json_t *reply = NULL;

    if (!volume || services_ask(glusterd->services, kind, volume, refresh,
                                env_now_ns() + COMMAND_REFRESH_LIMIT_S * NS_PER_S, &reply) < 0)
        return command_ok(); /* it reads the new rules when it starts */
    return reply;
}

json_t *nfs_refresh_here(const json_t *request, void *arg)
{
    return service_refresh(arg, "nfs", request);
}

json_t *heal_refresh_here(const json_t *request, void *arg)
{
    return service_refresh(arg, "shd", request);
}

/* The request's first word is "nfs"; the others name the parts. */
static json_t *nfs_statedump(struct glusterd *glusterd, const struct config *config,
                             const struct volume *volume, const json_t *request)
{
    if (!nfs_service_is_wanted(config, volume))
        return command_error(-1, ERROR_MANAGEMENT, "NFS server is disabled for volume %s",
                             volume->name);
    json_t *step = json_pack("{s:s, s:s, s:o}", "command", "nfs-statedump", "volume", volume->name,
                             "what", json_copy(json_object_get(request, "what")));
    json_array_remove(json_object_get(step, "what"), 0);
    json_auto_t *replies = servers_call(glusterd, NULL, step,
                                        env_now_ns() + DUMP_LIMIT_S * NS_PER_S);
    for (size_t i = 0; i < json_array_size(replies); i++) {
        json_t *reply = json_array_get(replies, i);
        if (command_number(reply, "ret", -1) != 0 && !command_truth(reply, "unreachable"))
            return json_incref(reply);
    }
    return command_ok();
}

json_t *volume_statedump(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    json_t *error = NULL;
    const struct volume *volume = volume_find_started(config, request,
                                                      "is not in the started state", &error);

    if (!volume)
        return error;
    if (command_text(request, "client", "")[0])
        return command_error(-1, ERROR_MANAGEMENT,
                             "To get a client's statedump, send its process the signal USR1");
    const char *first = json_string_value(json_array_get(json_object_get(request, "what"), 0));
    if (first && strcmp(first, "nfs") == 0)
        return nfs_statedump(glusterd, config, volume, request);
    return all_asked(glusterd, volume, ALL_BRICKS, request, "statedump");
}

/* --- barrier ---------------------------------------------------------------------------------- */

/* Opens those again that this command has shut. */
static void barrier_undo(struct glusterd *glusterd, const struct volume *volume,
                         const json_t *replies, uint64_t until_ns)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (command_number(json_array_get(replies, i), "ret", -1) == 0)
            json_decref(
                bricks_ask_all(glusterd, volume, (int)i,
                               json_pack("{s:s, s:b}", "command", "barrier", "enable", false),
                               until_ns));
}

/* All bricks or none. One that is as it is asked to be refuses, as ever. */
json_t *volume_barrier(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    json_t *error = NULL;
    const struct volume *volume = volume_find_started(config, request, "is not started", &error);
    uint64_t until_ns = env_now_ns() + ASK_LIMIT_S * NS_PER_S;

    if (!volume)
        return error;
    CHANGE change = change_of(glusterd, request, NULL);
    int ret = command_truth(request, "enable") ? leases_recall(&change, RECALL_WRITERS) : 0;
    if (ret < 0)
        return change_answer(&change, ret);
    json_t *replies = bricks_ask_all(glusterd, volume, ALL_BRICKS, request_of(request, "barrier"),
                                     until_ns);
    bool is_done = replies_count(replies) == volume->brick_count;
    if (!is_done && command_truth(request, "enable"))
        barrier_undo(glusterd, volume, replies, until_ns + ASK_LIMIT_S * NS_PER_S);
    json_decref(replies);
    return is_done ? command_ok()
                   : command_error(-1, ERROR_MANAGEMENT, "Failed to reconfigure barrier.");
}

/* --- clear-locks ------------------------------------------------------------------------------ */

json_t *volume_clear_locks(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    json_t *error = NULL, *reply;
    const struct volume *volume = volume_find_started(config, request, "is not started", &error);
    int64_t granted = 0, blocked = 0;
    size_t i;

    if (!volume)
        return error;
    json_t *replies = bricks_ask_all(glusterd, volume, ALL_BRICKS,
                                     request_of(request, "clear-locks"),
                                     env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    json_array_foreach(replies, i, reply)
    {
        granted += command_number(reply, "granted", 0);
        blocked += command_number(reply, "blocked", 0);
    }
    /* A file is on some of the bricks only. */
    for (i = replies_count(replies) > 0 ? json_array_size(replies) : 0; i-- > 0;)
        if (command_number(json_array_get(replies, i), "errno", 0) == ENOENT)
            json_array_remove(replies, i);
    const char *message = replies_refusal(replies, "the brick gave no reason");
    if (message)
        reply = command_error(-1, ERROR_MANAGEMENT,
                              "clear-locks getxattr command failed. Reason: %s", message);
    else if (replies_count(replies) == 0)
        reply = command_error(-1, ERROR_MANAGEMENT, "All bricks of volume %s are down.",
                              volume->name);
    else if (granted + blocked == 0)
        reply = json_pack("{s:i, s:s}", "ret", 0, "summary", "No locks cleared.");
    else
        reply = json_pack("{s:i, s:o}", "ret", 0, "summary",
                          json_sprintf("%s-locks: %s blocked locks=%lld granted locks=%lld",
                                       volume->name, command_text(request, "type", ""),
                                       (long long)blocked, (long long)granted));
    json_decref(replies);
    return reply;
}
