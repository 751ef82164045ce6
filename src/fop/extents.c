/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/extents.h"

#include <stdlib.h>

void extents_clear(struct extents *extents)
{
    free(extents->list);
    *extents = (struct extents){ 0 };
}

static int extent_compare(const void *a, const void *b)
{
    const struct extent *one = a, *other = b;

    return (one->start > other->start) - (one->start < other->start);
}

static void gaps_close(struct extents *extents, uint64_t gap)
{
    uint32_t last = 0;

    for (uint32_t i = 1; i < extents->count; i++) {
        const struct extent next = extents->list[i];
        if (next.start <= extents->list[last].end || next.start - extents->list[last].end <= gap)
            extents->list[last].end = MAX(extents->list[last].end, next.end);
        else
            extents->list[++last] = next;
    }
    extents->count = last + 1;
}

void extents_sort(struct extents *extents)
{
    if (extents->count < 2)
        return;
    qsort(extents->list, extents->count, sizeof(*extents->list), extent_compare);
    gaps_close(extents, 0);
}

static bool room_make(struct extents *extents)
{
    if (extents->capacity >= (extents->is_large ? LARGE_EXTENTS_MAX : EXTENTS_MAX)) {
        extents_sort(extents);
        for (uint64_t gap = 4096; extents->count > extents->capacity * 3 / 4; gap += gap / 2)
            gaps_close(extents, gap);
        return true;
    }
    const uint32_t capacity = MAX(2 * extents->capacity, 1u);
    struct extent *list = reallocarray(extents->list, capacity, sizeof(*list));
    if (list) {
        extents->list = list;
        extents->capacity = capacity;
    }
    return list;
}

void extents_add(struct extents *extents, uint64_t start, uint64_t end)
{
    struct extent *last = extents->count ? &extents->list[extents->count - 1] : NULL;

    if (extents->is_all || start >= end)
        return;
    if (last && start <= last->end && end >= last->start && (start > 0 || end < UINT64_MAX)) {
        *last = (struct extent){ MIN(start, last->start), MAX(end, last->end) };
    } else if ((start == 0 && end == UINT64_MAX) ||
               (extents->count == extents->capacity && !room_make(extents))) {
        extents_clear(extents);
        extents->is_all = true;
    } else {
        extents->list[extents->count++] = (struct extent){ start, end };
    }
}

void extents_merge(struct extents *to, const struct extents *from)
{
    if (from->is_all)
        extents_add(to, 0, UINT64_MAX);
    for (uint32_t i = 0; i < from->count; i++)
        extents_add(to, from->list[i].start, from->list[i].end);
}
