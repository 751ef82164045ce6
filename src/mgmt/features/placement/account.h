/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The one account of space: what volumes, their snapshots, their trash and former bricks take of
 * each disk. Plans, repairs and health read it. fop/space_limits.h has the thresholds. */
#pragma once

#include "mgmt/features/placement/survey.h"
#include "mgmt/features/space/parts.h"

/* Of a brick, or of a snapshot's copy. */
struct tree_size {
    double bytes;    /* if no block were shared, as self-heal and rebalance write them */
    double unshared; /* those that deleting the files would free */
    double linked;   /* those in files with hard links */
    double own;      /* its part of the disk's use */
};

/* {PATH: {volume, kind}} for what the configuration has on that disk; owned. The kinds are "files"
 * and then "snapshots". */
json_t *account_owners(const struct config *config, const struct disk_list *disks, unsigned disk)
    nowait;
/* Zeros if it is not measured yet. */
struct tree_size account_tree(const struct disk_survey *survey, unsigned disk, const char *path)
    nowait;
/* Each data brick of that brick's set, without trash that would expire. Negative bytes: no complete
 * brick is available. */
struct tree_size account_set(const struct disk_survey *survey, const struct volume *volume,
                             unsigned brick) nowait;
/* The bytes of files with hard links, which only a drain moves. */
long long account_linked(const struct disk_survey *survey, const struct volume *volume) nowait;
/* Lowers `kept` of each disk by the trash. */
void account_deduct_trash(struct disk_survey *survey) nowait;
/* The disk's "space" in the health report. NULL: it is not measured yet. */
json_t *account_report(const struct disk_survey *survey, unsigned disk) nowait;
