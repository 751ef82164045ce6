/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of disks, plans and repairs, for `pool disks` and the health report. */
#include <stdlib.h>

#include "mgmt/config/records/move.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/features/placement/account.h"
#include "mgmt/features/placement/formers.h"
#include "mgmt/features/placement/leader.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/placement/proposal.h"
#include "mgmt/volume/view.h"
#include "rpc/json_fields.h"

static const char *label_or_null(const char *label)
{
    return strcmp(label, NO_LABEL) == 0 ? NULL : label;
}

static json_t *number_if(bool is_known, uint64_t number)
{
    return is_known ? json_integer((json_int_t)number) : json_null();
}

/* By the names below the mount point, so that a brick that is known by another path counts. */
static bool path_is_used(const struct config *config, const char *path)
{
    const int length = pool_mount_point_length(path);

    for (unsigned i = 0; length > 0 && i < config->volume_count; i++)
        for (unsigned j = 0; j < config->volumes[i]->brick_count; j++)
            if (strstr(config->volumes[i]->bricks[j].path, path + length))
                return true;
    return false;
}

/* A server that is behind or ahead of this one may be wrong about them. */
static void formers_add(const struct disk_survey *survey, unsigned index, json_t *row)
{
    const struct disk_status *status = &survey->status[index];
    json_auto_t *formers = json_pack("{s:o}", "all",
                                     formers_list(survey->config, &survey->disks->all[index]));

    for (size_t i = 0; status->index == survey->config->index && i < json_array_size(status->found);
         i++) {
        const char *path = json_string_value(json_array_get(status->found, i));
        if (!path || path[0] != '/' || path_is_used(survey->config, path))
            continue;
        field_append(row, "unused", json_string(path));
        for_each_in(former, formers, "all")
            if (field_is(former, "path", path))
                field_append(row, "unneeded", json_incref(former));
    }
}

static const char *state_name(const struct disk_survey *survey, unsigned index, unsigned bricks)
{
    static const char *const names[] = { "unknown", "up", "missing", "failed" };

    if (survey->status[index].state != DISK_UP || !survey->disks->all[index].is_draining)
        return names[survey->status[index].state];
    if (bricks > 0)
        return "draining";
    return disk_list_has_snapshots(survey->disks, index, survey->config) ? "pinned" : "drained";
}

static json_t *disk_row(const struct disk_survey *survey, unsigned index)
{
    const struct pool_disk *disk = &survey->disks->all[index];
    const struct disk_status *status = &survey->status[index];
    unsigned bricks = 0;

    for (unsigned i = 0; i < survey->config->volume_count; i++)
        bricks += disk_list_bricks(survey->disks, index, survey->config->volumes[i]);
    json_t *row = json_pack("{s:s++, s:s, s:s?, s:s?, s:s, s:o, s:o, s:i, s:[], s:[], s:o, s:o?}",
                            "name", disk->host, ":", disk->path, "server", disk->host, "zone",
                            label_or_null(disk->zone), "class", label_or_null(disk->class), "state",
                            state_name(survey, index, bricks), "size",
                            number_if(status->state == DISK_UP, status->size), "used",
                            number_if(status->state == DISK_UP, status->used), "bricks", bricks,
                            "unused", "unneeded", "kept",
                            number_if(status->state == DISK_UP, status->kept), "space",
                            account_report(survey, index));
    formers_add(survey, index, row);
    return row;
}

/* null: `pool balance` would change nothing, or cannot plan now. */
static json_t *size_after_balance(const struct disk_survey *survey, const struct volume *volume,
                                  struct space_forecast *forecast)
{
    AUTO_FREE struct placement_proposal *proposal = NULL;
    CHANGE refusal = change_of(NULL, NULL, NULL);

    if (volume->status != VOLUME_STARTED || plan_stage_get(volume) >= PLAN_QUEUED ||
        proposal_make(&refusal, survey, volume, &proposal) < 0)
        return json_null();
    if (proposal->plan.has_changes)
        proposal_forecast(proposal, survey, volume, forecast);
    return number_if(proposal->plan.has_changes, proposal->plan.after * proposal->fragments);
}

