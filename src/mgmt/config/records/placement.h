/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the configuration stores for placement: the pool's disks, and each managed volume's policy.
 * docs/spec/mortar-placement.md has the lines. */
#pragma once

#include <string.h>

#include "mgmt/config/config.h"

#define PLACEMENT_KEY "mortar-placement"
#define NO_LABEL "-" /* in place of a zone or class */
#define POOL_GROWTH_FIX "gluster pool add-disk <NEW-DISK> && gluster pool balance"

enum {
    DISKS_MAX = 256,
    PLAN_WIDTH_MAX = 32,
    DISK_ID_SIZE = 9,
    DISK_LABEL_SIZE = 64,
    DISK_PATH_SIZE = 128,
    DISK_DIRECTORY_SIZE = DISK_PATH_SIZE + 32,
    REPAIR_AFTER_DEFAULT_S = 3600,
};

struct pool_disk {
    char id[DISK_ID_SIZE];
    gfid_t node;
    char host[MEMBER_NAME_SIZE], path[DISK_PATH_SIZE];
    char zone[DISK_LABEL_SIZE], class[DISK_LABEL_SIZE];
    bool is_draining;
};

struct disk_list {
    unsigned count;
    struct pool_disk all[];
};

#define for_each_disk(disk, list)                                                                  \
    for (struct pool_disk *disk = (list)->all; disk < (list)->all + (list)->count; disk++)

enum plan_stage {
    PLAN_NONE,
    PLAN_STOPPED, /* its sets exist, but files may be on the wrong ones */
    PLAN_QUEUED,
    PLAN_ADDED,
    PLAN_REMOVING,
    PLAN_REBALANCING,
};

struct placement_policy {
    uint64_t size;           /* 0: as much as possible */
    uint64_t repair_after_s; /* 0: never */
    char class[DISK_LABEL_SIZE];
    enum plan_stage stage;
    bool must_repair_snapshots;
};

/* The pool's records are kept among its options, but are not shown or reset with them. */
static inline bool is_placement_key(const char *key)
{
    return strncmp(key, PLACEMENT_KEY, strlen(PLACEMENT_KEY)) == 0;
}

bool pool_has_disks(const struct config *config) nowait;
/* Owned. NULL: no memory. */
struct disk_list *disk_list_load(const struct config *config) nowait;
must_check int pool_disk_put(struct config *config, const struct pool_disk *disk) nowait;
void pool_disk_drop(struct config *config, const struct pool_disk *disk) nowait;
/* To a reinstalled server, while `from` is still a member. */
must_check int pool_disks_hand_over(struct config *config, const gfid_t *from, const gfid_t *to)
    nowait;
must_check int pool_disks_drop_server(struct config *config, const gfid_t *node) nowait;
/* The parent of the bricks that Mortar creates. It is absent while the disk is not mounted. */
const char *pool_disk_directory(const struct pool_disk *disk, char text[DISK_DIRECTORY_SIZE])
    nowait;
/* For the path of a brick or a snapshot's copy in such a directory. Otherwise -ENOENT. */
int pool_mount_point_length(const char *brick) nowait;
/* NULL: none has that ID. */
const struct pool_disk *disk_list_find(const struct disk_list *disks, const char *id) nowait;
/* The index of the disk that contains the path, or -ENOENT. */
int disk_list_locate(const struct disk_list *disks, const gfid_t *node, const char *path) nowait;
unsigned disk_list_bricks(const struct disk_list *disks, unsigned disk, const struct volume *volume)
    nowait;
bool disk_list_drains(const struct disk_list *disks, const struct volume *volume) nowait;
/* The first volume with a brick there, or NULL. */
const struct volume *disk_list_user(const struct disk_list *disks, unsigned disk,
                                    const struct config *config) nowait;
bool disk_list_has_snapshots(const struct disk_list *disks, unsigned disk,
                             const struct config *config) nowait;
const char *disk_list_zone(const struct disk_list *disks, const gfid_t *node) nowait;
bool disk_list_same_zone(const struct disk_list *disks, const gfid_t *a, const gfid_t *b) nowait;
void placement_id_generate(char id[DISK_ID_SIZE]) nowait;

/* false: the volume is not managed. */
bool policy_get(const struct volume *volume, struct placement_policy *ret_policy) nowait;
bool volume_is_managed(const struct volume *volume) nowait;
/* A clone in the pool's own directories is managed like its origin, but is promised no size. */
must_check int policy_inherit(struct volume *clone, const struct volume *origin) nowait;
must_check int policy_put(struct volume *volume, const struct placement_policy *policy) nowait;
bool policy_accepts(const struct placement_policy *policy, const struct pool_disk *disk) nowait;
enum plan_stage plan_stage_get(const struct volume *volume) nowait;
/* Does nothing to a volume that is not managed. */
must_check int plan_stage_put(struct volume *volume, enum plan_stage stage) nowait;

/* Seconds for which `pool hold` still suspends repairs. */
int64_t repair_hold_get(const struct config *config) nowait;
must_check int repair_hold_put(struct config *config, int64_t seconds) nowait;
