/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Carries out a volume's plan. Each arrow is one commit, so any leader can continue:
 *
 *     queued -> added -> removing -> (remove-brick commit) -> rebalancing -> none
 *
 * Files move only between whole sets, so their redundancy never falls. Bricks and snapshots that
 * move whole (move/move.h) do so while the plan is queued. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/command/brick_steps.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/features/placement/leader.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/proposal.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "mgmt/volume/bricks/replica_standing.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/lifecycle/brick_list.h"
#include "mgmt/volume/options/virt_blocks.h"
#include "mgmt/volume/view.h"
#include "rpc/json_fields.h"

enum {
    FAILED_TASKS_MAX = 4 /* of a balance; a drain cannot do without any file */
};

struct plan_step {
    struct change change;
    const struct volume *volume; /* for which the step was chosen */
    change_fn *prepare;
};

static bool has_leaving_sets(const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i += volume_set_size(volume))
        if (share_get(volume, i).is_leaving)
            return true;
    return false;
}

int plan_check_idle(struct change *change, const struct volume *volume)
{
    bool is_busy = task_status(change->glusterd, volume) == REBALANCE_RUNNING;

    if (volume->status != VOLUME_STARTED)
        return refuse(change, "Volume %s must be started, so that its files can move",
                      volume->name);
    for (unsigned i = 0; i < volume->brick_count; i++)
        is_busy |= volume->bricks[i].is_decommissioned && !share_get(volume, i).is_leaving;
    return is_busy ? refuse(change, "A rebalance or remove-brick of volume %s is unfinished",
                            volume->name)
                   : 0;
}

int plan_stop(const struct config *config, struct volume *volume)
{
    const bool owns_task = plan_stage_get(volume) > PLAN_ADDED;

    for (unsigned i = 0; owns_task && i < volume->brick_count; i++)
        volume->bricks[i].is_decommissioned = false;
    const enum move_stage left = move_stage_get(volume) == MOVE_NONE ? MOVE_NONE : MOVE_NEXT;
    const int ret = owns_task ? task_stop(volume) : move_reset(config, volume, left);
    return ret ?: shares_settle(volume) ?: plan_stage_put(volume, PLAN_STOPPED);
}

/* --- the commits ------------------------------------------------------------------------------ */

static int sets_add(struct change *change)
{
    struct volume *volume = change->volume;
    const unsigned first = volume->brick_count;
    AUTO(disk_survey)
    survey = disk_survey_take(change->glusterd, change->next, SURVEY_BRICKS, SURVEY_LIMIT_MS);
    AUTO_FREE struct space_forecast *forecast = calloc(1, sizeof(*forecast));
    AUTO_FREE struct placement_proposal *proposal = NULL;

    if (!survey || !forecast)
        return -ENOMEM;
    int ret = plan_check_idle(change, volume) ?: disks_check_known(change, survey);
    ret = ret ?: move_begin(change, survey);
    if (ret <= 0)
        return ret;
    ret = proposal_make(change, survey, volume, &proposal);
    if (ret < 0)
        return ret;
    sets_forecast(proposal, survey, volume, forecast);
    task_clear(volume);
    ret = forecast_check(change, survey, forecast)
              ?: proposal_apply(change, proposal, survey, volume);
    if (ret == 0 && volume->brick_count > first)
        ret = brick_list_prepare(change, volume, first) ?: virt_blocks_follow_growth(change, first)
                  ?: standings_found_sets(change, volume, first);
    return ret ?: plan_stage_put(volume, PLAN_ADDED);
}

/* The copies of snapshots follow last. */
static int plan_finish(struct change *change)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(change->next);
    struct volume *volume = change->volume;
    const int ret = disks ? task_check_no_removal(change) ?: shares_settle(volume) : -ENOMEM;

    if (ret != 0 || !snapshots_exist(volume) || disk_list_drains(disks, volume))
        return ret ?: plan_stage_put(volume, PLAN_NONE);
    return plan_stage_put(volume, PLAN_QUEUED) ?: move_reset(change->next, volume, MOVE_NEXT);
}

/* Empties the leaving sets or, if there are none, rebalances. */
static int migration_begin(struct change *change)
{
    struct volume *volume = change->volume;
    const bool removes = has_leaving_sets(volume);

    if (volume->brick_count == volume_set_size(volume))
        return plan_finish(change);
    int ret = plan_check_idle(change, volume);
    if (ret < 0)
        return ret;
    change_await_bricks(change); /* layouts follow the sizes that the bricks report */
    for (unsigned i = 0; i < volume->brick_count; i++)
        volume->bricks[i].is_decommissioned = share_get(volume, i).is_leaving;
    ret = task_begin(change, removes ? REBALANCE_REMOVE : REBALANCE_DATA);
    return ret ?: plan_stage_put(volume, removes ? PLAN_REMOVING : PLAN_REBALANCING);
}

static int migration_requeue(struct change *change)
{
    return plan_stage_put(change->volume, PLAN_ADDED);
}

/* A plain rebalance skips files whose new set is short of space. Here that set may share the full
 * disks with the old one, so that only moving the files frees them. Forced passes follow for as
 * long as they get further. If files still stay, the task is kept for `rebalance status`. */
