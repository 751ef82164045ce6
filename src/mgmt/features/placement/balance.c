/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `pool balance` and `pool drain`: show a plan, queue it for the leader, or stop it. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/config/records/move.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/placement/account.h"
#include "mgmt/features/placement/arguments.h"
#include "mgmt/features/placement/leader.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/placement/proposal.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "rpc/json_fields.h"

struct balance {
    struct change change;
    struct space_forecast forecast;
    json_t *reply;
};

static json_t *reply_new(void)
{
    return json_pack("{s:i, s:[], s:[]}", "ret", 0, "plans", "notes");
}

static bool is_drain(const struct change *change)
{
    return field_is_known(change->request, "disk");
}

static int drain_mark(struct change *change)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(change->next);
    bool is_named[DISKS_MAX];
    int ret = disks ? argument_disks(change, disks, is_named) : -ENOMEM;

    for (unsigned i = 0; ret == 0 && i < disks->count; i++) {
        disks->all[i].is_draining |= is_named[i];
        ret = pool_disk_put(change->next, &disks->all[i]);
    }
    return ret;
}

static void note_add(struct balance *balance, const struct volume *volume, const char *text)
{
    field_append(balance->reply, "notes", json_sprintf("Volume %s %s.", volume->name, text));
}

static void row_add(struct balance *balance, const struct volume *volume,
                    const struct placement_proposal *proposal, uint64_t moved)
{
    const struct placement_plan *plan = &proposal->plan;
    unsigned staying = 0;

    for (unsigned i = 0; i < plan->set_count; i++)
        staying += plan->sets[i].share > 0;
    field_append(balance->reply, "plans",
                 json_pack("{s:s, s:I, s:I, s:I, s:i, s:i}", "volume", volume->name, "size-before",
                           (json_int_t)plan->before * proposal->fragments, "size-after",
                           (json_int_t)plan->after * proposal->fragments, "bytes-to-move",
                           (json_int_t)moved, "sets-before", proposal->input.set_count,
                           "sets-after", staying));
    if (proposal->moves_bricks) {
        note_add(balance, volume,
                 "moves only what is on the drained disks. Clients pause briefly for each brick");
        return;
    }
    if (snapshots_exist(volume))
        note_add(balance, volume, "has snapshots. They keep the space of files that move");
    if (volume_has(volume, "features.shard"))
        note_add(balance, volume, "is sharded, so it waits while a GlusterFS client is connected");
    if (proposal->input.set_count == 1 && staying > 1)
        note_add(balance, volume,
                 "gets a second set, and can then no longer hold overlayfs upper directories");
}

/* After a restore, a clone or add-brick, the sets may be right and only lack their shares. */
static int shares_renew(struct balance *balance, const struct disk_survey *survey,
                        const struct volume *volume, const struct placement_proposal *proposal)
{
    if (shares_are_complete(volume) || proposal->input.set_count < 2)
        return 0;
    assert(proposal->plan.set_count == proposal->input.set_count);
    field_put(balance->reply, "resizes", json_true());
    note_add(balance, volume, "keeps its bricks, and only divides their space again");
    struct volume *edited = config_edit_volume(balance->change.next, volume->name);
    return edited ? proposal_apply(&balance->change, proposal, survey, edited) : -ENOMEM;
}

static int volume_queue(struct balance *balance, const struct disk_survey *survey,
                        const struct volume *volume)
{
    struct change *change = &balance->change;
    AUTO_FREE struct placement_proposal *proposal = NULL;

    int ret = proposal_make(change, survey, volume, &proposal);
    if (ret < 0 || (!proposal->plan.has_changes && plan_stage_get(volume) != PLAN_STOPPED))
        return ret ?: shares_renew(balance, survey, volume, proposal);
    ret = plan_check_idle(change, volume) ?: disks_check_known(change, survey);
    if (ret < 0)
        return ret;
    if (!is_drain(change) && account_linked(survey, volume) > 0)
        note_add(balance, volume, "has files with hard links. A balance leaves them on their sets");
    row_add(balance, volume, proposal,
            proposal_forecast(proposal, survey, volume, &balance->forecast));
    struct volume *edited = config_edit_volume(change->next, volume->name);
    return edited
               ? move_reset(change->next, edited, MOVE_NONE) ?: plan_stage_put(edited, PLAN_QUEUED)
               : -ENOMEM;
}

