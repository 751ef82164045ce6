/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Replaces bricks that stay dead, or sidelined because of their disks. replace-brick makes its own
 * checks that no data depends on the old brick, whose directory is left as it is. */
#include <errno.h>
#include <stdlib.h>

#include "core/log.h"
#include "fop/space_limits.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/history.h"
#include "mgmt/command/progress.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/records/sideline.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/records/spread.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/placement/account.h"
#include "mgmt/features/placement/arguments.h"
#include "mgmt/features/placement/formers.h"
#include "mgmt/features/placement/leader.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/placement/proposal.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/features/snapshots/steps.h"
#include "mgmt/health/health.h"
#include "mgmt/health/redundancy.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/view.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    FAILED_DISK_AFTER_S = 600,
    SERVER_DELAYS = 4, /* a server is more likely than a disk to return with its data */
    PING_LIMIT_S = 3,
};

struct repairs {
    struct glusterd *glusterd;
    const struct disk_survey *survey;
    const struct brick *first_unreachable;
    bool has_work, spans_zones;
    bool is_requested, has_failed; /* of `pool repair` */
    double incoming[DISKS_MAX];    /* what the bricks that are being filled still lack */
};

static bool repair_is_possible(const struct volume *volume)
{
    struct placement_policy policy;

    return volume->status == VOLUME_STARTED && heal_service_supports(volume) &&
           policy_get(volume, &policy);
}

bool repair_is_enabled(const struct volume *volume)
{
    struct placement_policy policy;

    return repair_is_possible(volume) && policy_get(volume, &policy) &&
           (policy.repair_after_s > 0 || policy.must_repair_snapshots);
}

static double brick_bytes(const struct disk_survey *survey, const struct volume *volume,
                          unsigned brick)
{
    return brick_holds_data(volume, brick) ? account_set(survey, volume, brick).bytes : 0;
}

/* --- whether ---------------------------------------------------------------------------------- */

/* An administrator who sidelines a brick may have other reasons than its disk. */
static bool is_sidelined_as_slow(const struct volume *volume, unsigned brick)
{
    return sideline_choice(volume, brick) == (int)brick && !sideline_is_forced(volume, brick);
}

static bool has_slow_disk(const struct disk_survey *survey, const struct volume *volume,
                          unsigned brick)
{
    const int disk = survey_brick_disk(survey, &volume->bricks[brick]);

    return is_sidelined_as_slow(volume, brick) && disk >= 0 &&
           !survey->disks->all[disk].is_draining;
}

static void damage_assess(struct repairs *repairs, const struct volume *volume)
{
    const struct disk_survey *survey = repairs->survey;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const struct brick *brick = &volume->bricks[i];
        const enum brick_condition condition = survey_brick_condition(survey, volume, i);
        const int disk = survey_brick_disk(survey, brick);
        repairs->has_work |= (condition == CONDITION_DEAD && !brick->is_out) ||
                             has_slow_disk(survey, volume, i);
        if (condition == CONDITION_FILLING && disk >= 0)
            repairs->incoming[disk] += MAX(
                brick_bytes(survey, volume, i) -
                    account_tree(survey, (unsigned)disk, brick->path).bytes,
                0.0);
        if (condition != CONDITION_DEAD || server_is_connected(repairs->glusterd, &brick->node))
            continue;
        repairs->first_unreachable = repairs->first_unreachable ?: brick;
        repairs->spans_zones |= !disk_list_same_zone(survey->disks, &brick->node,
                                                     &repairs->first_unreachable->node);
    }
}

/* Why the brick must not be replaced, even on request. */
static const char *obstacle_find(const struct config *config, const struct volume *volume,
                                 unsigned dead)
{
    const unsigned width = volume_set_size(volume), first = dead - dead % width;

    if (brick_is_quorum_alone(volume, dead))
        return "It can take writes alone, so it may have the only copy of some. Bring it back, "
               "or use replace-brick if it is lost";
    for (unsigned i = first; i < first + width; i++)
        if (volume->bricks[i].is_out)
            return "A reset-brick in its set is unfinished";
    return heal_service_is_enabled(config, volume) ? NULL : "Self-heal is disabled";
}

