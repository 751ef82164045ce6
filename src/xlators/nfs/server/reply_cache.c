/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/reply_cache.h"

#include <xxhash.h>

#include "core/env.h"
#include "core/sync.h"

enum {
    BUCKETS = 8192,
    CACHE_BYTES_MAX = 8 << 20,
    KEEP_S = 600
};

struct nfs_cached_reply {
    LIST_ENTRY(nfs_cached_reply) in_bucket;
    TAILQ_ENTRY(nfs_cached_reply) by_age;
    XXH128_hash_t hash; /* of key and body */
    uint64_t done_ns;
    size_t bytes;
    void *reply; /* NULL: the request is running */
};

struct nfs_reply_cache {
    pthread_mutex_t mutex;
    struct fcond finished;
    uint64_t count, bytes; /* of `done` */
    TAILQ_HEAD(, nfs_cached_reply) done;
    LIST_HEAD(, nfs_cached_reply) buckets[BUCKETS];
};

struct nfs_reply_cache *nfs_reply_cache_new(void)
{
    struct nfs_reply_cache *cache = calloc(1, sizeof(*cache));
    if (!cache)
        return NULL;
    pthread_mutex_init(&cache->mutex, NULL);
    fcond_init(&cache->finished);
    TAILQ_INIT(&cache->done);
    return cache;
}

static void trim_locked(struct nfs_reply_cache *cache, uint64_t count_max)
{
    uint64_t now_ns = env_now_ns();

    for (struct nfs_cached_reply *entry = TAILQ_FIRST(&cache->done), *next; entry; entry = next) {
        if (cache->count <= count_max && cache->bytes <= CACHE_BYTES_MAX &&
            now_ns < entry->done_ns + KEEP_S * NS_PER_S)
            return;
        next = TAILQ_NEXT(entry, by_age);
        TAILQ_REMOVE(&cache->done, entry, by_age);
        LIST_REMOVE(entry, in_bucket);
        cache->count--;
        cache->bytes -= sizeof(*entry) + entry->bytes;
        free(entry->reply);
        free(entry);
    }
}

void nfs_reply_cache_free(struct nfs_reply_cache *cache)
{
    if (cache)
        trim_locked(cache, 0);
    free(cache);
}

static struct nfs_cached_reply *find_locked(struct nfs_reply_cache *cache, XXH128_hash_t hash)
{
    struct nfs_cached_reply *entry;

    LIST_FOREACH(entry, &cache->buckets[hash.low64 % BUCKETS], in_bucket)
    if (XXH128_isEqual(entry->hash, hash))
        break;
    return entry;
}

bool nfs_reply_cache_begin(struct nfs_reply_cache *cache, const struct nfs_reply_key *key,
                           struct reader body, struct writer *w,
                           struct nfs_cached_reply **ret_entry)
{
    XXH128_hash_t hash = XXH3_128bits_withSeed(body.pos, reader_left(&body),
                                               XXH3_64bits(key, sizeof(*key)));
    struct nfs_cached_reply *entry;
    HOLD(&cache->mutex);

    trim_locked(cache, UINT64_MAX);
    while ((entry = find_locked(cache, hash)) && !entry->reply)
        fcond_wait(&cache->finished, &cache->mutex, "the original request");
    if (entry) {
        writer_raw(w, entry->reply, entry->bytes);
        return true;
    }
    entry = *ret_entry = calloc(1, sizeof(*entry));
    if (entry) {
        entry->hash = hash;
        LIST_INSERT_HEAD(&cache->buckets[hash.low64 % BUCKETS], entry, in_bucket);
    }
    return false;
}

void nfs_reply_cache_end(struct nfs_reply_cache *cache, struct nfs_cached_reply *entry,
                         const void *reply, size_t bytes, uint64_t count_max)
{
    if (!entry)
        return;
    HOLD(&cache->mutex);
    fcond_wake_all(&cache->finished);
    entry->reply = bytes > 0 ? malloc(bytes) : NULL;
    if (!entry->reply) {
        LIST_REMOVE(entry, in_bucket);
        free(entry);
        return;
    }
    memcpy(entry->reply, reply, bytes);
    entry->bytes = bytes;
    entry->done_ns = env_now_ns();
    TAILQ_INSERT_TAIL(&cache->done, entry, by_age);
    cache->count++;
    cache->bytes += sizeof(*entry) + bytes;
    trim_locked(cache, count_max);
}