/* For a volume whose bricks have left the draining disks already. */
static int snapshots_queue(struct balance *balance, const struct disk_survey *survey,
                           const struct volume *volume)
{
    struct config *next = balance->change.next;
    struct move move;
    AUTO(snapshot) record = move_choose_copy(survey, volume, &move);

    if (!record)
        return 0;
    note_add(balance, volume, "has snapshots there, which move");
    struct volume *edited = config_edit_volume(next, volume->name);
    const int ret = edited ? plan_check_idle(&balance->change, volume) : -ENOMEM;
    return ret ?: plan_stage_put(edited, PLAN_QUEUED) ?: move_reset(next, edited, MOVE_NEXT);
}

/* A brick may be on a disk through a symlink or a bind mount, and no plan would move it. */
static int strays_check(struct balance *balance, const struct disk_survey *survey,
                        const struct volume *volume)
{
    bool has_any = false;

    for (const struct brick *at = volume->bricks; at < volume->bricks + volume->brick_count; at++) {
        if (survey_brick_disk(survey, at) >= 0)
            continue;
        for_each_disk(disk, survey->disks) {
            if (!disk->is_draining || !gfid_equal(&disk->node, &at->node))
                continue;
            if (at->fsid && at->fsid == survey->status[disk - survey->disks->all].fsid)
                return refuse(&balance->change,
                              "Brick %s:%s of volume %s is on %s under another path. Move it first",
                              at->host, at->path, volume->name, disk->path);
            has_any = true;
        }
    }
    if (has_any)
        note_add(balance, volume, "has bricks on that server outside the pool's disks. They stay");
    return 0;
}

static int volume_consider(struct balance *balance, const struct disk_survey *survey,
                           const struct volume *volume)
{
    struct change *change = &balance->change;
    struct placement_policy policy;
    const bool is_managed = policy_get(volume, &policy);

    if (is_managed && policy.stage >= PLAN_QUEUED)
        return refuse(change, "A plan is running. See 'gluster pool balance status'");
    const int ret = is_drain(change) ? strays_check(balance, survey, volume) : 0;
    if (ret < 0)
        return ret;
    if (is_drain(change) ? !disk_list_drains(survey->disks, volume) : !is_managed)
        return is_managed ? snapshots_queue(balance, survey, volume) : 0;
    if (!is_managed)
        return refuse(change,
                      "Volume %s has bricks there, and is not managed. Move them, or use 'gluster "
                      "pool manage %s'",
                      volume->name, volume->name);
    if (volume->status == VOLUME_STARTED || is_drain(change))
        return volume_queue(balance, survey, volume);
    note_add(balance, volume, "is left as it is, because it is not started");
    return 0;
}

static int start_prepare(struct change *change)
{
    struct balance *balance = container_of(change, struct balance, change);

    json_decref(balance->reply);
    balance->reply = reply_new();
    memset(&balance->forecast, 0, sizeof(balance->forecast));
    if (!pool_has_disks(change->next))
        return refuse(change, "The pool has no disks. Add them with 'gluster pool add-disk'");
    int ret = is_drain(change) ? drain_mark(change) : 0;
    if (ret < 0)
        return ret;
    AUTO(disk_survey)
    survey = disk_survey_take(change->glusterd, change->next, SURVEY_BRICKS, SURVEY_LIMIT_MS);
    ret = survey ? 0 : -ENOMEM;
    for (unsigned i = 0; ret == 0 && i < change->next->volume_count; i++) {
        AUTO(volume) volume = volume_ref(change->next->volumes[i]);
        ret = volume_consider(balance, survey, volume);
    }
    return ret ?: forecast_check(change, survey, &balance->forecast);
}

static int stop_prepare(struct change *change)
{
    bool has_any = false;
    int ret = 0;

    for (unsigned i = 0; ret == 0 && i < change->next->volume_count; i++) {
        AUTO(volume) volume = volume_ref(change->next->volumes[i]);
        if (plan_stage_get(volume) < PLAN_QUEUED)
            continue;
        struct volume *edited = config_edit_volume(change->next, volume->name);
        ret = edited ? plan_stop(change->next, edited) : -ENOMEM;
        has_any = true;
    }
    return has_any ? ret : refuse(change, "No plan is running");
}

json_t *pool_balance(const json_t *request, void *arg)
{
    struct balance balance = { .change = change_of(arg, request, NULL) };
    struct change *change = &balance.change;
    int ret;

    change->name = ""; /* it concerns all volumes */
    if (field_is(request, "verb", "start"))
        ret = change_run(change, start_prepare);
    else if (field_is(request, "verb", "stop"))
        ret = change_run(change, stop_prepare);
    else
        ret = change_begin(change) ?: start_prepare(change);
    json_auto_t *plans = balance.reply;
    json_t *reply = ret < 0 ? change_answer(change, ret) : TAKE(plans) ?: reply_new();
    change_fini(change);
    return reply;
}
