/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/listing.h"

#include <stdlib.h>
#include <xxhash.h>

enum {
    HISTORY_MAX = 1 << 20, /* names of one brick; a longer listing cannot move */
    HISTORY_ROOM_MIN = 16,
    PARKED_MAX = 64,
    PARKED_NAMES_MAX = 2 * HISTORY_MAX,
    TAG_BITS = 6,
    TAG_MAX = (1 << TAG_BITS) - 1,
    POSITION_BITS = 44,                /* so that cluster/distribute keeps a cookie whole */
    DROPPED_BITS = 63 - POSITION_BITS, /* of a large offset, which is a hash */
};
#define POSITION_MASK ((1ULL << POSITION_BITS) - 1)
#define COOKIE_LARGE (1ULL << (POSITION_BITS + TAG_BITS))
#define PARKED_AT_END_NS (60 * NS_PER_S)

struct cluster_listing *cluster_listing_new(const gfid_t *dir)
{
    struct cluster_listing *listing = calloc(1, sizeof(*listing));

    if (listing)
        listing->dir = *dir;
    return listing;
}

void cluster_listing_free(struct cluster_listing *listing)
{
    if (listing)
        free(listing->history);
    free(listing);
}

/* --- bricks ----------------------------------------------------------------------------------- */

static uint64_t hash_of(const char *text, uint64_t seed)
{
    return text ? XXH64(text, strlen(text), seed) : seed;
}

/* The same on every client. It changes when the brick is replaced. */
static uint64_t brick_id(const struct cluster *cluster, unsigned brick)
{
    const struct xlator *child = cluster->xl->children[brick];

    HOLD(&cluster->xl->graph->shown);
    uint64_t id = hash_of(option_set_get(&child->options, "remote-host"), hash_of(child->name, 0));
    return hash_of(option_set_get(&child->options, "remote-subvolume"), id) ?: 1;
}

static void brick_tags(const struct cluster *cluster, uint32_t ret_tags[CLUSTER_BRICKS_MAX])
{
    uint64_t used = 0;

    for_each_brick(i, cluster->all) {
        uint32_t tag = (uint32_t)(brick_id(cluster, i) % TAG_MAX) + 1;
        while (used & 1ULL << tag)
            tag = tag % TAG_MAX + 1;
        used |= 1ULL << tag;
        ret_tags[i] = tag;
    }
}

brick_set cluster_listing_brick(const struct cluster *cluster,
                                const struct cluster_listing *listing)
{
    for_each_brick(i, listing->brick_id ? cluster->all : 0)
        if (brick_id(cluster, i) == listing->brick_id)
            return BRICK_BIT(i);
    return 0;
}

/* --- cookies ---------------------------------------------------------------------------------- */

static uint64_t cookie_here(const struct cluster_listing *listing)
{
    return listing->count > listing->skipped ? listing->history[listing->count - 1].cookie
                                             : listing->start_cookie;
}

/* Offsets are rounded down, so a cookie without its history may repeat a name but never skips one.
 * That takes two hashes with the same upper 44 bits. */
static uint64_t cookie_next(const struct cluster_listing *listing, uint64_t offset)
{
    if (listing->is_raw)
        return offset;
    if (!listing->tag)
        return COOKIE_LARGE | ((listing->serial_base + listing->count) & POSITION_MASK) << TAG_BITS;
    if (offset <= POSITION_MASK)
        return offset << TAG_BITS | listing->tag;
    uint64_t position = MIN(offset, (uint64_t)INT64_MAX) >> DROPPED_BITS;
    uint64_t cookie = COOKIE_LARGE | position << TAG_BITS | listing->tag;
    return cookie == cookie_here(listing) ? cookie - (1 << TAG_BITS) : cookie;
}

static uint64_t cookie_offset(uint64_t cookie)
{
    uint64_t position = cookie >> TAG_BITS & POSITION_MASK;

    return cookie & COOKIE_LARGE ? position << DROPPED_BITS : position;
}

