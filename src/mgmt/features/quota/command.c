/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume quota and volume inode-quota: the checks, and the verbs that change the configuration. */
#include <errno.h>

#include "mgmt/command/all_servers.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/recall.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/topology.h"
#include "mgmt/config/volume_option.h"
#include "mgmt/features/quota/quota.h"

static const char *const settings[] = { "features.quota-deem-statfs", "features.default-soft-limit",
                                        "features.alert-time", "features.soft-timeout",
                                        "features.hard-timeout" };

static const char *verb_of(const json_t *request)
{
    return command_text(request, "verb", "");
}

static enum quota_kind kind_of(const json_t *request)
{
    return strstr(verb_of(request), "-objects") ? QUOTA_OBJECTS : QUOTA_BYTES;
}

/* Why the volume cannot take the request. NULL: it can. */
static const char *obstacle_of(const struct volume *volume, const json_t *request)
{
    if (volume->status != VOLUME_STARTED)
        return "Volume is stopped, start volume before executing quota command.";
    if (strcmp(verb_of(request), "enable") == 0)
        return quota_is_on(volume) ? "Quota is already enabled" : NULL;
    if (!quota_is_on(volume))
        return "Quota is disabled, please enable quota";
    if (strcmp(verb_of(request), "enable-objects") == 0)
        return quota_counts_objects(volume) ? "Inode Quota is already enabled" : NULL;
    if (kind_of(request) == QUOTA_OBJECTS && !quota_counts_objects(volume))
        return "Inode Quota is disabled, please enable inode quota";
    return NULL;
}

/* --- enable and disable ----------------------------------------------------------------------- */

static int enable_objects(struct change *change)
{
    return volume_set_option(change->volume, "features.inode-quota", "on");
}

static int enable(struct change *change)
{
    int ret = all_servers_check(change, "quota");

    if (ret == 0)
        ret = leases_recall(change, RECALL_WRITERS);
    if (ret == 0)
        ret = quota_limits_begin(change->volume);
    if (ret == 0) /* a client that misses the new volfile would reserve nothing */
        ret = volume_topology_raise_same_bricks(change->volume);
    if (ret == 0)
        ret = volume_set_option(change->volume, "features.quota", "on");
    if (ret == 0)
        ret = enable_objects(change);
    return ret < 0 ? ret : volume_set_option(change->volume, "features.quota-deem-statfs", "on");
}

static int disable(struct change *change)
{
    quota_limits_clear(change->volume);
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
        volume_drop_option(change->volume, settings[i]);
    int ret = volume_set_option(change->volume, "features.quota", "off");
    return ret < 0 ? ret : volume_set_option(change->volume, "features.inode-quota", "off");
}

/* --- limits and settings ---------------------------------------------------------------------- */

static const char *path_of(const struct change *change)
{
    return json_string_value(json_array_get(json_object_get(change->request, "paths"), 0)) ?: "";
}

static bool is_for_owner(const json_t *request)
{
    return owner_type_of(request) != -ENOENT;
}

static int owner_limit_find(struct change *change, struct quota_limit *ret_limit)
{
    struct quota_owner owner;
    gfid_t gfid;

    if (!owner_at(change->request, 0, &gfid) || !quota_owner_of(&gfid, &owner))
        return refuse(change, "Name a user or a group");
    if (owner.id == 0)
        return refuse(change, "The %s with ID 0 cannot have a limit",
                      quota_owner_names[owner.type]);
    *ret_limit = quota_limit_get(change->volume, &gfid);
    return 0;
}

/* Clients ask for these limits only if their volfile says that there are some, so the first one
 * ends the older graphs. Later ones can be set while a server is down. */
static int owner_limit_prepare(struct change *change)
{
    if (quota_owner_limit_count(change->volume) > 0)
        return 0;
    return all_servers_check(change, "limits for users and groups")
               ?: volume_topology_raise_same_bricks(change->volume);
}

static int limit_find(struct change *change, struct quota_limit *ret_limit)
{
    const char *path = path_of(change);
    gfid_t gfid;

    if (is_for_owner(change->request))
        return owner_limit_find(change, ret_limit);
    int ret = *path == '/' ? quota_resolve(change->glusterd, change->volume, path, &gfid) : -EINVAL;

    if (ret == 0) {
        *ret_limit = quota_limit_get(change->volume, &gfid);
        return 0;
    }
    if (ret == -EIO)
        return refuse(change, "The bricks disagree about %s. Try again when it is healed", path);
    return refuse(change, "Failed to get trusted.gfid attribute on path %s. Reason : %s%s", path,
                  strerror(-ret),
                  ret == -ENOENT ? "\nplease enter the path relative to the volume" : "");
}

static int limit_set(struct change *change)
{
    const enum quota_kind kind = kind_of(change->request);
    const int64_t hard = command_number(change->request, "limit", 0);
    const int64_t soft = command_number(change->request, "percent", QUOTA_SOFT_DEFAULT);
    struct quota_limit limit = { 0 };

    if (hard <= 0 || soft < QUOTA_SOFT_DEFAULT || soft > 100)
        return refuse(change, "The limit must be positive, and the percentage from 0 to 100");
    int ret = limit_find(change, &limit);
    if (ret == 0 && is_for_owner(change->request))
        ret = owner_limit_prepare(change);
    if (ret < 0)
        return ret;
    limit.hard[kind] = (uint64_t)hard;
    if (soft != QUOTA_SOFT_DEFAULT)
        limit.soft[kind] = (int)soft;
    ret = quota_limit_put(change->volume, &limit);
    return ret == -E2BIG
               ? refuse(change, "A volume can have limits on %d directories, users and groups",
                        QUOTA_LIMITS_MAX)
               : ret;
}

