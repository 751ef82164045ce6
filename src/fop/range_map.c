/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/range_map.h"

enum {
    WORD_BITS = 64,
    SHIFT_MAX = 45, /* one word then covers every offset up to INT64_MAX */
    SLOTS_FIRST = 4,
};

static uint64_t bit_bytes(const struct range_map *map)
{
    return (uint64_t)RANGE_PAGE << map->shift;
}

static uint32_t words_max(uint32_t slots)
{
    return slots / 4 * 3;
}

static void tail_add(struct range_map *map, uint64_t start)
{
    map->tail = map->has_tail ? MIN(map->tail, start) : start;
    map->has_tail = true;
}

void range_map_clear(struct range_map *map)
{
    free(map->words);
    *map = (struct range_map){ 0 };
}

uint64_t range_map_bytes(const struct range_map *map)
{
    return map->bits * bit_bytes(map);
}

/* --- adding ----------------------------------------------------------------------------------- */

/* The word's slot, or a free one for it. */
static struct range_word *slot_of(const struct range_map *map, uint64_t index)
{
    uint32_t at = (uint32_t)((index * UINT64_C(0x9e3779b97f4a7c15)) >> 32) & (map->slots - 1);

    while (map->words[at].bits && map->words[at].index != index)
        at = (at + 1) & (map->slots - 1);
    return &map->words[at];
}

/* false: the table is full. */
static bool word_put(struct range_map *map, struct range_word word)
{
    struct range_word *slot = map->slots ? slot_of(map, word.index) : NULL;

    if (!slot || (!slot->bits && map->count == words_max(map->slots)))
        return false;
    map->count += !slot->bits;
    map->bits += (uint32_t)__builtin_popcountll(word.bits & ~slot->bits);
    *slot = (struct range_word){ word.index, slot->bits | word.bits };
    return true;
}

static struct range_word word_halved(struct range_word word)
{
    uint64_t bits = 0;

    for (; word.bits; word.bits &= word.bits - 1)
        bits |= UINT64_C(1) << (__builtin_ctzll(word.bits) / 2);
    return (struct range_word){ word.index / 2, bits << (word.index % 2 * WORD_BITS / 2) };
}

/* Doubles the table if it may, or else what a bit stands for. false: no memory. */
static bool room_make(struct range_map *map, uint32_t slots_max)
{
    const uint32_t doubled = MAX(2 * map->slots, (uint32_t)SLOTS_FIRST);
    const bool grows = doubled <= slots_max;
    struct range_map next = *map;

    next.count = next.bits = 0;
    next.slots = grows ? doubled : map->slots;
    next.shift += !grows;
    assert(next.shift <= SHIFT_MAX);
    next.words = calloc(next.slots, sizeof(*next.words));
    if (!next.words)
        return false;
    for (uint32_t i = 0; i < map->slots; i++) {
        const struct range_word word = map->words[i];
        const bool fits = !word.bits || word_put(&next, grows ? word : word_halved(word));
        assert(fits);
    }
    free(map->words);
    *map = next;
    return true;
}

bool range_map_coarsen(struct range_map *map)
{
    assert(!map->is_sorted && map->count > 1);
    return room_make(map, 0);
}

void range_map_add(struct range_map *map, uint64_t start, uint64_t end, uint32_t slots_max)
{
    assert(!map->is_sorted && slots_max >= RANGE_SLOTS_MIN && slots_max <= RANGE_SLOTS_LARGE);
    if (end > INT64_MAX && start < end)
        tail_add(map, start);
    while (start < (map->has_tail ? MIN(end, map->tail) : end)) {
        const uint64_t first = start / bit_bytes(map);
        const uint64_t last = MIN((end - 1) / bit_bytes(map), first | (WORD_BITS - 1));
        const uint64_t run = UINT64_MAX >> (WORD_BITS - 1 - (last - first));
        if (word_put(map, (struct range_word){ first / WORD_BITS, run << (first % WORD_BITS) }))
            start = (last + 1) * bit_bytes(map);
        else if (!room_make(map, slots_max))
            tail_add(map, start);
    }
}

static void word_add(struct range_map *map, struct range_word word, uint64_t unit,
                     uint32_t slots_max)
{
    while (word.bits) {
        const uint64_t above = word.bits + (word.bits & -word.bits); /* clears the lowest run */
        const unsigned first = (unsigned)__builtin_ctzll(word.bits);
        const unsigned end = above ? (unsigned)__builtin_ctzll(above) : WORD_BITS;
        range_map_add(map, (word.index * WORD_BITS + first) * unit,
                      (word.index * WORD_BITS + end) * unit, slots_max);
        word.bits &= above;
    }
}

