/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Periodic work for volumes with quota. Each server keeps its quota.conf current. The first
 * connected server with a brick imports GlusterFS's limits, logs soft limits, and forgets
 * the limits of directories that were removed. */
#include <errno.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/base/alarm.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/trash.h"
#include "mgmt/features/quota/quota.h"
#include "rpc/human.h"

#define ALERT_NS_DEFAULT (86400 * NS_PER_S)

enum {
    TICK_S = 1,
    TICKS_PER_SURVEY = 20,
};

struct quota_watch {
    struct glusterd *glusterd;
    struct alarm alarm;
    json_t *written; /* by volume ID: the version of the volume that quota.conf is from */
    json_t *alerted; /* by volume ID, then by gfid and kind: when it was last logged */
};

static bool is_in_charge(struct glusterd *glusterd, const struct config *config,
                         const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (server_is_connected(glusterd, &volume->bricks[i].node))
            return gfid_equal(&volume->bricks[i].node, &config->node);
    return false;
}

static int change_volume(struct glusterd *glusterd, const struct volume *volume, json_t *gfids,
                         change_fn *prepare)
{
    json_auto_t *request = json_pack("{s:s, s:O*}", "volume", volume->name, "gfids", gfids);
    CHANGE change = change_of(glusterd, request, NULL);

    return request ? change_run(&change, prepare) : -ENOMEM;
}

static int limits_drop(struct change *change)
{
    const json_t *gfids = json_object_get(change->request, "gfids");
    int ret = change->volume ? 0 : -ENOENT;

    for (size_t i = 0; ret == 0 && i < json_array_size(gfids); i++) {
        struct quota_limit none = { 0 };
        ret = gfid_parse(json_string_value(json_array_get(gfids, i)), &none.gfid);
        if (ret == 0)
            ret = quota_limit_put(change->volume, &none);
    }
    return ret;
}

static void gfid_append(json_t *gfids, const struct quota_usage *usage)
{
    char text[UUID_TEXT_SIZE];

    json_array_append_new(gfids, json_string(gfid_format(&usage->limit.gfid, text)));
}

/* A directory in the trash may come back. A tenth is left as room for new limits. */
static bool trash_keeps_limits(const struct volume *volume, size_t count)
{
    return trash_is_on(volume) &&
           count + quota_owner_limit_count(volume) <= QUOTA_LIMITS_MAX / 10 * 9;
}

static void removed_forget(struct glusterd *glusterd, const struct volume *volume,
                           const struct quota_survey *survey)
{
    json_auto_t *gfids = json_array();

    for (size_t i = 0; i < survey->count; i++)
        if (survey->list[i].is_gone)
            gfid_append(gfids, &survey->list[i]);
    if (json_array_size(gfids) > 0 && !trash_keeps_limits(volume, survey->count))
        (void)change_volume(glusterd, volume, gfids, limits_drop); /* or the next time */
}

static void alert_log(const struct volume *volume, const struct quota_usage *usage,
                      enum quota_kind kind)
{
    const long long used = (long long)quota_used(usage, kind);
    const long long hard = (long long)usage->limit.hard[kind];
    const bool is_bytes = kind == QUOTA_BYTES;
    struct quota_owner owner;
    char who[32] = "";

    if (quota_owner_of(&usage->limit.gfid, &owner))
        snprintf(who, sizeof(who), "%s %u", quota_owner_names[owner.type], owner.id);
    log_warn("quota", 0, "Usage crossed soft limit: %s of %s used by %s on volume %s",
             (is_bytes ? human_bytes(used) : human_count(used, "object", "objects")).text,
             (is_bytes ? human_bytes(hard) : human_count(hard, "object", "objects")).text,
             usage->path ?: who, volume->name);
}

