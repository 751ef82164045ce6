/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The records of one brick by gfid. The functions need ranges.mutex. */
#pragma once

#include "xlators/storage/posix/ranges/ranges.h"

enum {
    RANGES_FILES_MAX = 1 << 16, /* then the oldest record goes */
    RANGES_BUCKETS = 1 << 14,
    RANGES_SLOTS_ALL_MAX = 1 << 21, /* then maps become coarser instead of larger */
};

struct ranges_entry {
    gfid_t gfid;
    struct range_record record;        /* its map and floor are of the time since the latest cut */
    struct range_map older;            /* from before that cut */
    struct range_map read, older_read; /* by geo-replication, after and before that cut */
    uint64_t older_floor, cut_id;
    uint64_t marks;          /* as last seen: a replica's digest, or a fragment's version */
    uint64_t saved_ctime_ns; /* if not 0, a file with a later ctime has changed unrecorded */
    bool is_in_step;         /* of a fragment: no version has left a brick behind */
    bool is_blocked;         /* RANGES_BLOCK: it has no record */

    uint32_t counted_slots;
    LIST_ENTRY(ranges_entry) bucket_link;
    TAILQ_ENTRY(ranges_entry) age_link;
};

struct ranges {
    pthread_mutex_t mutex;
    _Atomic uint32_t count; /* may be read without it */
    _Atomic uint64_t epoch; /* likewise; of the region maps, or 0 if none is valid */
    uint64_t slots;
    TAILQ_HEAD(, ranges_entry) by_age;
    LIST_HEAD(, ranges_entry) buckets[RANGES_BUCKETS];
};

struct ranges_entry *ranges_find_locked(const struct ranges *ranges, const gfid_t *gfid) nowait;
/* An empty entry for a file that has none. NULL: no memory. */
struct ranges_entry *ranges_add_locked(struct ranges *ranges, const gfid_t *gfid) nowait;
/* Accepts NULL. */
void ranges_remove_locked(struct ranges *ranges, struct ranges_entry *entry) nowait;
/* Keeps a blocked entry, and accepts NULL. */
void ranges_forget_locked(struct ranges *ranges, struct ranges_entry *entry) nowait;
void ranges_forget_all_locked(struct ranges *ranges) nowait;

/* How large a map may grow now. */
uint32_t ranges_slots_max_locked(const struct ranges *ranges) nowait;
/* After the entry's maps have changed. */
void ranges_recount_locked(struct ranges *ranges, struct ranges_entry *entry) nowait;
/* Drops what lies before the latest cut if that is the settled one, and makes a new cut. */
void ranges_cut_locked(struct ranges *ranges, struct ranges_entry *entry, struct ranges_cut cut,
                       uint64_t floor) nowait;
/* Takes the latest cut back, so that `record` is complete. */
void ranges_join_locked(struct ranges *ranges, struct ranges_entry *entry) nowait;

static inline uint64_t timespec_to_ns(struct timespec time)
{
    return (uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_nsec;
}
