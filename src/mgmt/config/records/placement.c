/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/placement.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env.h"
#include "mgmt/config/records/snapshot.h"

#define DISK_KEY PLACEMENT_KEY "-disk-"
#define HOLD_KEY PLACEMENT_KEY "-hold"

enum {
    KEY_SIZE = 64,
    LINE_SIZE = 640
};

/* --- disks ------------------------------------------------------------------------------------ */

static bool disk_parse(const struct option_pair *line, struct pool_disk *disk)
{
    char node[UUID_TEXT_SIZE], draining[2];

    if (sscanf(line->key, DISK_KEY "%8[0-9a-f]", disk->id) != 1 ||
        sscanf(line->value, "%36s %1[01] %63s %63s %255s %127[^\n]", node, draining, disk->zone,
               disk->class, disk->host, disk->path) != 6)
        return false;
    disk->is_draining = draining[0] == '1';
    return disk->path[0] == '/' && gfid_parse(node, &disk->node) == 0;
}

/* Follows `pool rename`, and skips the servers of a pool that this one has left. */
static bool disk_load(const struct config *config, unsigned line, struct pool_disk *disk)
{
    if (!disk_parse(&config->options.pairs[line], disk))
        return false;
    const struct member *member = members_find(&config->members, &disk->node);
    if (member && member->name_count && members_find_name(&config->members, disk->host) != member)
        snprintf(disk->host, sizeof(disk->host), "%s", member->names[0]);
    return member || gfid_equal(&disk->node, &config->node);
}

bool pool_has_disks(const struct config *config)
{
    struct pool_disk disk;

    for (unsigned i = 0; i < config->options.count; i++)
        if (disk_load(config, i, &disk))
            return true;
    return false;
}

struct disk_list *disk_list_load(const struct config *config)
{
    const unsigned most = MIN(config->options.count, (unsigned)DISKS_MAX);
    struct disk_list *disks = calloc(1, sizeof(*disks) + most * sizeof(disks->all[0]));

    for (unsigned i = 0; disks && i < config->options.count && disks->count < most; i++)
        if (disk_load(config, i, &disks->all[disks->count]))
            disks->count++;
    return disks;
}

static const char *disk_key(const struct pool_disk *disk, char key[KEY_SIZE])
{
    snprintf(key, KEY_SIZE, DISK_KEY "%s", disk->id);
    return key;
}

int pool_disk_put(struct config *config, const struct pool_disk *disk)
{
    char key[KEY_SIZE], line[LINE_SIZE], node[UUID_TEXT_SIZE];

    snprintf(line, sizeof(line), "%s %d %s %s %s %s", gfid_format(&disk->node, node),
             disk->is_draining, disk->zone, disk->class, disk->host, disk->path);
    return option_set_put(&config->options, disk_key(disk, key), line);
}

void pool_disk_drop(struct config *config, const struct pool_disk *disk)
{
    char key[KEY_SIZE];

    option_set_drop(&config->options, disk_key(disk, key));
}

int pool_disks_drop_server(struct config *config, const gfid_t *node)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(config);

    if (!disks)
        return -ENOMEM;
    for_each_disk(disk, disks)
        if (gfid_equal(&disk->node, node))
            pool_disk_drop(config, disk);
    return 0;
}

int pool_disks_hand_over(struct config *config, const gfid_t *from, const gfid_t *to)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    int ret = 0;

    if (!disks)
        return -ENOMEM;
    for_each_disk(disk, disks) {
        if (gfid_equal(&disk->node, from))
            disk->node = *to;
        ret = ret ?: pool_disk_put(config, disk);
    }
    return ret;
}

const char *pool_disk_directory(const struct pool_disk *disk, char text[DISK_DIRECTORY_SIZE])
{
    snprintf(text, DISK_DIRECTORY_SIZE, "%s/mortar-%s", disk->path, disk->id);
    return text;
}

int pool_mount_point_length(const char *brick)
{
    const int length = (int)snapshot_store_offset(brick) - (int)strlen("/mortar-") -
                       (DISK_ID_SIZE - 1);
    char id[DISK_ID_SIZE] = "";

    return length > 0 && sscanf(brick + length, "/mortar-%8[0-9a-f]", id) == 1 &&
                   strlen(id) == DISK_ID_SIZE - 1
               ? length
               : -ENOENT;
}

const struct pool_disk *disk_list_find(const struct disk_list *disks, const char *id)
{
    for (unsigned i = 0; i < disks->count; i++)
        if (strcmp(disks->all[i].id, id) == 0)
            return &disks->all[i];
    return NULL;
}

int disk_list_locate(const struct disk_list *disks, const gfid_t *node, const char *path)
{
    size_t longest = 0;
    int found = -ENOENT;

    for (unsigned i = 0; i < disks->count; i++) {
        const size_t length = strlen(disks->all[i].path);
        if (length > longest && gfid_equal(&disks->all[i].node, node) &&
            strncmp(path, disks->all[i].path, length) == 0 &&
            (path[length] == '/' || !path[length])) {
            longest = length;
            found = (int)i;
        }
    }
    return found;
}

unsigned disk_list_bricks(const struct disk_list *disks, unsigned disk, const struct volume *volume)
{
    unsigned count = 0;

    for (const struct brick *at = volume->bricks; at < volume->bricks + volume->brick_count; at++)
        count += gfid_equal(&at->node, &disks->all[disk].node) &&
                 disk_list_locate(disks, &at->node, at->path) == (int)disk;
    return count;
}

