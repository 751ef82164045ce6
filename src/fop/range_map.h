/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A set of byte ranges of a file, as a sparse bitmap of bounded size. A bit stands for 4 KiB until
 * the map is full, and then for twice as much each time. The map may cover more than was added, but
 * never less, even without memory. A zeroed one is empty.
 *
 *     range_map_add(&map, offset, offset + bytes, RANGE_SLOTS_MAX);
 *     range_map_sort(&map);
 *     for (uint64_t at = 0; (at = range_map_next(&map, at)) < size; at += RANGE_PAGE) */
#pragma once

#include "rpc/xdr.h"

enum {
    RANGE_PAGE = 4096,
    RANGE_SLOTS_MIN = 32,        /* enough for 64 KiB in a file of 64 MiB */
    RANGE_SLOTS_MAX = 1 << 16,   /* three quarters of the slots are used */
    RANGE_SLOTS_LARGE = 1 << 19, /* for a map that is never encoded: 96 GiB in pages, in 8 MiB */
};

#define RANGE_END UINT64_MAX

struct range_word {
    uint64_t index;
    uint64_t bits; /* 0: the slot is free */
};

struct range_map {
    struct range_word *words; /* a hash table, or a list once it is sorted */
    uint32_t count, slots;
    uint32_t bits;  /* that are set */
    uint32_t shift; /* a bit stands for RANGE_PAGE << shift bytes */
    bool is_sorted;
    bool has_tail; /* everything from `tail` on is covered */
    uint64_t tail;
};

/* end may be RANGE_END. The map grows to at most slots_max slots, which is at least
 * RANGE_SLOTS_MIN. */
void range_map_add(struct range_map *map, uint64_t start, uint64_t end, uint32_t slots_max) nowait;
void range_map_merge(struct range_map *to, const struct range_map *from, uint32_t slots_max) nowait;
/* Doubles what a bit stands for, in a map of several words. false: no memory. */
must_check bool range_map_coarsen(struct range_map *map) nowait;
void range_map_clear(struct range_map *map) nowait;
/* How much is covered, apart from the tail. */
uint64_t range_map_bytes(const struct range_map *map) nowait;

/* Afterwards nothing can be added. */
void range_map_sort(struct range_map *map) nowait;
/* The first covered offset from `offset` on in a sorted map, or RANGE_END. */
uint64_t range_map_next(const struct range_map *map, uint64_t offset) nowait;
/* The first offset from `offset` on that it does not cover, or RANGE_END. */
uint64_t range_map_next_gap(const struct range_map *map, uint64_t offset) nowait;

void range_map_write(struct writer *w, const struct range_map *map) nowait;
/* Into an empty map, which needs range_map_clear in any case. -EBADMSG. */
must_check int range_map_read(struct reader *r, struct range_map *map) nowait;