static const char *suspension_find(const struct repairs *repairs)
{
    if (repair_hold_get(repairs->survey->config) > 0)
        return "Repairs are suspended by 'gluster pool hold'";
    if (repairs->survey->is_restarting)
        return "A rolling restart is unfinished";
    if (repairs->spans_zones)
        return "Servers are unreachable in more than one zone";
    return NULL;
}

static uint64_t delay_s_of(const struct repairs *repairs, const struct placement_policy *policy,
                           const struct brick *brick)
{
    const int disk = survey_brick_disk(repairs->survey, brick);

    if (!server_is_connected(repairs->glusterd, &brick->node))
        return SERVER_DELAYS * policy->repair_after_s;
    if (disk >= 0 && repairs->survey->status[disk].state == DISK_FAILED)
        return MIN(policy->repair_after_s, (uint64_t)FAILED_DISK_AFTER_S);
    return policy->repair_after_s;
}

/* If no heal daemon reaches such a brick, as in a DNS outage, none would reach a new one. */
static bool runs_on_sound_disk(const struct repairs *repairs, const struct volume *volume,
                               unsigned brick)
{
    const int disk = survey_brick_disk(repairs->survey, &volume->bricks[brick]);

    if (disk < 0 || repairs->survey->status[disk].state != DISK_UP)
        return false;
    json_auto_t *replies = bricks_ask_all(repairs->glusterd, volume, (int)brick,
                                          json_pack("{s:s}", "command", "ping"),
                                          env_now_ns() + PING_LIMIT_S * NS_PER_S);
    return command_number(json_array_get(replies, brick), "ret", -1) == 0;
}

/* --- where ------------------------------------------------------------------------------------ */

static bool disk_suits_set(const struct disk_survey *survey, const struct volume *volume,
                           unsigned dead, unsigned index)
{
    const struct spread spread = spread_of_set(survey->disks, volume, dead);
    char directory[DISK_DIRECTORY_SIZE];

    /* Not the file system on which it died. A new one at that path has neither directory. */
    if ((survey_brick_disk(survey, &volume->bricks[dead]) == (int)index &&
         json_object_get(survey->status[index].owners, volume->bricks[dead].path)) ||
        strstr(volume->bricks[dead].path,
               pool_disk_directory(&survey->disks->all[index], directory)))
        return false;
    return spread_allows(&spread, location_of_disk(survey->disks, index));
}

/* The disk with the most room below the limit. NULL: the wait says why there is none. */
static const struct pool_disk *target_choose(const struct repairs *repairs,
                                             const struct placement_policy *policy,
                                             const struct volume *volume, unsigned dead,
                                             struct leader_wait *wait)
{
    const struct disk_survey *survey = repairs->survey;
    const double bytes = brick_bytes(survey, volume, dead);
    const int limit = repairs->is_requested ? SPACE_PLAN_PERCENT : SPACE_REPAIR_PERCENT;
    const struct pool_disk *best = NULL;
    double most = 0;

    for (unsigned i = 0; i < survey->disks->count; i++) {
        const struct disk_status *status = &survey->status[i];
        if (status->state != DISK_UP || !status->size ||
            !policy_accepts(policy, &survey->disks->all[i]) ||
            !disk_suits_set(survey, volume, dead, i))
            continue;
        const double room = (double)status->size * limit / 100 - (double)status->kept -
                            repairs->incoming[i];
        if (!best || room > most) {
            best = &survey->disks->all[i];
            most = room;
        }
    }
    if (!best)
        leader_wait_explain(wait, "No other disk of the volume's class keeps the set's bricks on "
                                  "separate servers and zones. Add one");
    else if (bytes < 0)
        leader_wait_explain(wait, "No complete brick of its set reports its size");
    else if (bytes > most)
        leader_wait_explain(wait, "Every suitable disk would be more than %d%% full. Add one",
                            limit);
    else
        return best;
    wait->cause = best && bytes < 0 ? NULL : WAIT_FOR_DISK;
    return NULL;
}

/* --- snapshots -------------------------------------------------------------------------------- */

static int reminder_prepare(struct change *change)
{
    struct placement_policy policy;

    if (!change->volume || !policy_get(change->volume, &policy))
        return -ENOENT;
    policy.must_repair_snapshots = command_truth(change->request, "on");
    return policy_put(change->volume, &policy);
}