/* --- the history ------------------------------------------------------------------------------ */

static int compare_hashes(const void *left, const void *right)
{
    const struct listed_name *a = left, *b = right;

    return (a->hash > b->hash) - (a->hash < b->hash);
}

static int history_append(struct cluster_listing *listing, struct listed_name name)
{
    if (listing->count == listing->room) {
        size_t room = MAX(listing->room + listing->room / 2, (size_t)HISTORY_ROOM_MIN);
        void *grown = realloc(listing->history, room * sizeof(name));
        if (!grown)
            return -ENOMEM;
        listing->history = grown;
        listing->room = room;
    }
    listing->history[listing->count++] = name;
    listing->known = listing->count;
    return 0;
}

/* How many names of the history follow the cookie. -ENOENT: it is not there. */
static ssize_t history_after(const struct cluster_listing *listing, uint64_t cookie)
{
    size_t at = listing->known;

    while (at > listing->skipped && listing->history[at - 1].cookie != cookie)
        at--;
    if (at == listing->skipped && cookie != listing->start_cookie)
        return -ENOENT;
    return (ssize_t)(listing->known - at);
}

/* Keeps only the position. */
static void history_shorten(struct cluster_listing *listing)
{
    listing->history[listing->skipped] = listing->history[listing->count - 1];
    listing->serial_base += listing->count - listing->skipped - 1;
    listing->known = listing->count = listing->skipped + 1;
    listing->is_incomplete = true;
}

static void history_clear(struct cluster_listing *listing)
{
    *listing = (struct cluster_listing){ .dir = listing->dir,
                                         .history = listing->history,
                                         .room = listing->room };
}

/* add-brick appends, so the brick that returned raw offsets is the first. */
static int seek_without_history(const struct cluster *cluster, struct cluster_listing *listing,
                                uint64_t cookie)
{
    const bool is_raw = listing->is_raw;
    const struct listed_name here = { 0, is_raw ? cookie : cookie_offset(cookie), cookie };
    uint32_t tags[CLUSTER_BRICKS_MAX];

    brick_tags(cluster, tags);
    for_each_brick(i, cluster->all) {
        if (!is_raw && (cookie >= 2 * COOKIE_LARGE || (cookie & TAG_MAX) != tags[i]))
            continue;
        uint64_t id = brick_id(cluster, i);
        uint32_t connection = listing->brick_id == id ? listing->connection : 0;
        history_clear(listing);
        listing->brick_id = id;
        listing->connection = connection;
        listing->tag = tags[i];
        listing->is_raw = is_raw;
        listing->is_incomplete = true;
        return history_append(listing, here);
    }
    return -EIO;
}

int cluster_listing_seek(const struct cluster *cluster, struct cluster_listing *listing,
                         uint64_t cookie)
{
    if (cookie == 0) {
        history_clear(listing);
        return 0;
    }
    ssize_t after = history_after(listing, cookie);
    if (after < 0)
        return seek_without_history(cluster, listing, cookie);
    listing->count = listing->known - (size_t)after;
    if (listing->count - listing->skipped > HISTORY_MAX)
        history_shorten(listing);
    return 0;
}

uint64_t cluster_listing_offset(const struct cluster_listing *listing, size_t back)
{
    return listing->count > listing->skipped + back
               ? listing->history[listing->count - back - 1].offset
               : 0;
}

/* Other callers with cookies of the former brick may depend on this history too. */
static void park_copy(struct cluster *cluster, const struct cluster_listing *listing)
{
    const size_t bytes = listing->known * sizeof(listing->history[0]);
    struct cluster_listing *copy = malloc(sizeof(*copy));
    struct listed_name *history = copy ? malloc(bytes) : NULL;

    if (!history) {
        free(copy);
        return;
    }
    *copy = *listing;
    copy->history = memcpy(history, listing->history, bytes);
    copy->room = listing->known;
    copy->is_at_end = false;
    cluster_listing_park(cluster, copy);
}