void range_map_merge(struct range_map *to, const struct range_map *from, uint32_t slots_max)
{
    assert(!from->is_sorted);
    if (from->has_tail)
        tail_add(to, from->tail);
    for (uint32_t i = 0; i < from->slots; i++)
        word_add(to, from->words[i], bit_bytes(from), slots_max);
}

/* --- searching -------------------------------------------------------------------------------- */

static int word_compare(const void *a, const void *b)
{
    const struct range_word *one = a, *other = b;

    return (one->index > other->index) - (one->index < other->index);
}

void range_map_sort(struct range_map *map)
{
    uint32_t count = 0;

    assert(!map->is_sorted);
    for (uint32_t i = 0; i < map->slots; i++)
        if (map->words[i].bits)
            map->words[count++] = map->words[i];
    assert(count == map->count);
    if (count > 1)
        qsort(map->words, count, sizeof(*map->words), word_compare);
    map->is_sorted = true;
}

static uint32_t first_word_from(const struct range_map *map, uint64_t index)
{
    uint32_t low = 0, high = map->count;

    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (map->words[middle].index < index)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

uint64_t range_map_next(const struct range_map *map, uint64_t offset)
{
    const uint64_t bit = offset / bit_bytes(map), tail = map->has_tail ? map->tail : RANGE_END;

    assert(map->is_sorted);
    for (uint32_t i = first_word_from(map, bit / WORD_BITS); i < map->count; i++) {
        struct range_word word = map->words[i];
        if (word.index == bit / WORD_BITS)
            word.bits &= UINT64_MAX << (bit % WORD_BITS);
        if (!word.bits)
            continue;
        const uint64_t found = word.index * WORD_BITS + (unsigned)__builtin_ctzll(word.bits);
        return MAX(offset, MIN(found * bit_bytes(map), tail));
    }
    return MAX(offset, tail);
}

uint64_t range_map_next_gap(const struct range_map *map, uint64_t offset)
{
    uint64_t bit = offset / bit_bytes(map);

    assert(map->is_sorted);
    for (uint32_t i = first_word_from(map, bit / WORD_BITS);
         i < map->count && map->words[i].index == bit / WORD_BITS; i++) {
        const uint64_t gaps = ~map->words[i].bits & UINT64_MAX << (bit % WORD_BITS);
        bit = bit / WORD_BITS * WORD_BITS + (gaps ? (unsigned)__builtin_ctzll(gaps) : WORD_BITS);
    }
    const uint64_t gap = MAX(offset, bit * bit_bytes(map));
    return gap > INT64_MAX || (map->has_tail && gap >= map->tail) ? RANGE_END : gap;
}

/* --- encoding --------------------------------------------------------------------------------- */

void range_map_write(struct writer *w, const struct range_map *map)
{
    assert(!map->is_sorted && map->slots <= RANGE_SLOTS_MAX);
    writer_u64(w, map->has_tail ? map->tail : RANGE_END);
    writer_u32(w, map->shift);
    writer_u32(w, map->count);
    for (uint32_t i = 0; i < map->slots; i++) {
        if (!map->words[i].bits)
            continue;
        writer_u64(w, map->words[i].index);
        writer_u64(w, map->words[i].bits);
    }
}

int range_map_read(struct reader *r, struct range_map *map)
{
    uint32_t shift, count;
    uint64_t tail;

    assert(!map->words && !map->has_tail);
    if (reader_u64(r, &tail) < 0 || reader_u32(r, &shift) < 0 || reader_u32(r, &count) < 0 ||
        shift > SHIFT_MAX || count > words_max(RANGE_SLOTS_MAX))
        return -EBADMSG;
    map->shift = shift;
    if (tail != RANGE_END)
        tail_add(map, tail);
    for (uint32_t i = 0; i < count; i++) {
        struct range_word word;
        if (reader_u64(r, &word.index) < 0 || reader_u64(r, &word.bits) < 0 || !word.bits ||
            word.index >> (SHIFT_MAX - shift))
            return -EBADMSG;
        word_add(map, word, (uint64_t)RANGE_PAGE << shift, RANGE_SLOTS_MAX);
    }
    return 0;
}
