/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A coarse record of changed ranges, as a large file keeps it in REGIONS_XATTR
 * (docs/spec/mortar-ranges.md). Nothing here waits. */
#pragma once

#include "fop/range_record.h"

enum {
    REGIONS_MAX = 2048, /* a longer file has larger regions */
    REGION_WORDS = REGIONS_MAX / 64,
    REGION_MAP_BYTES_MAX = 56 + REGIONS_MAX / 8,
};

struct region_set {
    uint64_t words[REGION_WORDS];
};

struct region_map {
    uint64_t epoch, inode; /* of the brick and of the backing file that it belongs to */
    uint64_t marks;        /* their digest, as in a record */
    uint64_t floor;        /* everything from here on counts as changed */
    int64_t mtime_s;
    uint64_t sums_run; /* not 0: the checksums outside the map are on disk, in that run */
    uint32_t shift;    /* a region has RANGES_REGION_BYTES << shift */
    struct region_set changed;
};

static inline bool region_set_has(const struct region_set *set, unsigned region)
{
    return set->words[region / 64] >> region % 64 & 1;
}

static inline void region_set_put(struct region_set *set, unsigned region, bool is_member)
{
    set->words[region / 64] &= ~(UINT64_C(1) << region % 64);
    set->words[region / 64] |= (uint64_t)is_member << region % 64;
}

static inline uint64_t region_start(const struct region_map *map, unsigned region)
{
    return (uint64_t)region * RANGES_REGION_BYTES << map->shift;
}

/* At most REGIONS_MAX, which stands for all further ones. */
static inline unsigned region_at(const struct region_map *map, uint64_t offset)
{
    return (unsigned)MIN(offset / RANGES_REGION_BYTES >> map->shift, (uint64_t)REGIONS_MAX);
}

uint32_t region_shift_for(uint64_t size) nowait;
/* Sets the floor, and adds the regions from there on. */
void region_map_set_floor(struct region_map *map, uint64_t floor) nowait;
/* Into a zeroed record. */
void region_map_to_record(const struct region_map *map, struct range_record *record) nowait;

void region_map_write(struct writer *w, const struct region_map *map) nowait;
/* -EBADMSG. */
must_check int region_map_read(struct reader *r, struct region_map *ret_map) nowait;