bool disk_list_drains(const struct disk_list *disks, const struct volume *volume)
{
    for (unsigned i = 0; i < disks->count; i++)
        if (disks->all[i].is_draining && disk_list_bricks(disks, i, volume) > 0)
            return true;
    return false;
}

const struct volume *disk_list_user(const struct disk_list *disks, unsigned disk,
                                    const struct config *config)
{
    for (unsigned i = 0; i < config->volume_count; i++)
        if (disk_list_bricks(disks, disk, config->volumes[i]) > 0)
            return config->volumes[i];
    return NULL;
}

bool disk_list_has_snapshots(const struct disk_list *disks, unsigned disk,
                             const struct config *config)
{
    AUTO(snapshot) records = snapshots_all(config, SNAPSHOT_READY);

    for_each_snapshot(record, records)
        for_each_entry(entry, record)
            if (entry_has_copy(entry) && !entry->is_lost &&
                disk_list_locate(disks, &entry->node, entry->path) == (int)disk)
                return true;
    return false;
}

const char *disk_list_zone(const struct disk_list *disks, const gfid_t *node)
{
    for (unsigned i = 0; i < disks->count; i++)
        if (gfid_equal(&disks->all[i].node, node))
            return disks->all[i].zone;
    return NO_LABEL;
}

bool disk_list_same_zone(const struct disk_list *disks, const gfid_t *a, const gfid_t *b)
{
    const char *zone = disk_list_zone(disks, a);

    return gfid_equal(a, b) ||
           (strcmp(zone, NO_LABEL) != 0 && strcasecmp(zone, disk_list_zone(disks, b)) == 0);
}

void placement_id_generate(char id[DISK_ID_SIZE])
{
    uint32_t number;

    env_random(&number, sizeof(number));
    snprintf(id, DISK_ID_SIZE, "%08" PRIx32, number);
}

/* --- volumes ---------------------------------------------------------------------------------- */

bool policy_get(const struct volume *volume, struct placement_policy *ret_policy)
{
    const char *line = option_set_get(&volume->others, PLACEMENT_KEY);
    char size[20], after[10], stage[2], snapshots[2];
    struct placement_policy policy = { 0 };

    if (!line || sscanf(line, "%19[0-9] %9[0-9] %63s %1[0-5] %1[01]", size, after, policy.class,
                        stage, snapshots) != 5)
        return false;
    policy.size = strtoull(size, NULL, 10);
    policy.repair_after_s = strtoull(after, NULL, 10);
    policy.stage = (enum plan_stage)(stage[0] - '0');
    policy.must_repair_snapshots = snapshots[0] == '1';
    *ret_policy = policy;
    return true;
}

bool volume_is_managed(const struct volume *volume)
{
    struct placement_policy policy;

    return policy_get(volume, &policy);
}

int policy_inherit(struct volume *clone, const struct volume *origin)
{
    struct placement_policy policy;

    if (!policy_get(origin, &policy))
        return 0;
    for (struct brick *at = clone->bricks; at < clone->bricks + clone->brick_count; at++) {
        const int length = pool_mount_point_length(at->path);
        if (length < 0)
            return 0;
        if (!at->mount_dir && !(at->mount_dir = strdup(at->path + length)))
            return -ENOMEM;
    }
    policy.size = 0;
    policy.stage = PLAN_NONE;
    policy.must_repair_snapshots = false;
    return policy_put(clone, &policy);
}

int policy_put(struct volume *volume, const struct placement_policy *policy)
{
    char line[LINE_SIZE];

    snprintf(line, sizeof(line), "%" PRIu64 " %" PRIu64 " %s %d %d", policy->size,
             policy->repair_after_s, policy->class, policy->stage, policy->must_repair_snapshots);
    return option_set_put(&volume->others, PLACEMENT_KEY, line);
}

bool policy_accepts(const struct placement_policy *policy, const struct pool_disk *disk)
{
    return !disk->is_draining &&
           (strcmp(policy->class, NO_LABEL) == 0 || strcasecmp(policy->class, disk->class) == 0);
}

enum plan_stage plan_stage_get(const struct volume *volume)
{
    struct placement_policy policy;

    return policy_get(volume, &policy) ? policy.stage : PLAN_NONE;
}

int plan_stage_put(struct volume *volume, enum plan_stage stage)
{
    struct placement_policy policy;

    if (!policy_get(volume, &policy))
        return 0;
    policy.stage = stage;
    return policy_put(volume, &policy);
}

/* --- the hold --------------------------------------------------------------------------------- */

int64_t repair_hold_get(const struct config *config)
{
    const char *line = option_set_get(&config->options, HOLD_KEY);
    const int64_t now_s = env_wallclock().tv_sec;
    int64_t until_s;

    return line && option_parse_int(line, &until_s) == 0 && until_s > now_s ? until_s - now_s : 0;
}

int repair_hold_put(struct config *config, int64_t seconds)
{
    char line[KEY_SIZE];

    option_set_drop(&config->options, HOLD_KEY);
    snprintf(line, sizeof(line), "%" PRId64, env_wallclock().tv_sec + seconds);
    return seconds ? option_set_put(&config->options, HOLD_KEY, line) : 0;
}
