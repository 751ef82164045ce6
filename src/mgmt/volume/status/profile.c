/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-profile and volume-top (spec/cli.md 11): two options switch the counting of times on, the
 * bricks tell what they counted. */
#include <errno.h>
#include <string.h>

#include "core/env.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/brick_name.h"
#include "mgmt/command/change.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/view.h"

static const char *const profile_keys[] = { "diagnostics.count-fop-hits",
                                            "diagnostics.latency-measurement" };

/* --- on and off ------------------------------------------------------------------------------- */

static bool is_profiled(const struct volume *volume)
{
    bool is_on = true;

    for (unsigned i = 0; i < ARRAY_SIZE(profile_keys) && is_on; i++) {
        const char *value = volume_option(volume, profile_keys[i]);
        is_on = value && option_parse_bool(value, &is_on) == 0 && is_on;
    }
    return is_on;
}

static int start_prepare(struct change *change)
{
    int ret = 0;

    if (!change->volume)
        return refuse_unknown_volume(change);
    if (is_profiled(change->volume))
        return refuse(change, "Profile on Volume %s is already started", change->name);
    for (unsigned i = 0; i < ARRAY_SIZE(profile_keys) && ret == 0; i++)
        ret = volume_set_option(change->volume, profile_keys[i], "on");
    return ret;
}

static int stop_prepare(struct change *change)
{
    if (!change->volume)
        return refuse_unknown_volume(change);
    if (!is_profiled(change->volume))
        return refuse(change, "Profile on Volume %s is not started", change->name);
    for (unsigned i = 0; i < ARRAY_SIZE(profile_keys); i++)
        volume_drop_option(change->volume, profile_keys[i]);
    return 0;
}

/* --- what was counted ------------------------------------------------------------------------- */

/* The answers of the bricks that gave one, each with its brick's name. */
static json_t *bricks_told(const struct volume *volume, json_t *replies)
{
    json_t *bricks = json_array();
    size_t i;
    json_t *reply;

    json_array_foreach(replies, i, reply)
    {
        if (!json_is_object(reply) || command_number(reply, "ret", -1) != 0)
            continue;
        json_object_del(reply, "ret");
        json_object_set_new(reply, "name", brick_name_view(&volume->bricks[i]));
        json_array_append(bricks, reply);
    }
    json_decref(replies);
    return json_pack("{s:i, s:o}", "ret", 0, "bricks", bricks);
}

static json_t *bricks_tell(struct glusterd *glusterd, const struct volume *volume, int only,
                           json_t *question)
{
    json_t *replies = bricks_ask_all(glusterd, volume, only, question,
                                     env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    const char *message = replies_refusal(replies, "a brick refused without giving a reason");
    json_t *error = NULL;

    if (message)
        error = command_error(-1, ERROR_MANAGEMENT, "%s", message);
    else if (replies_count(replies) == 0)
        error = command_error(-1, ERROR_MANAGEMENT, "All bricks of volume %s are down.",
                              volume->name);
    if (!error)
        return bricks_told(volume, replies);
    json_decref(replies);
    return error;
}

static json_t *profile_info(const json_t *request, struct glusterd *glusterd)
{
    const char *name = command_text(request, "volume", "");
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);

    if (!volume)
        return command_error(-1, ERROR_MANAGEMENT, "Volume %s does not exist", name);
    if (!is_profiled(volume))
        return command_error(-1, ERROR_MANAGEMENT, "Profile on Volume %s is not started", name);
    if (volume->status != VOLUME_STARTED)
        return command_error(-1, ERROR_MANAGEMENT, "Volume %s is not started.", name);
    return bricks_tell(glusterd, volume, ALL_BRICKS,
                       json_pack("{s:s, s:s, s:s, s:b}", "command", "profile", "verb", "info",
                                 "what", command_text(request, "what", ""), "peek",
                                 command_truth(request, "peek")));
}

json_t *volume_profile(const json_t *request, void *arg)
{
    const char *verb = command_text(request, "verb", "");
    CHANGE change = change_of(arg, request, NULL);

    if (strcmp(verb, "info") == 0)
        return profile_info(request, arg);
    if (strcmp(verb, "start") != 0 && strcmp(verb, "stop") != 0)
        return command_error(-1, ERROR_MANAGEMENT, "volume profile takes start, stop or info");
    int ret = change_run(&change, strcmp(verb, "start") == 0 ? start_prepare : stop_prepare);
    if (ret == 0)
        change_await_bricks(&change);
    return change_answer(&change, ret);
}

json_t *volume_top(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    const char *name = command_text(request, "volume", ""),
               *brick = command_text(request, "brick", "");
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    int only = ALL_BRICKS;

    if (!volume)
        return command_error(-1, ERROR_MANAGEMENT, "Volume %s does not exist", name);
    if (volume->status != VOLUME_STARTED)
        return command_error(-1, ERROR_MANAGEMENT, "Volume %s is not started.", name);
    if (brick[0])
        only = brick_name_find(arg, volume, brick);
    if (brick[0] && only < 0)
        return command_error(-1, ERROR_MANAGEMENT, "No brick %s in volume %s", brick, name);
    return bricks_tell(glusterd, volume, only,
                       json_pack("{s:s, s:s, s:I, s:I, s:I}", "command", "top", "verb",
                                 command_text(request, "verb", ""), "count",
                                 (json_int_t)command_number(request, "count", 0), "block-size",
                                 (json_int_t)command_number(request, "block-size", 0), "blocks",
                                 (json_int_t)command_number(request, "blocks", 0)));
}
