/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/distribute/layout.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct layout *layout_new(uint32_t count)
{
    struct layout *layout = calloc(1, sizeof(*layout) + count * sizeof(layout->range[0]));

    if (!layout)
        return NULL;
    layout->refs = 1;
    layout->count = count;
    layout->authority = -1;
    return layout;
}

struct layout *layout_copy(const struct layout *layout)
{
    struct layout *copy = layout_new(layout->count);

    if (!copy)
        return NULL;
    copy->generation = layout->generation;
    copy->authority = layout->authority;
    memcpy(copy->range, layout->range, layout->count * sizeof(layout->range[0]));
    return copy;
}

struct layout *layout_ref(struct layout *layout)
{
    layout->refs++;
    return layout;
}

void layout_unref(struct layout *layout)
{
    if (layout && --layout->refs == 0)
        free(layout);
}

int layout_search(const struct layout *layout, uint32_t hash)
{
    int owner = -1;

    for (uint32_t i = 0; i < layout->count; i++) {
        if (!range_has(&layout->range[i], hash))
            continue;
        if (owner >= 0)
            return -1;
        owner = (int)i;
    }
    return owner;
}

uint32_t layout_count(const struct layout *layout, enum range_state state)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < layout->count; i++)
        count += layout->range[i].state == state;
    return count;
}

/* Ranges mostly follow one another by index, so the search starts at the previous one. */
static int find_start(const struct layout *layout, uint64_t start, int previous)
{
    for (uint32_t n = 0; n < layout->count; n++) {
        uint32_t i = ((uint32_t)previous + n) % layout->count;
        if (layout->range[i].stop && layout->range[i].start == start)
            return (int)i;
    }
    return -1;
}

bool layout_is_complete(const struct layout *layout)
{
    uint64_t total = 0, covered = 0;

    for (uint32_t i = 0; i < layout->count; i++)
        total += range_size(&layout->range[i]);
    for (int i = find_start(layout, 0, 0); i >= 0; i = find_start(layout, covered, i))
        covered += range_size(&layout->range[i]);
    return covered == total && covered == (uint64_t)UINT32_MAX + 1;
}

static uint32_t rotated(const struct layout *layout, const struct layout_plan *plan, uint32_t n)
{
    return plan->order[(plan->path_hash % layout->count + n) % layout->count];
}

int layout_assign(struct layout *layout, const struct layout_plan *plan)
{
    uint32_t owners = 0, start = 0;
    uint64_t total = 0;

    for (uint32_t n = 0; n < layout->count && (!plan->spread || owners < plan->spread); n++) {
        uint64_t weight = plan->weight[rotated(layout, plan, n)];
        total += weight;
        owners += weight > 0;
    }
    if (total == 0)
        return -ENOSPC;
    double chunk = (double)UINT32_MAX / (double)total;
    for (uint32_t n = 0; n < layout->count; n++) {
        uint32_t i = rotated(layout, plan, n);
        struct range *range = &layout->range[i];
        uint32_t size = (uint32_t)MIN(chunk * (double)plan->weight[i], (double)UINT32_MAX);
        range->start = range->stop = 0;
        if (plan->weight[i] == 0 || owners == 0 || (--owners > 0 && size < 2))
            continue;
        range->start = start;
        range->stop = owners ? start + size - 1 : UINT32_MAX;
        start += size;
    }
    return 0;
}

static int64_t overlap(const struct range *a, const struct range *b)
{
    int64_t hashes = (int64_t)MIN(a->stop, b->stop) - MAX(a->start, b->start) + 1;

    return a->stop && b->stop ? MAX(hashes, 0) : 0;
}

/* Within 2%: the reported size of some file systems varies a little. */
static bool same_share(const struct range *a, const struct range *b)
{
    uint64_t larger = MAX(range_size(a), range_size(b));

    return larger - MIN(range_size(a), range_size(b)) <= larger / 50;
}

static void swap_ranges(struct range *a, struct range *b)
{
    struct range old = *a;

    a->start = b->start;
    a->stop = b->stop;
    b->start = old.start;
    b->stop = old.stop;
}

void layout_keep_overlap(struct layout *layout, const struct layout *old, const uint32_t *order)
{
    for (uint32_t i = 0; i < layout->count; i++) {
        struct range *mine = &layout->range[order[i]], *best = mine;
        const struct range *my_old = &old->range[order[i]];
        int64_t best_gain = 0;
        for (uint32_t j = i + 1; j < layout->count; j++) {
            struct range *other = &layout->range[order[j]];
            const struct range *other_old = &old->range[order[j]];
            int64_t gain = overlap(mine, other_old) + overlap(other, my_old) -
                           overlap(mine, my_old) - overlap(other, other_old);
            /* Sizes differ by the rounding remainder, which is below the count. */
            bool is_equal = llabs((int64_t)range_size(mine) - (int64_t)range_size(other)) <=
                            layout->count + 1;
            if (gain > best_gain && is_equal && mine->stop && other->stop) {
                best_gain = gain;
                best = other;
            }
        }
        swap_ranges(mine, best);
    }
}

/* The middle of its old range; one that had none goes to the middle of all. */
static uint64_t old_place(const struct layout *old, uint32_t index)
{
    const struct range *range = &old->range[index];

    return range->stop ? range->start + range_size(range) / 2 : UINT32_MAX / 2;
}

/* The subvolume's range if all ranges were in the order of the old ones. */
static struct range in_old_order(const struct layout *layout, const struct layout *old,
                                 uint32_t index)
{
    struct range range = layout->range[index];
    const uint64_t size = range_size(&range), place = old_place(old, index);
    uint64_t start = 0;

    for (uint32_t i = 0; i < layout->count; i++)
        if (old_place(old, i) < place || (old_place(old, i) == place && i < index))
            start += range_size(&layout->range[i]);
    assert(start + size <= (uint64_t)UINT32_MAX + 1);
    range.start = size ? (uint32_t)start : 0;
    range.stop = size ? (uint32_t)(start + size - 1) : 0;
    return range;
}

void layout_keep_order(struct layout *layout, const struct layout *old)
{
    int64_t gain = 0;

    for (uint32_t i = 0; i < layout->count; i++) {
        const struct range range = in_old_order(layout, old, i);
        gain += overlap(&range, &old->range[i]) - overlap(&layout->range[i], &old->range[i]);
    }
    for (uint32_t i = 0; gain > ORDER_GAIN_MIN && i < layout->count; i++)
        layout->range[i] = in_old_order(layout, old, i);
}

bool layout_same_shares(const struct layout *a, const struct layout *b)
{
    for (uint32_t i = 0; i < a->count; i++)
        if (!same_share(&a->range[i], &b->range[i]))
            return false;
    return true;
}
