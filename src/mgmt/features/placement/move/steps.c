/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The leader's commits for a move. */
#include <errno.h>

#include "core/log.h"
#include "fop/pause_wire.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/records/spread.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/placement/formers.h"
#include "mgmt/features/placement/messages.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/snapshots/repair/repair.h"
#include "mgmt/features/snapshots/slot.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/features/snapshots/steps.h"

enum {
    STATE_LIMIT_S = 5,
    LAST_PASS_LIMIT_S = 10, /* of a brick, whose clients wait */
    POLL_MS = 50,
    BUSY_DOUBLINGS = 6,   /* the next pause comes after a minute, and then after up to four */
    REFUSALS_MAX = 3,     /* of the last commit, for which the brick is offline */
    FULL_TARGETS_MAX = 2, /* the forecast may be wrong, rather than the disk briefly full */
};

static struct snapshot_entry *entry_find(const struct snapshot *record, const struct move *move)
{
    for_each_entry(entry, record)
        if (snapshot_is(record, SNAPSHOT_READY) && !record->repair.is_queued &&
            entry_has_copy(entry) && strcmp(entry->copy, move->from) == 0)
            return entry;
    return NULL;
}

/* Commands and repairs may have changed its disks, its source or the rest of its set. */
static bool is_wanted(const struct config *config, const struct disk_list *disks,
                      const struct volume *volume, const struct move *move)
{
    const struct pool_disk *source = disk_list_find(disks, move->source),
                           *target = disk_list_find(disks, move->target);
    AUTO(snapshot) record = snapshot_get(config, move->owner);
    const int brick = move_brick(volume, move);

    if (!source || !target || !source->is_draining)
        return false;
    if (brick < 0)
        return entry_find(record, move) && brick_at(volume, &target->node, move->home) >= 0;
    const struct spread spread = spread_of_set(disks, volume, (unsigned)brick);
    return gfid_equal(&volume->bricks[brick].node, &source->node) &&
           spread_allows(&spread, location_of_disk(disks, (unsigned)(target - disks->all)));
}

static struct move_state state_ask(struct glusterd *glusterd, const struct pool_disk *target,
                                   const struct move *move, bool closes)
{
    json_auto_t *reply = server_call(glusterd, &target->node,
                                     json_pack("{s:s, s:s, s:b}", "command", "move-state", "id",
                                               move->id, "closes", closes),
                                     env_now_ns() + STATE_LIMIT_S * NS_PER_S);
    struct move_state state;

    move_state_parse(reply, &state); /* an invalid one becomes the state's error */
    return state;
}

static bool is_sealed(const struct move_state *state, const struct move *move)
{
    return move->stage == MOVE_CLOSING && *move->outage && state->is_sealed &&
           strcmp(state->sealed_for, move->outage) == 0;
}

static json_t *clients_ask(struct glusterd *glusterd, const struct move *move, const char *verb)
{
    return move_ask_brick(glusterd, move, PAUSE_REQUEST, json_pack("{s:s}", "verb", verb));
}

void move_resume_clients(struct glusterd *glusterd, const struct volume *before)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, before->name);
    struct move move;

    if (move_get(before, &move) >= MOVE_COPYING && volume && move_stage_get(volume) != MOVE_CLOSING)
        json_decref(clients_ask(glusterd, &move, "resume"));
}

/* --- the commits ------------------------------------------------------------------------------ */

static int plan_end(struct change *change)
{
    return move_reset(change->next, change->volume, MOVE_NONE)
               ?: plan_stage_put(change->volume, PLAN_NONE);
}

int move_begin(struct change *change, const struct disk_survey *survey)
{
    AUTO_FREE struct space_forecast *forecast = calloc(1, sizeof(*forecast));
    const enum move_stage stage = move_stage_get(change->volume);
    struct move move;

    if (!forecast || move_find(change->next, &move))
        return forecast ? -EAGAIN : -ENOMEM;
    if (stage != MOVE_FAILED && moves_choose(survey, change->volume, forecast, NULL, &move))
        return move_put(change->volume, &move);
    if (stage == MOVE_NONE || disk_list_drains(survey->disks, change->volume))
        return move_reset(change->next, change->volume, MOVE_NONE) ?: 1;
    AUTO(snapshot)
    record = stage == MOVE_NEXT ? move_choose_copy(survey, change->volume, &move) : NULL;
    if (!record)
        return plan_end(change);
    return move_put(TAKE(change->volume), &move) ?: snapshot_put(change->next, record);
}

static int restart_prepare(struct change *change)
{
    return move_reset(change->next, change->volume, MOVE_NEXT);
}

/* If the new disk has failed, another one may still take it whole. */
static int fail_prepare(struct change *change)
{
    AUTO(disk_survey)
    survey = disk_survey_take(change->glusterd, change->next, SURVEY_DISKS, SURVEY_LIMIT_MS);
    struct move move;

    move_get(change->volume, &move);
    const struct pool_disk *target = survey ? disk_list_find(survey->disks, move.target) : NULL;
    const bool is_lost = target && survey->status[target - survey->disks->all].state != DISK_UP;
    return move_reset(change->next, change->volume, is_lost ? MOVE_NEXT : MOVE_FAILED);
}

