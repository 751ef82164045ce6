/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What happens as a disk fills, in percent used. Each use of space is preceded by a step at which
 * the trash gives way to it. docs/reference/space.md has the table for users. */
#pragma once

#include <assert.h>
#include <stdint.h>

#define ROOM_REQUEST "room"          /* from glusterd to a brick: docs/spec/mortar-space.md */
#define ROOM_NEAR_BYTES (64LL << 30) /* more than a brick is given within a few seconds */

enum {
    ROOM_NOTICE_TERM_S = 3,          /* of ROOM_WAIT_KEY, which only a brick of release 0.9 sends */
    ROOM_SET_MARGIN_BYTES = 4 << 20, /* a set stops so much before its tightest brick would */
};

enum {
    SPACE_TRASH_OLD_PERCENT = 80,    /* the trash keeps only its last day */
    SPACE_GROW_PERCENT = 80,         /* health asks for another disk, not counting the trash */
    SPACE_REPAIR_PERCENT = 85,       /* no repair fills a disk further, not counting the trash */
    SPACE_TRASH_RECENT_PERCENT = 88, /* the trash keeps only its newest deletions */
    /* The default of cluster.min-free-disk: new files and rebalance avoid the brick. */
    SPACE_LOW_PERCENT = 90,
    SPACE_PLAN_PERCENT = 95,       /* no balance or drain fills a disk further, likewise */
    SPACE_TRASH_NONE_PERCENT = 95, /* the trash keeps nothing; once it is empty, it is bypassed */
    SPACE_NEW_BRICK_PERCENT = 98,  /* a plan adds no brick, and a snapshot's repair gives up */
    SPACE_RESERVE_PERCENT = 99,    /* the default of storage.reserve: writes fail */
};

static_assert(SPACE_GROW_PERCENT < SPACE_REPAIR_PERCENT, "the warning leaves room for a repair");
static_assert(SPACE_TRASH_OLD_PERCENT < SPACE_REPAIR_PERCENT, "the trash yields to repairs");
static_assert(SPACE_TRASH_RECENT_PERCENT < SPACE_LOW_PERCENT, "and to a rebalance");
static_assert(SPACE_TRASH_NONE_PERCENT <= SPACE_PLAN_PERCENT, "and to plans");
static_assert(SPACE_TRASH_NONE_PERCENT < SPACE_RESERVE_PERCENT, "and to writes");

/* So little of a disk of that size counts as nothing. */
static inline uint64_t space_margin_bytes(uint64_t size)
{
    return size / 1024 < (1 << 20) ? size / 1024 : 1 << 20;
}