static int limit_remove(struct change *change)
{
    const enum quota_kind kind = kind_of(change->request);
    struct quota_limit limit = { 0 };
    int ret = limit_find(change, &limit);

    if (ret < 0)
        return ret;
    if (!limit.hard[kind] && is_for_owner(change->request))
        return refuse(change, "No such limit is set. Reason : %s", strerror(ENODATA));
    if (!limit.hard[kind])
        return refuse(change, "Limit not set on %s. Reason : %s", path_of(change),
                      strerror(ENODATA));
    limit.hard[kind] = 0;
    limit.soft[kind] = QUOTA_SOFT_DEFAULT;
    return quota_limit_put(change->volume, &limit);
}

static int setting_change(struct change *change)
{
    const char *value = command_text(change->request, "value", "");
    char key[64], error[VOLUME_OPTION_ERROR_SIZE], buffer[QUANTITY_TEXT_SIZE];

    snprintf(key, sizeof(key), "features.%s", verb_of(change->request));
    value = volume_option_respell(key, value, buffer);
    if (volume_option_check(change->next, change->volume, key, value, error) < 0)
        return refuse(change, "%s", error);
    return volume_set_option(change->volume, key, value);
}

/* --- the command ------------------------------------------------------------------------------ */

static change_fn *edit_of(const json_t *request)
{
    static const struct {
        const char *verb;
        change_fn *edit;
    } rows[] = {
        { "enable", enable },
        { "enable-objects", enable_objects },
        { "disable", disable },
        { "limit-usage", limit_set },
        { "limit-objects", limit_set },
        { "remove", limit_remove },
        { "remove-objects", limit_remove },
        { "default-soft-limit", setting_change },
        { "alert-time", setting_change },
        { "soft-timeout", setting_change },
        { "hard-timeout", setting_change },
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (strcmp(rows[i].verb, verb_of(request)) == 0)
            return rows[i].edit;
    return NULL;
}

static int prepare(struct change *change)
{
    if (!change->volume)
        return refuse_unknown_volume(change);
    const char *obstacle = obstacle_of(change->volume, change->request);
    if (obstacle)
        return refuse(change, "%s", obstacle);
    return edit_of(change->request)(change);
}

static bool bricks_are_current(struct glusterd *glusterd, const struct volume *volume)
{
    json_auto_t *replies = quota_bricks_ask(glusterd, volume, "quota-state", json_object(),
                                            env_now_ns() + NS_PER_S);

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        const int64_t version = command_number(reply, "volume-version", -1);
        if (command_number(reply, "ret", -1) == 0 &&
            (quota_is_on(volume) ? version < (int64_t)volume->version : version >= 0))
            return false;
    }
    return true;
}

/* A brick whose glusterd has just restarted needs a moment to reach it again. */
static void bricks_await(const struct change *change)
{
    const uint64_t until_ns = env_now_ns() + ASK_LIMIT_S * NS_PER_S;
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *volume = config_volume(config, change->name);

    change_await_bricks(change);
    while (volume && !bricks_are_current(change->glusterd, volume) && env_now_ns() < until_ns)
        env_sleep(QUOTA_BOUNDS_CACHE_MS * NS_PER_MS);
}

/* When it returns, clients have forgotten which limits applied before. */
static json_t *change_serve(struct glusterd *glusterd, const json_t *request)
{
    CHANGE change = change_of(glusterd, request, NULL);
    int ret = change_run(&change, prepare);

    if (ret == 0) {
        bricks_await(&change);
        env_sleep(QUOTA_BOUNDS_CACHE_MS * NS_PER_MS);
    }
    return change_answer(&change, ret);
}

static json_t *read_serve(struct glusterd *glusterd, const json_t *request)
{
    const char *name = command_text(request, "volume", "");
    const json_t *paths = json_object_get(request, "paths");
    const bool is_list = strncmp(verb_of(request), "list", 4) == 0;
    const int status = is_list && json_array_size(paths) == 0 ? -2 : -1;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);

    if (!volume)
        return command_error(status, ERROR_MANAGEMENT, "Volume %s does not exist", name);
    const char *obstacle = obstacle_of(volume, request);
    if (obstacle)
        return command_error(status, ERROR_MANAGEMENT, "%s", obstacle);
    if (is_list && is_for_owner(request))
        return owner_list(glusterd, volume, request, kind_of(request));
    if (is_list)
        return quota_list(glusterd, volume, paths, kind_of(request));
    return strcmp(verb_of(request), "verify") == 0
               ? quota_verify(glusterd, volume)
               : command_error(-1, EINVAL, "Invalid quota option : %s", verb_of(request));
}

static bool needs_import(struct glusterd *glusterd, const json_t *request)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, command_text(request, "volume", ""));

    return volume && volume->status == VOLUME_STARTED && quota_awaits_import(volume) &&
           edit_of(request) != disable;
}

json_t *volume_quota(const json_t *request, void *arg)
{
    if (needs_import(arg, request)) {
        CHANGE change = change_of(arg, request, NULL);
        int ret = change_run(&change, quota_import);
        if (ret < 0)
            return change_answer(&change, ret);
        bricks_await(&change);
    }
    return edit_of(request) ? change_serve(arg, request) : read_serve(arg, request);
}
