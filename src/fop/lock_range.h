/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How the ranges of fcntl and flock locks split and join. Bricks, clients and the NFS server all
 * use this rule.
 *
 *     for (each range `old` of the owner that overlaps lock_range_widened(want))
 *         cut = lock_range_cut(old, &want, is_alike);     // replace `old` by its head and tail
 */
#pragma once

#include "core/auto.h"
#include "fop/iatt.h"

struct lock_range {
    uint64_t start, end; /* inclusive; a lock to the end of the file ends at UINT64_MAX */
};

#define LOCK_RANGE_ALL ((struct lock_range){ 0, UINT64_MAX })

/* What remains of a range. */
struct lock_cut {
    bool is_hit; /* false: it stays as it is */
    bool has_head, has_tail;
    struct lock_range head, tail;
};

struct lock_range lock_range_of(const struct lock *lock) nowait;
/* As the wire has it. */
uint64_t lock_range_length(struct lock_range range) nowait;
/* With the byte before it and the byte after it. */
struct lock_range lock_range_widened(struct lock_range range) nowait;

static inline bool lock_ranges_overlap(struct lock_range a, struct lock_range b)
{
    return a.start <= b.end && b.start <= a.end;
}

/* The owner of `old` locks or unlocks *want. is_alike: the two differ only in their ranges, so
 * *want absorbs `old` if they overlap or touch. */
struct lock_cut lock_range_cut(struct lock_range old, struct lock_range *want, bool is_alike)
    nowait;