/* Whether its stopped plan may have left files on the wrong sets. */
static bool may_have_strays(const struct volume *volume)
{
    return volume->brick_count > volume_set_size(volume) && !move_was_stopped(volume);
}

static void volume_add(json_t *report, const struct disk_survey *survey,
                       const struct volume *volume, struct space_forecast *forecast)
{
    static const char *const stages[] = { NULL,       "stopped",  "queued",
                                          "starting", "emptying", "rebalancing" };
    struct placement_policy policy;

    if (!policy_get(volume, &policy))
        return;
    const int percent = survey_task_percent(survey, volume);
    bool has_percent = policy.stage > PLAN_ADDED;
    if (move_stage_get(volume) >= MOVE_COPYING) {
        policy.stage = PLAN_REMOVING;
        has_percent = percent < 100; /* otherwise its receiver has not replied */
    }
    json_t *size_after = size_after_balance(survey, volume, forecast);
    if (policy.stage == PLAN_STOPPED && json_is_null(size_after) && !may_have_strays(volume) &&
        !disk_list_drains(survey->disks, volume))
        policy.stage = PLAN_NONE; /* a repair has done the rest */
    const json_t *notes = policy.stage >= PLAN_QUEUED ? survey->notes : NULL;
    field_append(report, "managed",
                 json_pack("{s:s, s:o, s:s?, s:o, s:s?, s:o, s:s?, s:o, s:I}", "volume",
                           volume->name, "size", number_if(policy.size, policy.size), "class",
                           label_or_null(policy.class), "repair-after",
                           number_if(policy.repair_after_s, policy.repair_after_s), "plan",
                           stages[policy.stage], "percent", number_if(has_percent, percent),
                           "waiting", command_text(notes, volume->name, NULL), "size-after-balance",
                           size_after, "hard-linked", account_linked(survey, volume)));
    for (unsigned i = 0; survey->notes && i < volume->brick_count; i++) {
        json_auto_t *name = brick_name_view(&volume->bricks[i]);
        json_auto_t *slow = json_sprintf("%s" SLOW_DISK_SUBJECT, json_string_value(name) ?: "");
        const char *subject = json_string_value(name) ?: "";
        if (!field_is_known(survey->notes, subject))
            subject = json_string_value(slow) ?: "";
        const char *reason = command_text(survey->notes, subject, NULL);
        if (reason)
            field_append(report, "repairs",
                         json_pack("{s:s, s:O, s:s, s:s*}", "volume", volume->name, "brick", name,
                                   "waiting", reason, "cause",
                                   command_text(survey->causes, subject, NULL)));
    }
}

static json_t *report_make(struct glusterd *glusterd, const struct config *config,
                           unsigned limit_ms)
{
    AUTO(disk_survey) survey = disk_survey_take(glusterd, config, SURVEY_DISKS, limit_ms);

    if (!survey)
        return NULL;
    json_t *report = json_pack("{s:[], s:[], s:[], s:I}", "disks", "managed", "repairs",
                               "hold-seconds", (json_int_t)repair_hold_get(config));
    for (unsigned i = 0; i < survey->disks->count; i++)
        field_append(report, "disks", disk_row(survey, i));
    AUTO_FREE struct space_forecast *forecast = calloc(1, sizeof(*forecast));
    CHANGE refusal = change_of(NULL, NULL, NULL);
    for (unsigned i = 0; forecast && i < config->volume_count; i++) {
        volume_add(report, survey, config->volumes[i], forecast);
        fiber_yield();
    }
    if (forecast && forecast_check(&refusal, survey, forecast) < 0)
        field_put(report, "balance-obstacle", json_string(refusal.message));
    return report;
}

json_t *pool_disks(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    json_t *report = report_make(glusterd, config, SURVEY_LIMIT_MS);

    (void)request;
    field_put(report, "ret", json_integer(0));
    return report;
}

json_t *placement_health_ask(const struct inquiry *inquiry)
{
    if (!pool_has_disks(inquiry->config))
        return NULL;
    return json_pack("{s:o*}", "placement",
                     report_make(inquiry->glusterd, inquiry->config, inquiry->limit_ms));
}
