/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/lock_range.h"

#include <assert.h>

struct lock_range lock_range_of(const struct lock *lock)
{
    const bool has_end = lock->len && lock->len - 1 <= UINT64_MAX - lock->start;

    return (struct lock_range){ lock->start, has_end ? lock->start + (lock->len - 1) : UINT64_MAX };
}

uint64_t lock_range_length(struct lock_range range)
{
    return range.end == UINT64_MAX ? 0 : range.end - range.start + 1;
}

struct lock_range lock_range_widened(struct lock_range range)
{
    return (struct lock_range){ range.start - (range.start > 0),
                                range.end + (range.end < UINT64_MAX) };
}

struct lock_cut lock_range_cut(struct lock_range old, struct lock_range *want, bool is_alike)
{
    assert(old.start <= old.end && want->start <= want->end);
    if (!lock_ranges_overlap(old, is_alike ? lock_range_widened(*want) : *want))
        return (struct lock_cut){ .is_hit = false };
    if (is_alike)
        *want = (struct lock_range){ MIN(old.start, want->start), MAX(old.end, want->end) };
    return (struct lock_cut){ .is_hit = true,
                              .has_head = old.start < want->start,
                              .has_tail = want->end < old.end,
                              .head = { old.start, want->start - 1 },
                              .tail = { want->end + 1, old.end } };
}
