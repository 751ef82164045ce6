/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/ranges.h"

#include <errno.h>
#include <stdlib.h>

int range_set_reserve(struct range_set *set)
{
    struct byte_range *ranges = reallocarray(set->ranges, set->count + 1, sizeof(*ranges));
    if (!ranges)
        return -ENOMEM;
    set->ranges = ranges;
    return 0;
}

/* Takes out all that touch the range, and returns what they span together with it. */
static struct byte_range take_touching(struct range_set *set, struct byte_range range)
{
    struct byte_range span = range;
    unsigned kept = 0;

    assert(range.start < range.end);
    for (unsigned i = 0; i < set->count; i++) {
        struct byte_range one = set->ranges[i];
        if (one.end < range.start || range.end < one.start)
            set->ranges[kept++] = one;
        else
            span = (struct byte_range){ MIN(span.start, one.start), MAX(span.end, one.end) };
    }
    set->count = kept;
    return span;
}

void range_set_add(struct range_set *set, struct byte_range range)
{
    struct byte_range span = take_touching(set, range);
    set->ranges[set->count++] = span;
}

void range_set_remove(struct range_set *set, struct byte_range range)
{
    struct byte_range span = take_touching(set, range);

    if (span.start < range.start)
        set->ranges[set->count++] = (struct byte_range){ span.start, range.start };
    if (range.end < span.end)
        set->ranges[set->count++] = (struct byte_range){ range.end, span.end };
}

bool range_set_overlaps(const struct range_set *set, struct byte_range range)
{
    for (unsigned i = 0; i < set->count; i++)
        if (set->ranges[i].start < range.end && range.start < set->ranges[i].end)
            return true;
    return false;
}
