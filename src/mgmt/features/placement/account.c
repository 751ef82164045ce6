/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/placement/account.h"

#include "mgmt/config/records/shares.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/records/trash.h"

/* --- whose it is ------------------------------------------------------------------------------ */

struct owners {
    const struct disk_list *disks;
    unsigned disk;
    json_t *by_path;
};

static void owner_add(const struct owners *owners, const gfid_t *node, const char *path,
                      const char *volume, const char *kind)
{
    if (gfid_equal(node, &owners->disks->all[owners->disk].node) &&
        disk_list_locate(owners->disks, node, path) == (int)owners->disk)
        field_put(owners->by_path, path, json_pack("{s:s, s:s}", "volume", volume, "kind", kind));
}

static void bricks_add(const struct owners *owners, const struct config *config, bool of_clones)
{
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        for (const struct brick *at = volume->bricks; at < volume->bricks + volume->brick_count;
             at++)
            if (volume_is_clone(volume) == of_clones)
                owner_add(owners, &at->node, at->path, volume->name, "files");
    }
}

json_t *account_owners(const struct config *config, const struct disk_list *disks, unsigned disk)
{
    AUTO(snapshot) records = snapshots_reverse(snapshots_all(config, SNAPSHOT_ANY));
    const struct owners owners = { disks, disk, json_object() };

    bricks_add(&owners, config, false);
    bricks_add(&owners, config, true);
    for_each_snapshot(record, records)
        for_each_entry(entry, record)
            for (const struct snapshot_entry *at = entry; at; at = at->former)
                owner_add(&owners, &at->node, at->copy, record->volume, "snapshots");
    return owners.by_path;
}

/* --- how much it is --------------------------------------------------------------------------- */

static json_t *trees_of(const struct disk_survey *survey, unsigned disk)
{
    return json_object_get(survey->status[disk].measured, "trees");
}

struct tree_size account_tree(const struct disk_survey *survey, unsigned disk, const char *path)
{
    const json_t *tree = json_object_get(trees_of(survey, disk), path);

    return (struct tree_size){ (double)field_number(tree, "bytes"),
                               (double)field_number(tree, "unshared"),
                               (double)field_number(tree, "linked"),
                               (double)field_number(tree, "own") };
}

/* What is not measured yet may all be this volume's. */
static struct tree_size brick_size(const struct disk_survey *survey, const struct volume *volume,
                                   unsigned brick, unsigned disk)
{
    const struct disk_status *status = &survey->status[disk];
    struct tree_size size = account_tree(survey, disk, volume->bricks[brick].path);
    const double unknown = MAX((double)status->used -
                                   (double)field_number(status->measured, "used"),
                               0.0) /
                           disk_list_bricks(survey->disks, disk, volume);

    size.bytes += unknown;
    size.unshared += unknown;
    size.own += unknown;
    return size;
}

/* The trash is taken to be spread like the volume. */
static double brick_trash(const struct disk_survey *survey, const struct volume *volume,
                          unsigned brick)
{
    const double bytes = (double)survey_trash_bytes(survey, volume);
    const unsigned width = volume_set_size(volume);
    const int disk = survey_brick_disk(survey, &volume->bricks[brick]);
    double weights = 0;

    if (bytes == 0 || disk < 0 || !brick_holds_data(volume, brick) ||
        survey_brick_condition(survey, volume, brick) == CONDITION_FILLING)
        return 0;
    for (unsigned i = 0; i < volume->brick_count; i += width)
        weights += (double)survey_brick_weight(survey, volume, i);
    const double part = (double)survey_brick_weight(survey, volume, brick - brick % width) /
                        weights;
    return MIN(bytes * part / (volume->disperse - volume->redundancy ?: 1),
               brick_size(survey, volume, brick, (unsigned)disk).own);
}

/* Snapshots may hold its blocks. */
static double expiring_trash(const struct disk_survey *survey, const struct volume *volume,
                             unsigned brick)
{
    const double bytes = brick_trash(survey, volume, brick);

    return bytes > 0 && !trash_snapshot_time(volume) ? bytes : 0;
}

struct tree_size account_set(const struct disk_survey *survey, const struct volume *volume,
                             unsigned brick)
{
    const unsigned width = volume_set_size(volume), first = brick - brick % width;
    struct tree_size least = { .bytes = -1 };

    for (unsigned i = first; i < first + width - volume->arbiter; i++) {
        const int disk = survey_brick_disk(survey, &volume->bricks[i]);
        const enum brick_condition condition = survey_brick_condition(survey, volume, i);
        if (disk < 0 || survey->status[disk].state != DISK_UP || condition == CONDITION_DEAD ||
            condition == CONDITION_FILLING)
            continue;
        struct tree_size size = brick_size(survey, volume, i, (unsigned)disk);
        size.bytes = MAX(size.bytes - expiring_trash(survey, volume, i), 0.0);
        const double unshared = least.bytes < 0 ? size.unshared
                                                : MIN(least.unshared, size.unshared);
        if (least.bytes < 0 || size.bytes < least.bytes)
            least = size;
        least.unshared = unshared;
    }
    return least;
}

long long account_linked(const struct disk_survey *survey, const struct volume *volume)
{
    double bytes = 0;

    for (unsigned i = 0; i < volume->brick_count; i += volume_set_size(volume))
        bytes += account_set(survey, volume, i).linked;
    return (long long)bytes * (volume->disperse - volume->redundancy ?: 1);
}

void account_deduct_trash(struct disk_survey *survey)
{
    for (unsigned i = 0; i < survey->config->volume_count; i++) {
        const struct volume *volume = survey->config->volumes[i];
        for (unsigned j = 0; j < volume->brick_count; j++) {
            const uint64_t bytes = (uint64_t)expiring_trash(survey, volume, j);
            if (bytes == 0)
                continue;
            uint64_t *kept = &survey->status[survey_brick_disk(survey, &volume->bricks[j])].kept;
            *kept -= MIN(*kept, bytes);
        }
    }
}

/* --- the report ------------------------------------------------------------------------------- */

static void trash_separate(const struct disk_survey *survey, unsigned disk, json_t *row)
{
    const struct volume *volume = config_volume(survey->config, field_text(row, "volume"));
    long long bytes = 0;

    for (unsigned i = 0; volume && i < volume->brick_count; i++)
        if (survey_brick_disk(survey, &volume->bricks[i]) == (int)disk)
            bytes += (long long)brick_trash(survey, volume, i);
    account_move_to_trash(row, bytes);
}

json_t *account_report(const struct disk_survey *survey, unsigned disk)
{
    json_t *space = account_divide(trees_of(survey, disk), survey->status[disk].owners,
                                   (long long)survey->status[disk].used);

    for_each_in(row, space, "volumes")
        trash_separate(survey, disk, row);
    return space;
}