static void reminder_set(struct glusterd *glusterd, const struct volume *volume, bool is_on)
{
    json_auto_t *request = json_pack("{s:s, s:b}", "volume", volume->name, "on", is_on);
    CHANGE change = change_of(glusterd, request, NULL);

    (void)change_run(&change, reminder_prepare); /* the next round tries again */
}

/* A snapshot's new copy shares blocks only with what its brick has already. A survey shows a brick
 * of a dispersed volume as being filled only until its root is healed. */
static bool fragments_are_rebuilt(struct glusterd *glusterd, const struct volume *volume)
{
    if (volume->type != VOLUME_DISPERSE)
        return true;
    json_auto_t *report = health_report(glusterd, volume->name);
    return report_shows_whole(report, volume->name);
}

static void snapshots_queue(struct glusterd *glusterd, const struct volume *volume)
{
    json_auto_t *request = json_pack("{s:s, s:s, s:s, s:[]}", "verb", "repair", "action", "plan",
                                     "volume", volume->name, "names");
    json_auto_t *plan = snapshot(request, glusterd);

    if (command_number(plan, "ret", -1) != 0 && snapshots_exist(volume))
        return;
    for_each_in(row, plan, "snapshots")
        /* One that lacks space then records that, for health. */
        if (command_truth(row, "repairable") || command_truth(row, "lacks-space"))
            field_append(request, "names", json_string(field_text(row, "name")));
    field_put(request, "action", json_string("start"));
    json_auto_t *reply = snapshot(request, glusterd);
    if (command_number(reply, "ret", -1) == 0)
        reminder_set(glusterd, volume, false);
}

/* --- a round ---------------------------------------------------------------------------------- */

/* Why the leader's decision no longer holds, or NULL. */
static const char *objection_find(const struct change *change, const struct volume *volume,
                                  unsigned brick)
{
    struct placement_policy policy;

    if (repair_hold_get(change->next) > 0)
        return "Repairs are suspended by 'gluster pool hold'";
    if (!policy_get(volume, &policy) ||
        policy.repair_after_s != (uint64_t)field_number(change->request, "repair-after"))
        return "The volume's repair-after has changed";
    return obstacle_find(change->next, volume, brick);
}

/* The checks of replace-brick can take long. */
int placement_confirm_repair(struct change *change, const struct volume *volume, unsigned brick)
{
    if (!field_is_known(change->request, "repair"))
        return 0;
    const char *objection = field_is(change->request, "repair", "automatic")
                                ? objection_find(change, volume, brick)
                                : NULL;
    if (objection)
        return refuse(change, "%s", objection);
    if (command_truth(change->request, "slow"))
        return is_sidelined_as_slow(volume, brick) ? 0 : refuse(change, "It is in use again");
    AUTO(disk_survey)
    survey = disk_survey_take(change->glusterd, change->next, SURVEY_CONDITIONS, SURVEY_LIMIT_MS);
    if (!survey)
        return -ENOMEM;
    return survey_brick_condition(survey, volume, brick) == CONDITION_DEAD
               ? 0
               : refuse(change, "It has returned");
}

static void brick_replace(const struct repairs *repairs, const struct volume *volume,
                          unsigned brick, bool is_slow, const struct pool_disk *target,
                          struct leader_wait *wait)
{
    struct glusterd *glusterd = repairs->glusterd;
    json_auto_t *old = brick_name_view(&volume->bricks[brick]);
    json_auto_t *name = proposal_brick_name(target, volume);
    json_auto_t *request = json_pack("{s:s, s:s, s:O, s:O, s:b, s:o}", "command",
                                     "volume-replace-brick", "volume", volume->name, "brick", old,
                                     "new-brick", name, "slow", is_slow, "line",
                                     json_sprintf("automatic repair: volume replace-brick %s %s %s",
                                                  volume->name, json_string_value(old) ?: "",
                                                  json_string_value(name) ?: ""));
    struct placement_policy policy = { 0 };
    const bool is_managed = policy_get(volume, &policy);