static int rebalance_conclude(struct change *change)
{
    json_auto_t *request = json_pack("{s:s, s:[ss]}", "volume", change->name, "words", change->name,
                                     "status");
    json_auto_t *progress = volume_rebalance(request, change->glusterd);
    long long moved = 0, skipped = 0;
    struct volume_task task;

    if (field_number(progress, "status") != REBALANCE_COMPLETE || !task_get(change->volume, &task))
        return migration_requeue(change);
    for_each_in(node, progress, "nodes") {
        moved += field_number(node, "files");
        skipped += field_number(node, "skipped");
    }
    if (skipped > 0 && (moved > 0 || task.kind != REBALANCE_FORCE))
        return task_begin(change, REBALANCE_FORCE);
    if (skipped == 0)
        task_clear(change->volume);
    return plan_finish(change);
}

static int stop_follow(struct change *change)
{
    return plan_stop(change->next, change->volume);
}

static int step_prepare(struct change *change)
{
    const struct plan_step *step = container_of(change, struct plan_step, change);

    if (!change->volume || change->volume->version != step->volume->version ||
        change->volume->status != step->volume->status)
        return -EAGAIN;
    return step->prepare(change);
}

static void step_commit(struct glusterd *glusterd, const struct volume *volume,
                        struct leader_wait *wait, change_fn *prepare)
{
    json_auto_t *request = json_pack("{s:s}", "volume", volume->name);
    struct plan_step step = { change_of(glusterd, request, NULL), volume, prepare };
    const int ret = change_run(&step.change, step_prepare);
    json_auto_t *reply = change_answer(&step.change, ret);

    if (ret != -EINPROGRESS && (ret < 0 || move_stage_get(volume) == MOVE_CLOSING))
        move_resume_clients(glusterd, volume);
    if (ret == 0 && plan_stage_get(volume) == PLAN_QUEUED)
        wait->failures = 0;
    if (ret < 0 && ret != -EAGAIN)
        leader_wait_fail(wait, field_text(reply, "message"));
    change_fini(&step.change);
}

/* The command itself verifies that the bricks are empty. */
static void removal_commit(struct glusterd *glusterd, const struct volume *volume,
                           struct leader_wait *wait)
{
    json_auto_t *request = json_pack("{s:s, s:s, s:s, s:[]}", "command", "volume-remove-brick",
                                     "volume", volume->name, "verb", "commit", "bricks");

    for (unsigned i = 0; i < volume->brick_count; i++)
        if (share_get(volume, i).is_leaving)
            field_append(request, "bricks", brick_name_view(&volume->bricks[i]));
    json_auto_t *reply = snapshots_guard_departure(volume_remove_bricks, request, glusterd);
    if (command_number(reply, "ret", -1) == 0)
        return;
    leader_wait_fail(wait, field_text(reply, "message"));
    step_commit(glusterd, volume, wait, migration_requeue);
}

/* --- choosing the step ------------------------------------------------------------------------ */

static bool bricks_are_up(struct glusterd *glusterd, const struct volume *volume,
                          struct leader_wait *wait)
{
    json_auto_t *states = servers_brick_states(glusterd, volume);

    for (unsigned i = 0; i < volume->brick_count; i++) {
        if (command_truth(json_array_get(states, i), "online"))
            continue;
        leader_wait_explain(wait, "Brick %s:%s, or its glusterd, is not running",
                            volume->bricks[i].host, volume->bricks[i].path);
        return false;
    }
    return true;
}

/* A task that was stopped after its end would still count as complete. */
static int own_task_status(struct glusterd *glusterd, const struct volume *volume)
{
    struct volume_task task;

    if (plan_stage_get(volume) <= PLAN_ADDED || !task_get(volume, &task))
        return 0;
    return task.is_stopped ? REBALANCE_STOPPED : task_status(glusterd, volume);
}

/* Clients wait during a brick's last pass, so its end is not left to the next round. */
static void last_pass_end(struct glusterd *glusterd, const char *name, struct leader_wait *wait)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    change_fn *step;

    if (volume && move_stage_get(volume) == MOVE_CLOSING &&
        move_continue(glusterd, volume, wait, &step) && step)
        step_commit(glusterd, volume, wait, step);
}

void plan_step_run(struct glusterd *glusterd, const struct volume *volume)
{
    const enum plan_stage stage = plan_stage_get(volume);
    struct leader_wait *wait = leader_wait_for(glusterd, volume->name);
    change_fn *move_step;

    if (wait && move_continue(glusterd, volume, wait, &move_step)) {
        if (move_step) {
            step_commit(glusterd, volume, wait, move_step);
            last_pass_end(glusterd, volume->name, wait);
        }
        return;
    }
    if (!wait || env_now_ns() < wait->retry_ns || !bricks_are_up(glusterd, volume, wait))
        return;
    const int status = own_task_status(glusterd, volume);
    if (wait->failed_tasks < FAILED_TASKS_MAX)
        free(TAKE(wait->reason));
    if (status == REBALANCE_RUNNING)
        return;
    if (stage == PLAN_QUEUED) {
        step_commit(glusterd, volume, wait, sets_add);
    } else if (status == REBALANCE_STOPPED) {
        step_commit(glusterd, volume, wait, stop_follow);
    } else if (status == REBALANCE_FAILED) {
        leader_wait_fail(wait, "Some files could not be moved. The rebalance log names them");
        const bool ends = ++wait->failed_tasks >= FAILED_TASKS_MAX && stage == PLAN_REBALANCING;
        step_commit(glusterd, volume, wait, ends ? plan_finish : migration_requeue);
    } else if (status == REBALANCE_COMPLETE && has_leaving_sets(volume)) {
        removal_commit(glusterd, volume, wait);
    } else if (status == REBALANCE_COMPLETE && stage == PLAN_REBALANCING) {
        step_commit(glusterd, volume, wait, rebalance_conclude);
    } else {
        step_commit(glusterd, volume, wait, migration_begin);
    }
}
