/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Chooses a volume's sets from a pool's disks. It is a pure function, without I/O or allocation.
 *
 *     ret = planner_run(input, plan);     // plan->sets: the present sets, then the new ones
 */
#pragma once

#include <stdint.h>

#include "mgmt/config/records/placement.h"

enum {
    PLAN_PRESENT_MAX = 512,
    PLAN_SETS_MAX = PLAN_PRESENT_MAX + DISKS_MAX,
    PLAN_TARGET_PERCENT = 95, /* of the possible capacity; more is not worth further sets */
};

struct plan_disk {
    uint64_t bytes;
    unsigned zone; /* below DISKS_MAX */
    bool is_usable;
};

struct plan_set {
    uint16_t disks[PLAN_WIDTH_MAX];
    uint64_t share; /* bytes on each of its data disks */
};

struct plan_input {
    unsigned width;    /* bricks in a set */
    unsigned arbiters; /* 1: the last one takes no space */
    unsigned zone_max; /* bricks of a set in one zone */
    uint64_t wanted;   /* the sum of the shares; 0: as much as possible */
    unsigned disk_count, set_count;
    struct plan_disk disks[DISKS_MAX];
    struct plan_set sets[PLAN_PRESENT_MAX]; /* their shares are positive, and count as weights */
};

struct placement_plan {
    bool has_changes;
    uint64_t before, after; /* sums of the shares */
    unsigned set_count;
    struct plan_set sets[PLAN_SETS_MAX]; /* a present set with the share 0 must leave */
};

/* -EDOM: too few disks or zones for one set. -ENOSPC: less than `wanted`; plan->after would fit. */
must_check int planner_run(const struct plan_input *input, struct placement_plan *plan) nowait;
/* The plan that changes nothing. */
void planner_keep(const struct plan_input *input, struct placement_plan *plan) nowait;