    assert(is_managed);
    assert(repairs->is_requested || policy.repair_after_s > 0);
    assert(!volume->bricks[brick].is_out && !brick_is_quorum_alone(volume, brick));
    field_put(request, "repair-after", json_integer((json_int_t)policy.repair_after_s));
    field_put(request, "repair", json_string(repairs->is_requested ? "requested" : "automatic"));
    log_info("placement", 0, "%s", field_text(request, "line"));
    leader_wait_explain(wait, "It is being replaced");
    json_auto_t *reply = history_note(glusterd, request,
                                      snapshots_guard_departure(volume_replace_brick, request,
                                                                glusterd));
    if (command_number(reply, "ret", -1) != 0)
        leader_wait_fail(wait, field_text(reply, "message"));
}

/* Any change, such as a hold or this round's first repair, needs a new survey. */
static bool survey_is_current(const struct repairs *repairs)
{
    AUTO(config) now = pool_get(repairs->glusterd->pool);

    return now->index == repairs->survey->config->index;
}

/* is_slow: the brick is sidelined, and not dead. */
static void brick_repair(const struct repairs *repairs, const struct placement_policy *policy,
                         const struct volume *volume, unsigned index, bool is_slow)
{
    const struct brick *brick = &volume->bricks[index];
    json_auto_t *name = brick_name_view(brick);
    json_auto_t *subject = json_sprintf("%s%s", json_string_value(name) ?: "",
                                        is_slow ? SLOW_DISK_SUBJECT : "");
    struct leader_wait *wait = name && subject
                                   ? leader_wait_for(repairs->glusterd, json_string_value(subject))
                                   : NULL;
    const uint64_t delay_s = is_slow ? policy->repair_after_s : delay_s_of(repairs, policy, brick);
    const char *suspension = suspension_find(repairs)
                                 ?: obstacle_find(repairs->survey->config, volume, index);

    if (!wait)
        return;
    if (suspension) { /* the brick gets its full time afterwards */
        wait->since_ns = env_now_ns();
        leader_wait_explain(wait, "%s", suspension);
        return;
    }
    const struct pool_disk *target = target_choose(repairs, policy, volume, index, wait);
    const uint64_t down_s = (env_now_ns() - wait->since_ns) / NS_PER_S;
    if (!target || env_now_ns() < wait->retry_ns || !survey_is_current(repairs))
        return;
    if (down_s < delay_s) {
        leader_wait_explain(wait, "It will be rebuilt on %s:%s in %s, unless %s", target->host,
                            target->path, human_seconds(delay_s - down_s).text,
                            is_slow ? "its disk becomes fast again" : "it returns");
        wait->cause = is_slow ? NULL : WAIT_FOR_DELAY; /* `pool repair` is for dead bricks */
        return;
    }
    if (!is_slow && runs_on_sound_disk(repairs, volume, index))
        leader_wait_fail(wait, "It is running, but no self-heal daemon reaches it. Check DNS and "
                               "their logs");
    else if (snapshots_exist(volume) && !policy->must_repair_snapshots)
        reminder_set(repairs->glusterd, volume, true);
    else
        brick_replace(repairs, volume, index, is_slow, target, wait);
}

static void volume_repair(const struct repairs *repairs, const struct volume *volume)
{
    struct placement_policy policy;
    bool is_whole = true;

    if (!repair_is_enabled(volume) || !policy_get(volume, &policy))
        return;
    for (unsigned i = 0; i < volume->brick_count; i++) {
        const enum brick_condition condition = survey_brick_condition(repairs->survey, volume, i);
        const bool is_slow = has_slow_disk(repairs->survey, volume, i);
        is_whole &= condition == CONDITION_WHOLE && !is_slow;
        if (condition == CONDITION_DEAD && policy.repair_after_s > 0 &&
            !move_is_closing(volume, volume->bricks[i].id, volume->bricks[i].path))
            brick_repair(repairs, &policy, volume, i, false);
        else if (policy.repair_after_s > 0 && is_slow)
            brick_repair(repairs, &policy, volume, i, true);
    }
    if (is_whole && policy.must_repair_snapshots && move_stage_get(volume) == MOVE_NONE &&
        fragments_are_rebuilt(repairs->glusterd, volume))
        snapshots_queue(repairs->glusterd, volume);
}

/* false: it has done nothing, because a brick needs repair and the disks must be measured. */
static bool round_run(struct glusterd *glusterd, const struct config *config,
                      enum survey_scope scope)
{
    AUTO(disk_survey) survey = disk_survey_take(glusterd, config, scope, SURVEY_LIMIT_MS);
    struct repairs repairs = { .glusterd = glusterd, .survey = survey };