void cluster_listing_move(struct cluster *cluster, struct cluster_listing *listing, unsigned brick)
{
    uint32_t tags[CLUSTER_BRICKS_MAX];

    assert(!listing->is_incomplete);
    if (listing->count > 0 && listing->tag)
        park_copy(cluster, listing);
    listing->known = listing->count;
    brick_tags(cluster, tags);
    listing->brick_id = brick_id(cluster, brick);
    listing->tag = listing->count ? 0 : tags[brick];
    if (listing->count == 0)
        return;
    listing->start_cookie = cookie_here(listing);
    qsort(listing->history, listing->count, sizeof(listing->history[0]), compare_hashes);
    listing->skipped = listing->count;
    env_random(&listing->serial_base, sizeof(listing->serial_base));
}

int cluster_listing_add(struct cluster_listing *listing, struct dirent_entry *entry)
{
    const struct listed_name name = { hash_of(entry->name, 0), entry->off,
                                      cookie_next(listing, entry->off) };

    if (listing->skipped &&
        bsearch(&name, listing->history, listing->skipped, sizeof(name), compare_hashes))
        return -EEXIST;
    entry->off = name.cookie;
    return history_append(listing, name);
}

bool cluster_listing_ends_with(const struct cluster_listing *listing,
                               const struct dirent_entry *entry)
{
    assert(listing->count > listing->skipped);
    const struct listed_name *last = &listing->history[listing->count - 1];

    return last->offset == entry->off && last->hash == hash_of(entry->name, 0);
}

/* --- parked listings, oldest first ------------------------------------------------------------ */

/* Returns the one to drop, or NULL. Listings that have ended go first. */
static struct cluster_listing *parked_excess_locked(const struct cluster *cluster, uint64_t now_ns)
{
    struct cluster_listing *listing, *ended = NULL;
    size_t count = 0, names = 0;

    TAILQ_FOREACH(listing, &cluster->parked, link)
    {
        count++;
        names += listing->room;
        if (!ended && listing->is_at_end)
            ended = listing;
    }
    if (count > PARKED_MAX || (count > 1 && names > PARKED_NAMES_MAX))
        return ended ? ended : TAILQ_FIRST(&cluster->parked);
    return ended && now_ns > ended->parked_ns + PARKED_AT_END_NS ? ended : NULL;
}

void cluster_listing_park(struct cluster *cluster, struct cluster_listing *listing)
{
    const uint64_t now_ns = env_now_ns();

    listing->parked_ns = now_ns;
    HOLD(&cluster->mutex);
    TAILQ_INSERT_TAIL(&cluster->parked, listing, link);
    for (struct cluster_listing *excess; (excess = parked_excess_locked(cluster, now_ns));) {
        TAILQ_REMOVE(&cluster->parked, excess, link);
        cluster_listing_free(excess);
    }
}

/* Several may have the cookie. The caller's own is most likely the one that ends nearest to it. */
struct cluster_listing *cluster_listing_unpark(struct cluster *cluster, const gfid_t *dir,
                                               uint64_t cookie)
{
    struct cluster_listing *listing, *best = NULL;
    size_t best_cost = SIZE_MAX;

    HOLD(&cluster->mutex);
    TAILQ_FOREACH(listing, &cluster->parked, link)
    {
        ssize_t after = gfid_equal(&listing->dir, dir) ? history_after(listing, cookie) : -ENOENT;
        size_t cost = (size_t)after + (listing->is_incomplete ? PARKED_NAMES_MAX : 0);
        if (after >= 0 && cost <= best_cost) {
            best = listing;
            best_cost = cost;
        }
    }
    if (best)
        TAILQ_REMOVE(&cluster->parked, best, link);
    return best;
}

void cluster_free_listings(struct cluster *cluster)
{
    for (struct cluster_listing *listing; (listing = TAILQ_FIRST(&cluster->parked));) {
        TAILQ_REMOVE(&cluster->parked, listing, link);
        cluster_listing_free(listing);
    }
}
