/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Lookups that miss the cache fetch pages of their directory.
 * Promises: for lookups in no order, the entries that are fetched in vain are at most as many as
 *           those that are used, beyond DEBT_ALLOWED and one page. */
#include "fop/shard_names.h"
#include "xlators/protocol/client/cache/cache_parts.h"

#define MISS_GAP_MAX_NS (250 * NS_PER_MS) /* on average; rarer misses gain nothing by a prefetch */
#define SLOW_PAGE_NS (250 * NS_PER_MS)    /* the brick has read its inodes from the disk */

enum {
    MISSES_BEFORE_PREFETCH = 8,
    MISSES_IN_SMALL_DIR = 2,
    HITS_FOR_TRUST = 3,
    SMALL_DIR_BYTES = 4096,
    PREFETCH_DOUBLINGS_MAX = 12,
    REST_PER_SLOW_PAGE = 20, /* times its duration */
    DEBT_ALLOWED = 128,
    DEBT_MAX = 1024, /* and the largest credit */
};

static void debt_add_locked(struct cache *cache, int entries)
{
    cache->guess_debt = MAX(MIN(cache->guess_debt + entries, DEBT_MAX), -DEBT_MAX);
}

void cache_prefetch_note_hit_locked(struct cache *cache, struct cache_node *dir,
                                    struct cache_node *node)
{
    if (dir->misses > 0 && ++dir->hits % CACHE_HITS_PER_MISS == 0)
        dir->misses--;
    if (node && node->is_guessed) {
        node->is_guessed = false;
        cache->guess_hits++;
        debt_add_locked(cache, -2); /* it was not in vain, and it is used */
    }
}

void cache_prefetch_postpone_locked(struct cache *cache, const gfid_t *dir)
{
    struct cache_node *node = cache_node_find(&cache->store, dir);

    if (node)
        node->misses = 0;
}

static void note_miss_locked(struct cache *cache, const char *name)
{
    const char *before = cache->missed_name;

    cache->sorted_misses = strcmp(name, before) > 0 || strverscmp(name, before) > 0
                               ? MIN(cache->sorted_misses + 1, (unsigned)MISSES_BEFORE_PREFETCH)
                               : 0;
    snprintf(cache->missed_name, sizeof(cache->missed_name), "%s", name);
    debt_add_locked(cache, -1);
}

/* A page pays only later for a program that visits all names in order, or that creates files. */
static bool may_pay_locked(const struct cache *cache, const struct cache_node *dir)
{
    return cache->guess_debt <= DEBT_ALLOWED ||
           cache->sorted_misses >= MISSES_BEFORE_PREFETCH - 1 ||
           (dir->was_name_absent && dir->listing_version != dir->prefetch_version);
}

/* Each pass over the directory that does not end the misses doubles the misses before the next. */
static bool are_misses_enough_locked(const struct cache *cache, struct cache_node *dir,
                                     uint64_t now_ns)
{
    const bool is_small = dir->has_stat && dir->stat.size <= SMALL_DIR_BYTES && !dir->scan_ns &&
                          !dir->prefetches;
    const bool have_pages_paid = cache->guess_hits >= HITS_FOR_TRUST;
    const unsigned needed = is_small ? (have_pages_paid ? 1 : MISSES_IN_SMALL_DIR)
                                     : MISSES_BEFORE_PREFETCH << dir->prefetches;

    if (now_ns < dir->misses_ns)
        return false;
    if (dir->misses == 0 || now_ns > dir->misses_ns + needed * MISS_GAP_MAX_NS) {
        dir->misses = 0;
        dir->misses_ns = now_ns;
    }
    dir->misses += dir->misses < needed;
    return dir->misses >= needed;
}

static bool is_prefetch_due(struct cache_request *req, const struct inode *inode, const char *name,
                            struct readdirp_args *ret_range)
{
    struct cache *cache = req->cache;

    HOLD(&cache->mutex);
    struct cache_node *dir = cache_node_find(&cache->store, &inode->gfid);
    if (!dir || !req->generation || !cache->policy.metadata_age_ns)
        return false;
    note_miss_locked(cache, name);
    if (dir->scan_ns && req->now_ns >= dir->scan_ns + cache->policy.metadata_age_ns)
        dir->prefetches = 0;
    if (!are_misses_enough_locked(cache, dir, req->now_ns) || !may_pay_locked(cache, dir))
        return false;
    dir->misses = 0;
    /* It has the blocks of all images, so a further page is unlikely to have one of ours. */
    if (dir->prefetch_cookie != 0 && gfid_is(&inode->gfid, SHARD_DIR_GFID))
        return false;
    /* Whoever creates files in a large directory only has to know which names are free. */
    req->wants_only_names = dir->was_name_absent && dir->prefetch_cookie != 0;
    ret_range->offset = dir->prefetch_cookie;
    ret_range->size = cache->policy.listing_bytes;
    return true;
}

bool cache_prefetch(struct cache_request *req, struct inode *inode, const char *name)
{
    struct readdirp_args in = { 0 };

    if (!is_prefetch_due(req, inode, name, &in))
        return false;
    struct cache_cover *cover = TAKE(req->call->cover);
    req->is_guess = true;
    const int count = cache_fetch_page(req, inode, &in, 0);
    const uint64_t now_ns = env_now_ns(), page_ns = now_ns - req->now_ns;
    req->call->cover = cover;
    req->wants_only_names = req->is_guess = false;
    HOLD(&req->cache->mutex);
    req->cache->guess_hits /= 2;
    debt_add_locked(req->cache, MAX(count - 2, 0)); /* not "." and ".." */
    struct cache_node *dir = cache_node_find(&req->cache->store, &inode->gfid);
    if (dir) {
        dir->prefetch_cookie = in.offset;
        dir->prefetch_version = dir->listing_version;
        dir->prefetches += in.offset == 0 && dir->prefetches < PREFETCH_DOUBLINGS_MAX;
        if (page_ns >= SLOW_PAGE_NS)
            dir->misses_ns = now_ns + REST_PER_SLOW_PAGE * page_ns;
    }
    return count >= 0;
}
