/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/ranges/region_map.h"

#include <errno.h>

enum {
    FORMAT = 1,
    FORMAT_WITH_RUN = 2,
    SHIFT_MAX = 26, /* enough for the largest file */
};

uint32_t region_shift_for(uint64_t size)
{
    uint32_t shift = 0;

    while (shift < SHIFT_MAX && size / RANGES_REGION_BYTES >> shift > REGIONS_MAX)
        shift++;
    return shift;
}

void region_map_set_floor(struct region_map *map, uint64_t floor)
{
    map->floor = floor;
    for (unsigned region = region_at(map, floor); region < REGIONS_MAX; region++)
        region_set_put(&map->changed, region, true);
}

void region_map_to_record(const struct region_map *map, struct range_record *record)
{
    const unsigned tail = region_at(map, map->floor);

    record->floor = map->floor;
    record->mtime_s = map->mtime_s;
    record->map.shift = RANGES_REGION_SHIFT + map->shift;
    for (unsigned region = 0; region < tail; region++)
        if (region_set_has(&map->changed, region))
            range_map_add(&record->map, region_start(map, region), region_start(map, region + 1),
                          RANGE_SLOTS_MAX);
    range_map_add(&record->map, region_start(map, tail), RANGE_END, RANGE_SLOTS_MAX);
}

/* The later ones lie beyond the floor. */
static unsigned stored_words(const struct region_map *map)
{
    return (region_at(map, map->floor) + 63) / 64;
}

void region_map_write(struct writer *w, const struct region_map *map)
{
    writer_u32(w, map->sums_run ? FORMAT_WITH_RUN : FORMAT);
    writer_u32(w, map->shift);
    writer_u64(w, map->epoch);
    writer_u64(w, map->inode);
    writer_u64(w, map->marks);
    writer_u64(w, map->floor);
    writer_u64(w, (uint64_t)map->mtime_s);
    if (map->sums_run)
        writer_u64(w, map->sums_run);
    for (unsigned i = 0; i < stored_words(map); i++)
        writer_u64(w, map->changed.words[i]);
}

int region_map_read(struct reader *r, struct region_map *ret_map)
{
    struct region_map map = { 0 };
    uint32_t format;

    if (reader_u32(r, &format) < 0 || (format != FORMAT && format != FORMAT_WITH_RUN) ||
        reader_u32(r, &map.shift) < 0 || map.shift > SHIFT_MAX || reader_u64(r, &map.epoch) < 0 ||
        reader_u64(r, &map.inode) < 0 || reader_u64(r, &map.marks) < 0 ||
        reader_u64(r, &map.floor) < 0 || map.floor == 0 || map.floor > INT64_MAX ||
        reader_i64(r, &map.mtime_s) < 0)
        return -EBADMSG;
    if (format == FORMAT_WITH_RUN && (reader_u64(r, &map.sums_run) < 0 || map.sums_run == 0))
        return -EBADMSG;
    for (unsigned i = 0; i < stored_words(&map); i++)
        if (reader_u64(r, &map.changed.words[i]) < 0)
            return -EBADMSG;
    if (reader_left(r) > 0)
        return -EBADMSG;
    region_map_set_floor(&map, map.floor);
    *ret_map = map;
    return 0;
}
