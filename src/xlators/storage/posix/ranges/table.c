/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/ranges/table.h"

#include <stdlib.h>
#include <xxhash.h>

static size_t bucket_of(const gfid_t *gfid)
{
    return XXH3_64bits(gfid, sizeof(*gfid)) % RANGES_BUCKETS;
}

struct ranges_entry *ranges_find_locked(const struct ranges *ranges, const gfid_t *gfid)
{
    struct ranges_entry *entry = LIST_FIRST(&ranges->buckets[bucket_of(gfid)]);

    while (entry && !gfid_equal(&entry->gfid, gfid))
        entry = LIST_NEXT(entry, bucket_link);
    return entry;
}

void ranges_remove_locked(struct ranges *ranges, struct ranges_entry *entry)
{
    if (!entry)
        return;
    LIST_REMOVE(entry, bucket_link);
    TAILQ_REMOVE(&ranges->by_age, entry, age_link);
    ranges->count--;
    ranges->slots -= entry->counted_slots;
    range_record_fini(&entry->record);
    range_map_clear(&entry->older);
    range_map_clear(&entry->read);
    range_map_clear(&entry->older_read);
    free(entry);
}

/* Blocked entries last until a full heal, even beyond the limit. They go to the end of the queue,
 * so that the next search does not pass them again. */
static void oldest_evict_locked(struct ranges *ranges)
{
    for (uint32_t left = ranges->count; left > 0; left--) {
        struct ranges_entry *entry = TAILQ_FIRST(&ranges->by_age);
        if (!entry->is_blocked) {
            ranges_remove_locked(ranges, entry);
            return;
        }
        TAILQ_REMOVE(&ranges->by_age, entry, age_link);
        TAILQ_INSERT_TAIL(&ranges->by_age, entry, age_link);
    }
}

struct ranges_entry *ranges_add_locked(struct ranges *ranges, const gfid_t *gfid)
{
    struct ranges_entry *entry = calloc(1, sizeof(*entry));

    assert(!ranges_find_locked(ranges, gfid));
    if (!entry)
        return NULL;
    if (ranges->count >= RANGES_FILES_MAX)
        oldest_evict_locked(ranges);
    entry->gfid = *gfid;
    LIST_INSERT_HEAD(&ranges->buckets[bucket_of(gfid)], entry, bucket_link);
    TAILQ_INSERT_TAIL(&ranges->by_age, entry, age_link);
    ranges->count++;
    return entry;
}

void ranges_forget_locked(struct ranges *ranges, struct ranges_entry *entry)
{
    if (entry && !entry->is_blocked)
        ranges_remove_locked(ranges, entry);
}

void ranges_forget_all_locked(struct ranges *ranges)
{
    for (struct ranges_entry *entry = TAILQ_FIRST(&ranges->by_age), *next; entry; entry = next) {
        next = TAILQ_NEXT(entry, age_link);
        ranges_forget_locked(ranges, entry);
    }
}

uint32_t ranges_slots_max_locked(const struct ranges *ranges)
{
    return ranges->slots < RANGES_SLOTS_ALL_MAX ? RANGE_SLOTS_MAX : RANGE_SLOTS_MIN;
}

void ranges_recount_locked(struct ranges *ranges, struct ranges_entry *entry)
{
    ranges->slots -= entry->counted_slots;
    entry->counted_slots = entry->record.map.slots + entry->older.slots + entry->read.slots +
                           entry->older_read.slots;
    ranges->slots += entry->counted_slots;
}

static void maps_join(struct range_map *newer, struct range_map *older, uint32_t slots_max)
{
    range_map_merge(older, newer, slots_max);
    range_map_clear(newer);
    *newer = *older;
    *older = (struct range_map){ 0 };
}

void ranges_join_locked(struct ranges *ranges, struct ranges_entry *entry)
{
    if (!entry->cut_id)
        return;
    maps_join(&entry->record.map, &entry->older, ranges_slots_max_locked(ranges));
    maps_join(&entry->read, &entry->older_read, ranges_slots_max_locked(ranges));
    entry->record.floor = MIN(entry->record.floor, entry->older_floor);
    entry->cut_id = 0;
    ranges_recount_locked(ranges, entry);
}

void ranges_cut_locked(struct ranges *ranges, struct ranges_entry *entry, struct ranges_cut cut,
                       uint64_t floor)
{
    assert(cut.id && floor > RANGES_SMALL_FILE);
    if (entry->cut_id == cut.settled) {
        range_map_clear(&entry->older);
        range_map_clear(&entry->older_read);
    } else {
        ranges_join_locked(ranges, entry);
    }
    entry->older_read = entry->read;
    entry->read = (struct range_map){ 0 };
    entry->older = entry->record.map;
    entry->older_floor = entry->record.floor;
    entry->record.map = (struct range_map){ 0 };
    entry->record.floor = floor;
    entry->cut_id = cut.id;
    ranges_recount_locked(ranges, entry);
}

void ranges_forget(struct posix *posix, const gfid_t *gfid)
{
    struct ranges *ranges = posix->ranges;

    if (!ranges || ranges->count == 0)
        return;
    HOLD(&ranges->mutex);
    ranges_forget_locked(ranges, ranges_find_locked(ranges, gfid));
}

bool ranges_copy(struct posix *posix, const gfid_t *gfid, struct range_record *record)
{
    HOLD(&posix->ranges->mutex);
    const struct ranges_entry *entry = ranges_find_locked(posix->ranges, gfid);

    if (!entry || entry->is_blocked || entry->saved_ctime_ns)
        return false;
    record->floor = entry->cut_id ? MIN(entry->record.floor, entry->older_floor)
                                  : entry->record.floor;
    range_map_merge(&record->map, &entry->record.map, RANGE_SLOTS_MAX);
    range_map_merge(&record->map, &entry->older, RANGE_SLOTS_MAX);
    return true;
}

struct ranges *ranges_new(void)
{
    struct ranges *ranges = calloc(1, sizeof(*ranges));

    if (!ranges)
        return NULL;
    pthread_mutex_init(&ranges->mutex, NULL);
    TAILQ_INIT(&ranges->by_age);
    return ranges;
}

void ranges_free(struct ranges *ranges)
{
    if (!ranges)
        return;
    for (struct ranges_entry *entry = TAILQ_FIRST(&ranges->by_age), *next; entry; entry = next) {
        next = TAILQ_NEXT(entry, age_link);
        ranges_remove_locked(ranges, entry);
    }
    pthread_mutex_destroy(&ranges->mutex);
    free(ranges);
}