/* Returns whether it has caught up, and now waits for the last pass. */
static bool receiver_hold(struct glusterd *glusterd, const struct pool_disk *target,
                          const struct move *move)
{
    const uint64_t until_ns = env_now_ns() + SHORT_PASS_S * NS_PER_S;

    for (; env_now_ns() < until_ns; env_sleep(POLL_MS * NS_PER_MS)) {
        const struct move_state state = state_ask(glusterd, target, move, true);
        if (!state.is_in_pass)
            return state.is_caught_up;
    }
    return false;
}

static int brick_close(struct change *change, const struct move *move, unsigned brick)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(change->next);
    const struct pool_disk *target = disks ? disk_list_find(disks, move->target) : NULL;
    const int ret = target ? plan_check_idle(change, change->volume) : -EAGAIN;

    if (ret != 0)
        return ret;
    if (!receiver_hold(change->glusterd, target, move))
        return -EAGAIN;
    json_auto_t *reply = clients_ask(change->glusterd, move, "pause");
    if (field_is_known(reply, "busy")) { /* the others have waited in vain */
        struct leader_wait *wait = leader_wait_for(change->glusterd, change->name);
        if (wait)
            wait->failures = MAX(wait->failures, (unsigned)BUSY_DOUBLINGS);
        return refuse(change, "Client %s does not pause for the move's last pass",
                      field_text(reply, "busy"));
    }
    if (!command_truth(reply, "paused"))
        return refuse(change, "Brick %s cannot pause its clients", move->from);
    change->volume->bricks[brick].is_out = true;
    return 0;
}

static int close_prepare(struct change *change)
{
    struct move move;

    move_get(change->volume, &move);
    const int brick = move_brick(change->volume, &move);
    const int ret = snapshots_check_none_taken(change)
                        ?: brick < 0 ? 0
                                     : brick_close(change, &move, (unsigned)brick);
    move.stage = MOVE_CLOSING;
    placement_id_generate(move.outage);
    return ret ?: move_put(change->volume, &move);
}

static int reopen_prepare(struct change *change)
{
    struct move move;

    move_get(change->volume, &move);
    const int brick = move_brick(change->volume, &move);
    if (brick >= 0)
        change->volume->bricks[brick].is_out = false;
    move.stage = MOVE_COPYING;
    move.outage[0] = '\0';
    return move_put(change->volume, &move);
}

static int brick_switch(struct volume *volume, const struct move *move,
                        const struct pool_disk *target, uint64_t fsid)
{
    const int index = move_brick(volume, move);

    assert(index >= 0);
    struct brick *brick = &volume->bricks[index];
    assert(brick->is_out);
    free(brick->host);
    free(brick->path);
    free(brick->mount_dir);
    *brick = (struct brick){ .host = strdup(target->host),
                             .path = strdup(move->to),
                             .node = target->node,
                             .id = brick->id,
                             .mount_dir = strdup(move->to + strlen(target->path)),
                             .fsid = fsid,
                             .is_decommissioned = brick->is_decommissioned };
    for (unsigned i = volume->others.count;
         i-- > 0;) { /* its stored lines describe the old place */
        const char *key = volume->others.pairs[i].key;
        if (strncmp(key, brick->id, strlen(brick->id)) == 0 && key[strlen(brick->id)] == '/')
            option_set_drop(&volume->others, key);
    }
    return brick->host && brick->path && brick->mount_dir ? 0 : -ENOMEM;
}

static int copy_switch(struct change *change, const struct move *move,
                       const struct pool_disk *target, uint64_t fsid)
{
    AUTO(snapshot) record = snapshot_get(change->next, move->owner);
    AUTO(snapshot) discards = discards_new();
    struct snapshot_entry *entry = entry_find(record, move);

    if (!entry || !discards || plan_discard(discards, entry) < 0)
        return -ENOMEM;
    entry->host = target->host;
    entry->node = target->node;
    entry->path = move->entry;
    entry->mount_dir = move->entry + strlen(target->path);
    entry->copy = move->to;
    entry->method = METHOD_FULL;
    entry->fsid = (int64_t)fsid;
    entry->is_lost = false;
    change->volume = NULL; /* the next call replaces it */
    return repair_put(change->next, record, discards);
}

