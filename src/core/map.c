/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/map.h"

#include <stdlib.h>
#include <string.h>

/* The key follows the value. */
struct map_item {
    struct map_item *chain, *previous, *next;
    uint32_t hash, key_bytes;
    uint64_t value[];
};

static struct map_item *item_of(const void *value)
{
    return container_of((uintptr_t)value, struct map_item, value);
}

static uint32_t hash_of(const uint8_t *key, size_t bytes)
{
    uint64_t hash = 0xcbf29ce484222325; /* FNV-1a */

    for (size_t i = 0; i < bytes; i++)
        hash = (hash ^ key[i]) * 0x100000001b3;
    return (uint32_t)(hash ^ hash >> 32);
}

static struct map_item **bucket_of(const struct map *map, uint32_t hash)
{
    return &map->buckets[hash & (map->bucket_count - 1)];
}

static void item_chain(struct map *map, struct map_item *item)
{
    item->chain = *bucket_of(map, item->hash);
    *bucket_of(map, item->hash) = item;
}

/* Without memory the chains only get longer. */
static void map_grow(struct map *map)
{
    const size_t count = MAX(2 * map->bucket_count, (size_t)16);
    struct map_item **buckets = calloc(count, sizeof(struct map_item *));

    if (!buckets)
        return;
    free(map->buckets);
    map->buckets = buckets;
    map->bucket_count = count;
    for (struct map_item *item = map->first; item; item = item->next)
        item_chain(map, item);
}

const void *map_key(const struct map *map, const void *value)
{
    return (const char *)value + map->value_bytes;
}

void *map_get(const struct map *map, const void *key, size_t key_bytes)
{
    const uint32_t hash = hash_of(key, key_bytes);

    for (struct map_item *item = map->count ? *bucket_of(map, hash) : NULL; item;
         item = item->chain)
        if (item->hash == hash && item->key_bytes == key_bytes &&
            memcmp(map_key(map, item->value), key, key_bytes) == 0)
            return item->value;
    return NULL;
}

void *map_put(struct map *map, const void *key, size_t key_bytes)
{
    void *value = map_get(map, key, key_bytes);

    if (value)
        return value;
    if (map->count >= map->bucket_count)
        map_grow(map);
    struct map_item *item = map->buckets
                                ? calloc(1, sizeof(*item) + map->value_bytes + key_bytes + 1)
                                : NULL;
    if (!item)
        return NULL;
    item->hash = hash_of(key, key_bytes);
    item->key_bytes = (uint32_t)key_bytes;
    memcpy((char *)item->value + map->value_bytes, key, key_bytes);
    item_chain(map, item);
    item->previous = map->last;
    *(map->last ? &map->last->next : &map->first) = item;
    map->last = item;
    map->count++;
    return item->value;
}

void map_remove(struct map *map, void *value)
{
    struct map_item *item = item_of(value), **link = bucket_of(map, item->hash);

    while (*link != item)
        link = &(*link)->chain;
    *link = item->chain;
    *(item->previous ? &item->previous->next : &map->first) = item->next;
    *(item->next ? &item->next->previous : &map->last) = item->previous;
    map->count--;
    free(item);
}

void map_clear(struct map *map, void (*fini)(void *value))
{
    for (struct map_item *item = map->first, *next; item; item = next) {
        next = item->next;
        if (fini)
            fini(item->value);
        free(item);
    }
    free(map->buckets);
    *map = map_of(map->value_bytes);
}

void *map_next(const struct map *map, const void *value)
{
    struct map_item *item = value ? item_of(value)->next : map->first;

    return item ? item->value : NULL;
}

void *map_last(const struct map *map)
{
    return map->last ? map->last->value : NULL;
}
