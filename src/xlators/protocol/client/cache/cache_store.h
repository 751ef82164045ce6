/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The memory of one connection's cache: nodes by gfid, and their items, in one LRU list.
 * The caller provides the lock. Only the trim, expire and drop functions free anything. */
#pragma once

#include <sys/queue.h>

#include "fop/content_stamp.h"
#include "fop/iatt.h"

enum cache_kind {
    KIND_NODE,
    KIND_NAME,    /* struct cache_name */
    KIND_ENTRY,   /* struct cache_entry; the index is the cookie before it */
    KIND_ADDED,   /* see cache_list_patch.c */
    KIND_PAGE,    /* file data; the index is the page number */
    KIND_LINK,    /* a symlink's target */
    KIND_XATTRS,  /* all of them; see cache_xattr_list.c */
    KIND_WRITTEN, /* struct cache_written */
};

struct cache_object {
    TAILQ_ENTRY(cache_object) lru;
    struct cache_object *next; /* in its hash chain */
    uint64_t stored_ns;        /* of a node: when the brick last sent its attributes */
    uint32_t hash;             /* of a node: its lease bucket */
    enum cache_kind kind : 8;
    uint32_t used_s : 24; /* the store's clock_s at the latest use */
};

struct cache_node {
    struct cache_object object;
    struct iatt stat; /* the gfid is always valid */
    bool has_stat;
    bool has_lease, has_names_lease;
    bool has_access;      /* an access lease in place of has_lease: the times may be old */
    bool has_unread_data; /* it came with a lookup */
    bool is_guessed;      /* it came with a prefetched page, and has not been looked up */
    uint32_t xattr_bytes;
    struct content_stamp stamp; /* true while the lease is held */
    uint64_t known_keys; /* bits of cache->key: each is in xattrs, or the inode does not have it */
    struct dict *xattrs;
    uint64_t leased_ns;                       /* since when has_lease has been true */
    uint64_t kernel_attr_ns, kernel_names_ns; /* when the kernel last relied on each lease */
    uint64_t latest_name_ns, latest_name;     /* not in kernel_names_ns: a lookup, and its hash */
    LIST_HEAD(, cache_item) items, names;     /* under the inode lease and the names lease */

    uint32_t listing_version;
    uint16_t misses; /* of lookups, less one for every CACHE_HITS_PER_MISS hits */
    uint8_t hits, prefetches;
    uint32_t prefetch_version; /* listing_version at the latest prefetch */
    uint64_t prefetch_cookie;
    uint64_t misses_ns;            /* they count from then on */
    uint64_t scan_cookie, scan_ns; /* every name before the cookie is an item; scan_ns 0: none */
    bool is_complete;              /* so is every other name */
    bool was_name_absent;          /* in the brick's latest reply to a lookup */
};

/* When the kernel last relied on the names lease. */
static inline uint64_t cache_node_names_used_ns(const struct cache_node *node)
{
    return MAX(node->kernel_names_ns, node->latest_name_ns);
}

struct cache_item {
    struct cache_object object;
    LIST_ENTRY(cache_item) of_node;
    struct cache_node *node;
    uint64_t index;
    uint32_t bytes;
    alignas(uint64_t) uint8_t data[];
};

struct cache_name {
    gfid_t gfid;
    enum {
        NAME_PRESENT,
        NAME_ABSENT,
        NAME_UNKNOWN /* an exception in a complete directory */
    } state;
    char text[];
};

struct cache_entry {
    gfid_t gfid;
    uint64_t cookie, ino;
    uint32_t type, listing_version;
    char name[]; /* "": the end of the directory */
};

struct cache_written {
    struct cache_item *item;
    uint8_t *content; /* the whole of a small file; owned */
    uint32_t bytes;
    bool is_unread;
    TAILQ_ENTRY(cache_written) unread;
};

enum {
    CACHE_RECENT_XATTRS = 4,
    CACHE_HITS_PER_MISS = 8, /* with more, single lookups cost a brick less than a listing */
};

struct cache_table {
    struct cache_object **chains;
    uint32_t size, count; /* size is a power of two, or 0 */
};

struct cache_store {
    struct cache_table nodes, items;
    TAILQ_HEAD(, cache_object) lru;                  /* the least recently used comes first */
    TAILQ_HEAD(, cache_written) unread;              /* the oldest comes first */
    struct dict *recent_xattrs[CACHE_RECENT_XATTRS]; /* for nodes with equal ones to share */
    unsigned recent_count;
    uint64_t bytes, unread_bytes;
    uint64_t wasted_bytes, wasted_files; /* dropped unread since the latest was read */
    uint32_t clock_s;                    /* as of the latest cache_store_expire; wraps at 24 bits */
    uint64_t evicted_kernel_ns;          /* the latest kernel_*_ns of any evicted node */
};

void cache_store_init(struct cache_store *store) nowait;
/* Frees everything; the store stays usable. */
void cache_store_clear(struct cache_store *store) nowait;
void cache_store_trim(struct cache_store *store, uint64_t bytes_max) nowait;
/* Frees a batch of what has not been used for age_ns. Also advances clock_s. */
void cache_store_expire(struct cache_store *store, uint64_t now_ns, uint64_t age_ns) nowait;

/* Both mark the node as used. cache_node_get creates it; NULL: no memory. */
struct cache_node *cache_node_find(struct cache_store *store, const gfid_t *gfid) nowait;
struct cache_node *cache_node_get(struct cache_store *store, const gfid_t *gfid) nowait;
/* Iterates over the nodes of a lease bucket, starting with after = NULL. */
struct cache_node *cache_bucket_next(struct cache_store *store, uint32_t bucket,
                                     const struct cache_node *after) nowait;
/* Takes over xattrs, which may be NULL, and which nobody may change afterwards. */
void cache_node_set_xattrs(struct cache_store *store, struct cache_node *node, struct dict *xattrs,
                           uint64_t known_keys) nowait;
void cache_node_drop_data(struct cache_store *store, struct cache_node *node) nowait;
/* Drop all that one lease covers, and the lease. */
void cache_node_drop_inode(struct cache_store *store, struct cache_node *node) nowait;
void cache_node_drop_names(struct cache_store *store, struct cache_node *dir) nowait;

struct cache_item *cache_item_find(struct cache_store *store, struct cache_node *node,
                                   enum cache_kind kind, uint64_t index) nowait;
/* Replaces any item with that key. The caller fills in the data. NULL: no memory. */
struct cache_item *cache_item_put(struct cache_store *store, struct cache_node *node,
                                  enum cache_kind kind, uint64_t index, size_t bytes) nowait;
/* The item of that kind with index 0, if there is one. */
void cache_item_drop(struct cache_store *store, struct cache_node *node, enum cache_kind kind)
    nowait;

/* Takes over the content, and drops the oldest unread contents beyond the limit. May free other
 * nodes than this one. */
void cache_written_put(struct cache_store *store, struct cache_node *node, uint8_t *content,
                       uint32_t bytes, uint64_t unread_bytes_max) nowait;
struct cache_written *cache_written_find(struct cache_store *store, struct cache_node *node) nowait;
void cache_written_note_read(struct cache_store *store, struct cache_written *written) nowait;

struct cache_item *cache_name_find(struct cache_store *store, struct cache_node *dir,
                                   const char *name) nowait;
/* gfid NULL: the name does not exist. */
void cache_name_put(struct cache_store *store, struct cache_node *dir, const char *name,
                    const gfid_t *gfid) nowait;
void cache_name_forget(struct cache_store *store, struct cache_node *dir, const char *name) nowait;