static int switch_prepare(struct change *change)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(change->next);
    struct move move;

    move_get(change->volume, &move);
    if (!disks || !is_wanted(change->next, disks, change->volume, &move))
        return -EAGAIN;
    const struct pool_disk *target = disk_list_find(disks, move.target);
    const struct move_state state = state_ask(change->glusterd, target, &move, false);
    const uint64_t fsid = (uint64_t)state.fsid;
    if (!is_sealed(&state, &move))
        return -EAGAIN;
    move.stage = MOVE_NEXT;
    int ret = move_put(change->volume, &move);
    if (*move.entry)
        return ret ?: copy_switch(change, &move, target, fsid);
    ret = ret ?: brick_switch(change->volume, &move, target, fsid);
    return ret ?: former_put(change->volume, disk_list_find(disks, move.source), move.from);
}

/* --- choosing the step ------------------------------------------------------------------------ */

/* A brick of its set that should run, and does not. */
static const struct brick *absentee_find(struct glusterd *glusterd, const struct volume *volume,
                                         const struct move *move)
{
    const int brick = move_brick(volume, move), width = (int)volume_set_size(volume);
    json_auto_t *states = brick < 0 ? NULL : servers_brick_states(glusterd, volume);

    for (int i = brick - brick % width; brick >= 0 && i / width == brick / width; i++)
        if (!command_truth(json_array_get(states, (size_t)i), "online"))
            return &volume->bricks[i];
    return NULL;
}

/* They would go on without the brick. */
static bool has_glusterfs_clients(struct glusterd *glusterd, const struct move *move)
{
    json_auto_t *reply = clients_ask(glusterd, move, "check");

    if (!field_is_known(reply, "older"))
        return false;
    log_warn("placement", 0, "%s cannot move whole: %s runs GlusterFS", move->from,
             field_text(reply, "older"));
    return true;
}

static struct move_state last_pass_await(struct glusterd *glusterd, const struct pool_disk *target,
                                         const struct move *move)
{
    const uint64_t until_ns = env_now_ns() + LAST_PASS_LIMIT_S * NS_PER_S;

    for (;; env_sleep(POLL_MS * NS_PER_MS)) {
        const struct move_state state = state_ask(glusterd, target, move, false);
        if (state.is_sealed || state.has_error || env_now_ns() >= until_ns)
            return state;
    }
}

static change_fn *step_choose(struct glusterd *glusterd, const struct volume *volume,
                              const struct move *move, const struct pool_disk *target,
                              struct leader_wait *wait)
{
    const bool clients_wait = move->stage == MOVE_CLOSING && !*move->entry;
    const struct move_state state = clients_wait ? last_pass_await(glusterd, target, move)
                                                 : state_ask(glusterd, target, move, false);
    const bool is_due = env_now_ns() >= wait->retry_ns;

    if (is_sealed(&state, move) && wait->failures >= REFUSALS_MAX)
        return fail_prepare;
    if (state.is_sealed)
        return is_sealed(&state, move) ? switch_prepare : restart_prepare;
    if (state.has_failed) {
        log_warn("placement", 0, "%s cannot move to %s:%s. That server's log has the reason",
                 move->from, target->host, target->path);
        return state.is_full && wait->full_targets++ < FULL_TARGETS_MAX ? restart_prepare
                                                                        : fail_prepare;
    }
    if (clients_wait) {
        log_warn("placement", 0, "the last pass over %s has not ended: it serves again",
                 move->from);
        return reopen_prepare;
    }
    if (has_glusterfs_clients(glusterd, move))
        return fail_prepare;
    const struct brick *absentee = absentee_find(glusterd, volume, move);
    if (is_due)
        free(TAKE(wait->reason));
    if (absentee)
        leader_wait_explain(wait, "Brick %s:%s, or its glusterd, is not running", absentee->host,
                            absentee->path);
    else if (state.has_error)
        leader_wait_explain(wait, "Cannot copy %s to %s:%s: %s", move->from, target->host,
                            target->path, state.error);
    else if (state.is_outrun)
        leader_wait_explain(wait, "Brick %s changes faster than it can be copied", move->from);
    else
        return move->stage == MOVE_COPYING && is_due && state.is_caught_up ? close_prepare : NULL;
    return move->stage == MOVE_CLOSING ? reopen_prepare : NULL;
}

bool move_continue(struct glusterd *glusterd, const struct volume *volume, struct leader_wait *wait,
                   change_fn **ret_step)
{
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    struct move move;

    *ret_step = NULL;
    if (move_get(volume, &move) < MOVE_COPYING) {
        const struct volume *other = plan_stage_get(volume) == PLAN_QUEUED
                                         ? move_find(config, &move)
                                         : NULL;
        const struct volume *origin = move_origin(config, volume);
        if (!other && origin && disks && plan_stage_get(volume) == PLAN_QUEUED &&
            plan_stage_get(origin) >= PLAN_QUEUED && disk_list_drains(disks, origin))
            other = origin;
        if (other)
            leader_wait_explain(wait, "A brick or snapshot of volume %s is moving first",
                                other->name);
        return other;
    }
    if (disks)
        *ret_step = is_wanted(config, disks, volume, &move)
                        ? step_choose(glusterd, volume, &move, disk_list_find(disks, move.target),
                                      wait)
                        : restart_prepare;
    return true;
}
