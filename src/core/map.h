/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A hash table from byte strings to values of one size. Values do not move, and are iterated in the
 * order of their insertion. It has no lock.
 *
 *     struct map files = map_of(sizeof(struct file));
 *     struct file *file = map_put(&files, &gfid, sizeof(gfid));
 *     map_each(&files, file)
 *         ...
 *     map_clear(&files, NULL);
 */
#pragma once

#include "core/auto.h"

struct map_item;

struct map {
    size_t value_bytes, count, bucket_count;
    struct map_item **buckets, *first, *last;
};

static inline struct map map_of(size_t value_bytes)
{
    return (struct map){ .value_bytes = value_bytes };
}

/* NULL: there is none. */
void *map_get(const struct map *map, const void *key, size_t key_bytes) nowait;
/* The key's value, zeroed if it is new. NULL: no memory. */
void *map_put(struct map *map, const void *key, size_t key_bytes) nowait;
void map_remove(struct map *map, void *value) nowait;
/* Calls fini, which may be NULL, on each value. The map can be used again. */
void map_clear(struct map *map, void (*fini)(void *value));
/* The value after this one, or the first after NULL. NULL: the end. */
void *map_next(const struct map *map, const void *value) nowait;
void *map_last(const struct map *map) nowait;
/* The copy of a value's key, followed by a NUL. */
const void *map_key(const struct map *map, const void *value) nowait;

#define map_each(map, value) for (value = map_next(map, NULL); value; value = map_next(map, value))