    for (unsigned i = 0; survey && i < config->volume_count; i++)
        damage_assess(&repairs, config->volumes[i]);
    if (repairs.has_work && scope == SURVEY_CONDITIONS)
        return false;
    for (int of_clones = 0; of_clones <= 1; of_clones++)
        for (unsigned i = 0; survey && i < config->volume_count; i++)
            if (volume_is_clone(config->volumes[i]) == of_clones)
                volume_repair(&repairs, config->volumes[i]);
    return true;
}

void repair_round(struct glusterd *glusterd, const struct config *config)
{
    if (!round_run(glusterd, config, SURVEY_CONDITIONS))
        round_run(glusterd, config, SURVEY_BRICKS);
}

/* --- `pool repair` ---------------------------------------------------------------------------- */

static void brick_repair_now(struct change *change, struct repairs *repairs,
                             const struct volume *volume, unsigned dead)
{
    json_auto_t *name = brick_name_view(&volume->bricks[dead]);
    struct leader_wait wait = { .subject = (char *)(json_string_value(name) ?: "") };
    const char *obstacle = obstacle_find(change->next, volume, dead);
    const struct pool_disk *target = NULL;
    struct placement_policy policy;

    if (!obstacle && policy_get(volume, &policy))
        target = target_choose(repairs, &policy, volume, dead, &wait);
    if (target && snapshots_exist(volume))
        reminder_set(change->glusterd, volume, true);
    if (target)
        brick_replace(repairs, volume, dead, false, target, &wait);
    if (target && wait.failures == 0) {
        repairs->incoming[target - repairs->survey->disks->all] += brick_bytes(repairs->survey,
                                                                               volume, dead);
        change_note(change, "Brick %s is being rebuilt on %s:%s.", wait.subject, target->host,
                    target->path);
    } else {
        repairs->has_failed = true;
        change_note(change, "Brick %s stays. %s.", wait.subject, obstacle ?: wait.reason ?: "");
    }
    free(wait.reason);
}

/* Each brick sees where the earlier ones of its set have gone. */
static void volume_repair_now(struct change *change, struct repairs *repairs,
                              const struct volume *surveyed, const bool *is_named)
{
    for (unsigned i = 0; i < surveyed->brick_count; i++) {
        const int disk = survey_brick_disk(repairs->survey, &surveyed->bricks[i]);
        if (disk < 0 || !is_named[disk] ||
            survey_brick_condition(repairs->survey, surveyed, i) != CONDITION_DEAD ||
            progress_note("Replacing brick %s", surveyed->bricks[i].path) < 0)
            continue;
        AUTO(config) now = pool_get(change->glusterd->pool);
        const struct volume *volume = config_volume(now, surveyed->name);
        const int dead = brick_at(volume, &surveyed->bricks[i].node, surveyed->bricks[i].path);
        if (dead >= 0)
            brick_repair_now(change, repairs, volume, (unsigned)dead);
    }
}

static int disks_repair_now(struct change *change)
{
    const struct config *config = change->next;
    AUTO(disk_survey)
    survey = disk_survey_take(change->glusterd, config, SURVEY_BRICKS, SURVEY_LIMIT_MS);
    struct repairs repairs = { change->glusterd, survey, .is_requested = true };
    bool is_named[DISKS_MAX];
    const int ret = survey ? argument_disks(change, survey->disks, is_named) : -ENOMEM;

    if (ret != 0)
        return ret;
    for (unsigned i = 0; i < config->volume_count; i++)
        damage_assess(&repairs, config->volumes[i]);
    for (int of_clones = 0; of_clones <= 1; of_clones++)
        for (unsigned i = 0; i < config->volume_count; i++)
            if (repair_is_possible(config->volumes[i]) &&
                volume_is_clone(config->volumes[i]) == of_clones)
                volume_repair_now(change, &repairs, config->volumes[i], is_named);
    if (!change->notes)
        return refuse(change, "No started, managed volume with redundancy has a dead brick there");
    return repairs.has_failed ? refuse(change, "%s", json_string_value(change->notes)) : 0;
}

json_t *pool_repair(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);

    return change_answer(&change, change_begin(&change) ?: disks_repair_now(&change));
}
