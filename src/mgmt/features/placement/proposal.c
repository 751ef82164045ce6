/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/placement/proposal.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/space_limits.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/records/spread.h"
#include "mgmt/features/placement/account.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/planner.h"
#include "mgmt/volume/lifecycle/brick_list.h"
#include "rpc/human.h"

enum {
    EMPTY_BRICK_BYTES = 2 << 20 /* what its first start writes, with a margin */
};

/* --- the planner's input ---------------------------------------------------------------------- */

static void disks_describe(const struct disk_survey *survey, const struct placement_policy *policy,
                           struct plan_input *input)
{
    const struct disk_list *disks = survey->disks;

    input->disk_count = disks->count;
    for (unsigned i = 0; i < disks->count; i++) {
        struct plan_disk *disk = &input->disks[i];
        disk->bytes = survey->status[i].size;
        disk->is_usable = survey->status[i].state == DISK_UP &&
                          policy_accepts(policy, &disks->all[i]);
        while (!disk_list_same_zone(disks, &disks->all[i].node, &disks->all[disk->zone].node))
            disk->zone++;
    }
}

/* Volumes with a size are not promised the same space twice. */
static void promises_subtract(const struct disk_survey *survey, const struct volume *other,
                              struct plan_input *input)
{
    struct placement_policy policy;

    if (!policy_get(other, &policy) || !policy.size)
        return;
    for (unsigned i = 0; i < other->brick_count; i++) {
        const int disk = survey_brick_disk(survey, &other->bricks[i]);
        const struct set_share share = share_get(other, i);
        if (disk >= 0 && brick_holds_data(other, i) && !share.is_leaving)
            input->disks[disk].bytes -= MIN(input->disks[disk].bytes, share.bytes);
    }
}

int disks_check_known(struct change *change, const struct disk_survey *survey)
{
    for_each_disk(disk, survey->disks)
        if (!disk->is_draining && survey->status[disk - survey->disks->all].state == DISK_UNKNOWN)
            return refuse(change,
                          "Disk %s:%s does not respond. If it is lost, use 'gluster pool "
                          "remove-disk' once its bricks are repaired",
                          disk->host, disk->path);
    return 0;
}

int refuse_brick_off_disks(struct change *change, const struct volume *volume,
                           const struct brick *brick)
{
    return refuse(change,
                  "Brick %s:%s of volume %s is not on a disk of the pool. Add its file system with "
                  "'gluster pool add-disk'",
                  brick->host, brick->path, volume->name);
}

static int sets_describe(struct change *change, const struct disk_survey *survey,
                         const struct volume *volume, struct plan_input *input)
{
    input->set_count = volume->brick_count / input->width;
    if (input->set_count > PLAN_PRESENT_MAX || input->width > PLAN_WIDTH_MAX)
        return refuse(change, "Volume %s has more than %d sets, or more than %d bricks in each",
                      volume->name, PLAN_PRESENT_MAX, PLAN_WIDTH_MAX);
    for (unsigned i = 0; i < input->set_count * input->width; i++) {
        struct plan_set *set = &input->sets[i / input->width];
        const int disk = survey_brick_disk(survey, &volume->bricks[i]);
        if (disk < 0)
            return refuse_brick_off_disks(change, volume, &volume->bricks[i]);
        if (survey->status[disk].state != DISK_UP)
            return refuse(change,
                          "Disk %s:%s of volume %s is not available. Bring it back, or %suse "
                          "'gluster pool repair'",
                          survey->disks->all[disk].host, survey->disks->all[disk].path,
                          volume->name,
                          volume->status == VOLUME_STARTED ? ""
                                                           : "start the volume with force and ");
        set->disks[i % input->width] = (uint16_t)disk;
        if (brick_holds_data(volume, i))
            set->share = MIN(set->share ?: UINT64_MAX, survey_brick_weight(survey, volume, i));
    }
    return 0;
}

int proposal_make(struct change *change, const struct disk_survey *survey,
                  const struct volume *volume, struct placement_proposal **ret_proposal)
{
    AUTO_FREE struct placement_proposal *proposal = calloc(1, sizeof(*proposal));
    struct placement_policy policy;

    if (!proposal)
        return -ENOMEM;
    if (!policy_get(volume, &policy))
        return refuse(change, "Volume %s is not managed", volume->name);
    struct plan_input *input = &proposal->input;
    proposal->fragments = volume->disperse - volume->redundancy ?: 1;
    input->width = volume_set_size(volume);
    input->arbiters = volume->arbiter;
    input->zone_max = spread_empty(volume->redundancy).zone_max;
    input->wanted = policy.size / proposal->fragments;
    disks_describe(survey, &policy, input);
    for (unsigned i = 0; policy.size && i < survey->config->volume_count; i++)
        if (strcmp(survey->config->volumes[i]->name, volume->name) != 0)
            promises_subtract(survey, survey->config->volumes[i], input);
    const int ret = sets_describe(change, survey, volume, input)
                        ?: planner_run(input, &proposal->plan);
    const bool has_class = strcmp(policy.class, NO_LABEL) != 0;
    if (ret == -EDOM)
        return refuse(change,
                      "Volume %s needs %s%s%s, with at most %u on a server or in a zone. See "
                      "'gluster pool disks'",
                      volume->name, human_count(input->width, "disk", "disks").text,
                      has_class ? " of class " : "", has_class ? policy.class : "",
                      input->zone_max);
    if (ret == -ENOSPC)
        return refuse(change, "The disks have space for only %s of volume %s",
                      human_bytes(proposal->plan.after * proposal->fragments).text, volume->name);
    if (ret == 0)
        *ret_proposal = TAKE(proposal);
    return ret;
}

