/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides whether bricks may stop. Whatever is not known counts against it. */
#include <stdarg.h>
#include <string.h>

#include "mgmt/features/restart/maintenance.h"
#include "mgmt/health/redundancy.h"
#include "mgmt/process/services/heal_service.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

struct judge {
    const json_t *stopped;
    const struct volume *volume;
    json_t *verdict;
    bool has_failed;
};

static void object(struct judge *judge, const char *list, const char *format, ...)
    printf_like(3, 4);

static void object(struct judge *judge, const char *list, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    json_auto_t *text = json_vsprintf(format, args);
    va_end(args);
    for_each_in(earlier, judge->verdict, list)
        if (json_equal(earlier, text))
            return;
    judge->has_failed |= json_array_append(json_object_get(judge->verdict, list), text) < 0;
}

static bool is_stopped(const struct judge *judge, const json_t *brick)
{
    return json_object_get(judge->stopped, field_text(brick, "server")) != NULL;
}

/* Stopping a brick that is down already changes nothing, unless files are waiting for it. */
static bool is_affected(const struct judge *judge, const json_t *set)
{
    for_each_in(brick, set, "bricks")
        if (is_stopped(judge, brick) &&
            (!field_is(brick, "state", "down") || set_lacks_source(set)))
            return true;
    return !judge->stopped;
}

/* A client that has not returned to a restarted brick would lose its quorum with the next one. */
static void clients_judge(struct judge *judge, const json_t *set, const json_t *brick)
{
    const bool may_be_idle = clients_may_idle(judge->volume) && brick_is_established(brick);
    long long most = 0;

    for_each_in(other, set, "bricks")
        if (!judge->stopped || is_stopped(judge, other))
            most = MAX(most, field_number(other, "clients"));
    if (field_is_known(brick, "clients") && field_number(brick, "clients") < most && !may_be_idle)
        object(
            judge, "obstacles", "%s not connected to brick %s yet.",
            human_count(most - field_number(brick, "clients"), "client has", "clients have").text,
            field_text(brick, "name"));
}

static void replicas_judge(struct judge *judge, const json_t *set, bool lacks_quorum)
{
    const json_t *thin_arbiter = json_object_get(set, "thin-arbiter");

    for_each_in(brick, set, "bricks") {
        const char *name = field_text(brick, "name");
        if (field_is(brick, "state", "unknown"))
            object(judge, "obstacles", "The state of brick %s is unknown.", name);
        else if (!field_is(brick, "state", "up") && set_lacks_source(set))
            object(judge, "obstacles",
                   "Brick %s is %s and has the only current copy of some files.", name,
                   field_text(brick, "state"));
        else if (!field_is(brick, "state", "up") && lacks_quorum && !is_stopped(judge, brick))
            object(judge, "obstacles", "Brick %s is %s, so its set would lose quorum.", name,
                   field_text(brick, "state"));
        else if (!field_is(brick, "state", "up"))
            continue;
        else if (!command_truth(brick, "filled"))
            object(judge, "obstacles", "Brick %s is not filled yet.", name);
        else if (!brick_has_heal_figures(brick))
            object(judge, "obstacles", "The heal daemon of brick %s has not reported.", name);
        else if (!is_stopped(judge, brick))
            clients_judge(judge, set, brick);
    }
    if (lacks_quorum && json_is_object(thin_arbiter) && !command_truth(thin_arbiter, "connected"))
        object(judge, "obstacles", "The thin arbiter of volume %s is unreachable.",
               judge->volume->name);
}

static void set_judge(struct judge *judge, const json_t *set)
{
    const struct volume *volume = judge->volume;
    const bool is_outage = set_redundancy(volume, set, ASSUME_HEALTHY, judge->stopped) < 0;
    const bool lacks_quorum = !is_outage &&
                              set_redundancy(volume, set, ASSUME_NOTHING, judge->stopped) < 0;

    if (is_outage && volume->type == VOLUME_DISTRIBUTE)
        object(judge, "outages", "Volume %s has no replicas.", volume->name);
    else if (is_outage)
        object(judge, "outages", "Volume %s has too few %s on other servers for a quorum.",
               volume->name, volume->type == VOLUME_DISPERSE ? "bricks" : "replicas");
    if (heal_service_supports(volume))
        replicas_judge(judge, set, lacks_quorum);
    if (lacks_quorum && field_count(judge->verdict, "obstacles") == 0)
        object(judge, "obstacles", "Volume %s would lose quorum.", volume->name);
}

static void volume_judge(struct judge *judge, const json_t *row)
{
    const json_t *task = json_object_get(row, "rebalance"), *heal = json_object_get(row, "heal");
    const char *name = judge->volume->name;
    long long pending = 0;
    bool is_touched = false;

    for_each_in(set, row, "sets") {
        if (!is_affected(judge, set))
            continue;
        is_touched = true;
        pending += set_pending(set);
        set_judge(judge, set);
    }
    if (pending > 0 && field_is_known(heal, "seconds-left"))
        object(judge, "obstacles", "Volume %s has %s to heal, about %s left.", name,
               human_count(pending, "entry", "entries").text,
               human_seconds(field_number(heal, "seconds-left")).text);
    else if (pending > 0)
        object(judge, "obstacles", "Volume %s has %s to heal.", name,
               human_count(pending, "entry", "entries").text);
    if (is_touched && judge->stopped && field_is(task, "state", "running"))
        object(judge, "obstacles", "The %s of volume %s is %lld%% done.", field_text(task, "kind"),
               name, field_number(task, "percent"));
}

json_t *obstacles_find(const struct config *config, const json_t *report, const json_t *stopped)
{
    json_auto_t *verdict = json_pack("{s:[], s:[]}", "obstacles", "outages");
    struct judge judge = { .stopped = stopped, .verdict = verdict };

    if (!report || !verdict)
        return NULL;
    for_each_in(row, report, "volumes") {
        judge.volume = config_volume(config, field_text(row, "name"));
        assert(judge.volume);
        if (judge.volume->status == VOLUME_STARTED)
            volume_judge(&judge, row);
    }
    return judge.has_failed ? NULL : TAKE(verdict);
}
