/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/migration/dirty_ranges.h"

#include <endian.h>
#include <stdlib.h>

static int compare(const void *left, const void *right)
{
    const struct migration_range *a = left, *b = right;

    return (a->start > b->start) - (a->start < b->start);
}

/* Joins ranges that are at most `gap` bytes apart. */
static void merge(struct dirty_ranges *dirty, uint64_t gap)
{
    struct migration_range *last = dirty->list;

    qsort(dirty->list, dirty->count, sizeof(*last), compare);
    for (uint32_t i = 1; i < dirty->count; i++) {
        const struct migration_range *next = &dirty->list[i];
        if (next->start <= last->end || next->start - last->end <= gap)
            last->end = MAX(last->end, next->end);
        else
            *++last = *next;
    }
    dirty->count = (uint32_t)(last - dirty->list) + 1;
}

void dirty_ranges_add(struct dirty_ranges *dirty, uint64_t start, uint64_t end)
{
    if (start >= end)
        return;
    if (!dirty->list)
        dirty->list = malloc(DIRTY_RANGES_MAX * sizeof(dirty->list[0]));
    dirty->is_all |= !dirty->list;
    if (!dirty->list)
        return;
    if (dirty->count == DIRTY_RANGES_MAX)
        for (uint64_t gap = 0; dirty->count > DIRTY_RANGES_MAX / 2; gap = MAX(4 * gap, 16384u))
            merge(dirty, gap);
    dirty->list[dirty->count++] = (struct migration_range){ start, end };
    if (end != UINT64_MAX)
        dirty->bytes += end - start;
}

int dirty_ranges_take(struct dirty_ranges *dirty, struct dict *reply)
{
    static const struct migration_range all = { 0, UINT64_MAX };
    int ret = 0;

    if (dirty->is_all) {
        ret = dict_set_bytes(reply, MIGRATION_RANGES_KEY, &all, sizeof(all));
    } else if (dirty->count > 0) {
        merge(dirty, 0);
        for (uint32_t i = 0; i < dirty->count; i++)
            dirty->list[i] = (struct migration_range){ htobe64(dirty->list[i].start),
                                                       htobe64(dirty->list[i].end) };
        ret = dict_set_bytes(reply, MIGRATION_RANGES_KEY, dirty->list, dirty->count * sizeof(all));
    }
    dirty_ranges_clear(dirty);
    dirty->is_all = ret < 0;
    return ret;
}

void dirty_ranges_clear(struct dirty_ranges *dirty)
{
    free(dirty->list);
    *dirty = (struct dirty_ranges){ 0 };
}