/* --- space ------------------------------------------------------------------------------------ */

uint64_t sets_forecast(const struct placement_proposal *proposal, const struct disk_survey *survey,
                       const struct volume *volume, struct space_forecast *forecast)
{
    const struct plan_input *input = &proposal->input;
    const struct placement_plan *plan = &proposal->plan;
    const bool is_pinned = snapshots_exist(volume); /* a file that moves frees nothing */
    double held[PLAN_SETS_MAX] = { 0 }, unshared[PLAN_SETS_MAX] = { 0 };
    double total = 0, evicted = 0, moved = 0;

    for (unsigned i = 0; i < input->set_count; i++) {
        const struct tree_size size = account_set(survey, volume, i * input->width);
        held[i] = MAX(size.bytes - (plan->sets[i].share ? size.linked : 0), 0.0);
        unshared[i] = is_pinned ? 0 : MIN(size.unshared, held[i]);
        total += held[i];
        evicted += plan->sets[i].share ? 0 : held[i];
    }
    for (unsigned i = 0; i < plan->set_count; i++) {
        const struct plan_set *set = &plan->sets[i];
        const double part = (double)set->share / (double)plan->after;
        const double freed = unshared[i] + (held[i] - unshared[i]) * part;
        for (unsigned row = 0; i >= input->set_count && row < input->width; row++)
            forecast->new_bricks[set->disks[row]]++;
        moved += MAX(held[i] - total * part, 0.0);
        for (unsigned row = 0; row < input->width - input->arbiters; row++) {
            forecast->halfway[set->disks[row]] += set->share ? evicted * part : -freed;
            forecast->end[set->disks[row]] += total * part - freed;
        }
    }
    return (uint64_t)moved * proposal->fragments;
}

uint64_t proposal_forecast(struct placement_proposal *proposal, const struct disk_survey *survey,
                           const struct volume *volume, struct space_forecast *forecast)
{
    struct move first;
    double moved = 0;

    for (unsigned i = 0; i < survey->disks->count; i++)
        moved -= forecast->end[i];
    proposal->moves_bricks = moves_choose(survey, volume, forecast, proposal, &first);
    for (unsigned i = 0; i < survey->disks->count; i++)
        moved += forecast->end[i];
    return proposal->moves_bricks ? (uint64_t)MAX(moved, 0.0)
                                  : sets_forecast(proposal, survey, volume, forecast);
}

int forecast_check(struct change *change, const struct disk_survey *survey,
                   const struct space_forecast *forecast)
{
    for (unsigned i = 0; i < survey->disks->count; i++) {
        const struct disk_status *status = &survey->status[i];
        const double gain = MAX(forecast->halfway[i], forecast->end[i]);
        const double peak = (double)status->kept + gain;
        /* A set whose bricks cannot start would make every directory fail. */
        if (forecast->new_bricks[i] &&
            status->used + (uint64_t)forecast->new_bricks[i] * EMPTY_BRICK_BYTES >
                status->size / 100 * SPACE_NEW_BRICK_PERCENT)
            return refuse(change,
                          "Disk %s:%s would run out of space: it is too full to start a new brick. "
                          "Delete some files or snapshots, or drain it onto a larger disk",
                          survey->disks->all[i].host, survey->disks->all[i].path);
        if (gain >= 1 && peak > (double)status->size * SPACE_PLAN_PERCENT / 100)
            return refuse(change,
                          "Disk %s:%s would run out of space: it would hold about %s of %s, and "
                          "the limit is %d%%. Files that share blocks with snapshots or copies need"
                          " their full size once they move. Add a disk, or delete files or "
                          "snapshots",
                          survey->disks->all[i].host, survey->disks->all[i].path,
                          human_bytes((long long)peak).text, human_bytes(status->size).text,
                          SPACE_PLAN_PERCENT);
    }
    return 0;
}

/* --- bricks ----------------------------------------------------------------------------------- */

json_t *proposal_brick_name(const struct pool_disk *disk, const struct volume *volume)
{
    char directory[DISK_DIRECTORY_SIZE], id[DISK_ID_SIZE];

    placement_id_generate(id);
    return json_sprintf("%s:%s/%.32s-%s", disk->host, pool_disk_directory(disk, directory),
                        volume->name, id);
}

int proposal_apply(struct change *change, const struct placement_proposal *proposal,
                   const struct disk_survey *survey, struct volume *volume)
{
    const struct plan_input *input = &proposal->input;
    int ret = 0;

    assert(volume->brick_count == input->set_count * input->width);
    shares_clear(volume);
    for (unsigned i = 0; ret == 0 && i < proposal->plan.set_count; i++) {
        const struct plan_set *set = &proposal->plan.sets[i];
        for (unsigned j = 0; ret == 0 && i >= input->set_count && j < input->width; j++) {
            json_auto_t *name = proposal_brick_name(&survey->disks->all[set->disks[j]], volume);
            ret = name ? brick_list_append(change, volume, json_string_value(name)) : -ENOMEM;
        }
        /* A set that leaves needs its weight again if the plan is stopped. */
        const struct set_share share = { set->share ?: input->sets[i].share, !set->share };
        ret = ret ?: share_put(volume, i * input->width, share);
    }
    return ret;
}
