/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The one rule for where the copies of a set may lie: each on its own disk, and no more in a zone
 * than one replica, or the fragments that the set can lose. It holds for bricks and snapshots.
 *
 *     struct spread spread = spread_of_set(disks, volume, brick);
 *     if (spread_allows(&spread, location_of_disk(disks, disk)))
 */
#pragma once

#include "mgmt/config/records/placement.h"

enum failure_domain {
    DOMAIN_DISK,
    DOMAIN_SERVER,
    DOMAIN_ZONE, /* a server without a zone is its own */
    DOMAIN_COUNT,
};

/* Copies with an equal number fail together. */
struct location {
    uint64_t domain[DOMAIN_COUNT];
};

struct spread {
    unsigned zone_max, count;
    struct location copies[2 * PLAN_WIDTH_MAX]; /* one that is about to move may count twice */
};

/* fsid tells file systems apart that are not disks of the pool. 0: it is unknown. */
struct location location_of(const struct disk_list *disks, const gfid_t *node, const char *path,
                            uint64_t fsid) nowait;
struct location location_of_brick(const struct disk_list *disks, const struct brick *brick) nowait;
struct location location_of_disk(const struct disk_list *disks, unsigned disk) nowait;

/* redundancy: of a dispersed set, or 0. */
struct spread spread_empty(unsigned redundancy) nowait;
/* The other bricks of that brick's set. */
struct spread spread_of_set(const struct disk_list *disks, const struct volume *volume,
                            unsigned brick) nowait;
void spread_add(struct spread *spread, struct location location) nowait;
bool spread_allows(const struct spread *spread, struct location location) nowait;
/* Lowers the row's "disk-redundancy" and "server-redundancy" to the number of those that may fail,
 * whichever they are, if the set can lose `spare` of its copies. */
void spread_report(const struct spread *spread, int spare, json_t *row) nowait;
