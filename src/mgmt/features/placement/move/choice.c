/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which bricks and copies move whole, and where to. */
#include <errno.h>

#include "fop/space_limits.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/records/served.h"
#include "mgmt/config/records/spread.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/placement/account.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/planner.h"
#include "mgmt/features/snapshots/inventory.h"
#include "mgmt/health/redundancy.h"

static bool can_take_part(const struct disk_survey *survey, int disk)
{
    return disk >= 0 && survey->status[disk].state == DISK_UP && survey->status[disk].size;
}

static double tree_need(const struct disk_survey *survey, unsigned source, const char *path,
                        unsigned target)
{
    const struct tree_size size = account_tree(survey, source, path);

    if (!json_is_object(survey->status[source].measured)) /* so far, only its total is known */
        return (double)survey->status[source].used /
               (double)(json_object_size(survey->status[source].owners) ?: 1);
    return command_truth(survey->status[target].measured, "shares") ? size.own : size.bytes;
}

static double fill_percent(const struct disk_survey *survey, unsigned disk, double more)
{
    return 100 * ((double)survey->status[disk].used + more) / (double)survey->status[disk].size;
}

static void move_init(struct move *move, const struct disk_survey *survey, unsigned source,
                      const char *from, unsigned target, const char *to)
{
    *move = (struct move){ MOVE_COPYING,
                           .bytes = (uint64_t)account_tree(survey, source, from).bytes };
    placement_id_generate(move->id);
    strcpy(move->source, survey->disks->all[source].id);
    strcpy(move->target, survey->disks->all[target].id);
    snprintf(move->from, sizeof(move->from), "%s", from);
    snprintf(move->to, sizeof(move->to), "%s", to);
}

/* --- bricks ----------------------------------------------------------------------------------- */

struct choice {
    const struct disk_survey *survey;
    struct placement_policy policy;
    struct snapshot *snapshots;
    const struct volume *origin; /* of a clone, once it has moved */
    double gains[DISKS_MAX];
};

const struct volume *move_origin(const struct config *config, const struct volume *volume)
{
    const char *wanted = volume_parking_id(volume, NULL);
    char id[UUID_TEXT_SIZE];

    for (unsigned i = 0; wanted && i < config->volume_count; i++)
        if (config->volumes[i] != volume &&
            strcmp(gfid_format(&config->volumes[i]->id, id), wanted) == 0)
            return config->volumes[i];
    return NULL;
}

/* The set must be able to go on if the brick does not return from its last pass. */
static bool can_spare_brick(const struct volume *volume)
{
    if (volume->type == VOLUME_DISPERSE)
        return set_bricks_needed(volume) < volume->disperse;
    return volume->replica >= 3 &&
           strcasecmp(volume_option(volume, "cluster.quorum-type") ?: "auto", "auto") == 0;
}

/* With its snapshots. */
static double brick_need(const struct choice *choice, const struct brick *brick, unsigned source,
                         unsigned target)
{
    double bytes = tree_need(choice->survey, source, brick->path, target);

    if (choice->origin && disk_list_bricks(choice->survey->disks, target, choice->origin) == 0)
        bytes = MAX(bytes, account_tree(choice->survey, source, brick->path).bytes);
    for_each_snapshot(record, choice->snapshots)
        for_each_entry(entry, record)
            if (gfid_equal(&entry->node, &brick->node) && strcmp(entry->path, brick->path) == 0)
                bytes += tree_need(choice->survey, source, entry->copy, target);
    return bytes;
}

/* The disk that would be least full. One of the same server comes first if it stays below the
 * warning, because no data then crosses the network. */
static int target_choose(const struct choice *choice, const struct volume *volume, unsigned brick,
                         unsigned source)
{
    const struct disk_survey *survey = choice->survey;
    const struct spread spread = spread_of_set(survey->disks, volume, brick);
    double least = SPACE_PLAN_PERCENT;
    int best = -ENOSPC;

    for (unsigned i = 0; i < survey->disks->count; i++) {
        const struct pool_disk *disk = &survey->disks->all[i];
        if (!can_take_part(survey, (int)i) || !policy_accepts(&choice->policy, disk) ||
            !spread_allows(&spread, location_of_disk(survey->disks, i)))
            continue;
        double rank = fill_percent(survey, i,
                                   choice->gains[i] +
                                       brick_need(choice, &volume->bricks[brick], source, i));
        if (rank < SPACE_GROW_PERCENT && gfid_equal(&disk->node, &volume->bricks[brick].node))
            rank -= 100;
        if (rank < least) {
            least = rank;
            best = (int)i;
        }
    }
    return best;
}