static void alerts_log(struct quota_watch *watch, const struct volume *volume,
                       const struct quota_survey *survey, bool of_owners)
{
    const char *interval = volume_option(volume, "features.alert-time");
    char id[UUID_TEXT_SIZE + 16], gfid[UUID_TEXT_SIZE], key[UUID_TEXT_SIZE + 16];

    snprintf(id, sizeof(id), "%s%s", gfid_format(&volume->id, gfid), of_owners ? "/owners" : "");
    const json_t *before = json_object_get(watch->alerted, id);
    json_t *now = json_object();
    uint64_t interval_ns;

    if (!interval || option_parse_time_ns(interval, &interval_ns) < 0)
        interval_ns = ALERT_NS_DEFAULT;
    for (size_t i = 0; i < survey->count; i++)
        for (int kind = 0; kind < QUOTA_KINDS; kind++) {
            const struct quota_usage *usage = &survey->list[i];
            if (!usage->limit.hard[kind] || (!usage->path && !of_owners) ||
                quota_used(usage, kind) <= quota_soft_value(volume, &usage->limit, kind))
                continue;
            snprintf(key, sizeof(key), "%s/%d", gfid_format(&usage->limit.gfid, gfid), kind);
            uint64_t logged_ns = (uint64_t)command_number(before, key, 0);
            if (!logged_ns || env_now_ns() - logged_ns >= interval_ns) {
                alert_log(volume, usage, kind);
                logged_ns = env_now_ns();
            }
            json_object_set_new(now, key, json_integer((json_int_t)logged_ns));
        }
    json_object_set_new(watch->alerted, id, now);
}

static void usage_watch(struct quota_watch *watch, const struct volume *volume)
{
    QUOTA_SURVEY survey = { 0 };

    if (quota_survey(watch->glusterd, volume, NULL, true, env_now_ns() + 2 * NS_PER_S, &survey) < 0)
        return;
    alerts_log(watch, volume, &survey, false);
    removed_forget(watch->glusterd, volume, &survey);
}

static void owners_watch(struct quota_watch *watch, const struct volume *volume)
{
    OWNER_SURVEY survey = { 0 };

    if (quota_owner_limit_count(volume) > 0 &&
        owner_survey(watch->glusterd, volume, QUOTA_ALL_OWNERS, false, env_now_ns() + 2 * NS_PER_S,
                     &survey) == 0)
        alerts_log(watch, volume, &survey.owners, true);
}

static void conf_follow(struct quota_watch *watch, const struct volume *volume)
{
    char id[UUID_TEXT_SIZE];

    gfid_format(&volume->id, id);
    if (command_number(watch->written, id, -1) != (int64_t)volume->version &&
        quota_conf_write(watch->glusterd, volume) == 0)
        json_object_set_new(watch->written, id, json_integer((json_int_t)volume->version));
}

static void volume_watch(struct quota_watch *watch, const struct config *config,
                         const struct volume *volume, unsigned tick)
{
    if (!quota_awaits_import(volume))
        conf_follow(watch, volume);
    if (volume->status != VOLUME_STARTED || !is_in_charge(watch->glusterd, config, volume))
        return;
    if (quota_awaits_import(volume)) /* `gluster health` reports it until it has worked */
        (void)change_volume(watch->glusterd, volume, NULL, quota_import);
    else if (tick % TICKS_PER_SURVEY == 0)
        usage_watch(watch, volume);
    else if (tick % TICKS_PER_SURVEY == 1)
        owners_watch(watch, volume);
}

static void watch_run(void *arg)
{
    struct quota_watch *watch = arg;

    for (unsigned tick = 1; alarm_wait(&watch->alarm, env_now_ns() + TICK_S * NS_PER_S); tick++) {
        AUTO(config) config = pool_get(watch->glusterd->pool);
        for (unsigned i = 0; i < config->volume_count && !watch->alarm.is_stopped; i++)
            if (quota_is_on(config->volumes[i]))
                volume_watch(watch, config, config->volumes[i], tick);
    }
}

int quota_watch_start(struct glusterd *glusterd, struct quota_watch **ret_watch)
{
    struct quota_watch *watch = calloc(1, sizeof(*watch));

    if (!watch)
        return -ENOMEM;
    *watch = (struct quota_watch){ glusterd, .written = json_object(), .alerted = json_object() };
    *ret_watch = watch;
    return alarm_start(&watch->alarm, "quota-watch", watch_run, watch);
}

void quota_watch_stop(struct quota_watch *watch)
{
    if (!watch)
        return;
    alarm_stop(&watch->alarm);
    json_decref(watch->written);
    json_decref(watch->alerted);
    free(watch);
}