/* Changes the brick in a scratch copy of the volume, so that the next choice sees it. */
static bool brick_assign(struct choice *choice, struct volume *volume, unsigned index,
                         unsigned source, struct move *first)
{
    const struct disk_survey *survey = choice->survey;
    struct brick *brick = &volume->bricks[index];
    const int target = target_choose(choice, volume, index, source);
    json_auto_t *name = target < 0 ? NULL
                                   : proposal_brick_name(&survey->disks->all[target], volume);
    AUTO_FREE char *path = name ? strdup(strchr(json_string_value(name), '/')) : NULL;

    if (!path || !brick->id || !can_take_part(survey, (int)source) ||
        strlen(brick->path) >= MOVE_TEXT_SIZE)
        return false;
    choice->gains[target] += brick_need(choice, brick, source, (unsigned)target);
    if (first->stage == MOVE_NONE) {
        move_init(first, survey, source, brick->path, (unsigned)target, path);
        snprintf(first->owner, sizeof(first->owner), "%s", brick->id);
    }
    free(brick->path);
    brick->path = TAKE(path);
    brick->node = survey->disks->all[target].node;
    return true;
}

static void proposal_rewrite(struct placement_proposal *proposal, const struct disk_survey *survey,
                             const struct volume *moved)
{
    const uint64_t before = proposal->plan.before;
    const unsigned width = proposal->input.width;

    for (unsigned i = 0; i < moved->brick_count; i++)
        proposal->input.sets[i / width].disks[i % width] = (uint16_t)
            survey_brick_disk(survey, &moved->bricks[i]);
    planner_keep(&proposal->input, &proposal->plan);
    proposal->plan.before = before;
    proposal->plan.has_changes = true;
}

bool moves_choose(const struct disk_survey *survey, const struct volume *volume,
                  struct space_forecast *forecast, struct placement_proposal *proposal,
                  struct move *ret_first)
{
    if (!can_spare_brick(volume) || !disk_list_drains(survey->disks, volume))
        return false;
    AUTO(snapshot) snapshots = snapshots_of(volume, SNAPSHOT_READY);
    AUTO(volume) moved = volume_copy(volume);
    struct choice choice = { .survey = survey, .snapshots = snapshots };
    if (!moved || !policy_get(volume, &choice.policy))
        return false;
    const struct volume *origin = move_origin(survey->config, volume);
    choice.origin = origin && !disk_list_drains(survey->disks, origin) ? origin : NULL;
    memcpy(choice.gains, forecast->end, sizeof(choice.gains));
    ret_first->stage = MOVE_NONE;
    for (unsigned i = 0; i < moved->brick_count; i++) {
        const int source = survey_brick_disk(survey, &moved->bricks[i]);
        if (source >= 0 && survey->disks->all[source].is_draining &&
            !brick_assign(&choice, moved, i, (unsigned)source, ret_first))
            return false;
    }
    memcpy(forecast->end, choice.gains, sizeof(choice.gains));
    if (proposal)
        proposal_rewrite(proposal, survey, moved);
    return true;
}

/* --- snapshots -------------------------------------------------------------------------------- */

static bool copy_assign(const struct disk_survey *survey, const struct inventory *inventory,
                        struct snapshot *record, size_t index, struct move *move)
{
    const struct snapshot_entry *entry = &record->entries[index];
    const struct brick *home = inventory->copies[index].home;
    const int source = disk_list_locate(survey->disks, &entry->node, entry->copy);
    const int target = home ? survey_brick_disk(survey, home) : -ENOENT;

    if (!entry_has_copy(entry) || *entry->device || entry->stage == STAGE_FILLING ||
        !can_take_part(survey, source) || !survey->disks->all[source].is_draining ||
        !json_object_get(survey->status[source].owners, entry->copy) ||
        !can_take_part(survey, target) || survey->disks->all[target].is_draining)
        return false;
    record->slots = MAX(record->slots, (int64_t)record->width) + 1;
    const struct snapshot_entry moved = inventory_entry_at_home(inventory, index, record,
                                                                (size_t)record->slots);
    if (!moved.copy || !moved.path ||
        strlen(entry->copy) + strlen(moved.copy) + strlen(moved.path) >= MOVE_TEXT_SIZE)
        return false;
    move_init(move, survey, (unsigned)source, entry->copy, (unsigned)target, moved.copy);
    snprintf(move->owner, sizeof(move->owner), "%s", record->id);
    snprintf(move->entry, sizeof(move->entry), "%s", moved.path);
    snprintf(move->home, sizeof(move->home), "%s", home->path);
    if (!snapshot_is_served(record)) { /* one pass is enough */
        move->stage = MOVE_CLOSING;
        placement_id_generate(move->outage);
    }
    return true;
}

struct snapshot *move_choose_copy(const struct disk_survey *survey, const struct volume *volume,
                                  struct move *ret_move)
{
    AUTO(snapshot)
    records = snapshots_reverse(snapshots_of(volume, SNAPSHOT_READY));

    for_each_snapshot(record, records) {
        AUTO(inventory) inventory = inventory_take(survey->config, volume, record, NULL);
        for (size_t i = 0; inventory && !record->repair.is_queued && i < record->width; i++)
            if (copy_assign(survey, inventory, record, i, ret_move))
                return snapshot_copy(record);
    }
    return NULL;
}
