/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the parts of the cache share.
 *
 *   cache.c         life cycle and dispatch          cache_stat.c    names, attributes, xattrs
 *   cache_lease.c   renewals and recalls             cache_list.c    listings
 *   cache_store.c   memory                           cache_data.c    opens and reads
 *   cache_xattr.c   which xattrs a request names     cache_change.c  this client's own changes
 *   cache_written.c the data of small files that this client has written
 *   cache_prefetch.c when missed lookups fetch a directory
 *   cache_xattr_list.c all xattrs of an inode
 *   cache_list_patch.c a large listing that gains a name
 *   cache_access.c  whom the cache may serve
 *
 * Locks: opening (across waits), then mutex, then the graph's `shown` and the RPC client's. */
#pragma once

#include <limits.h>

#include "fop/cache_lease.h"
#include "fop/cluster_keys.h"
#include "graph/cache_policy.h"
#include "graph/footprint.h"
#include "xlators/protocol/client/cache/cache.h"
#include "xlators/protocol/client/cache/cache_store.h"
#include "xlators/protocol/client/cache/forward.h"
#include "xlators/protocol/client/calls/names.h"
#include "xlators/protocol/client/files/remote_fd.h"

#define ACL_XATTR "system.posix_acl_access"

enum {
    CACHE_KEYS_MAX = 64,
    CACHE_CALLERS_MAX = 64,
    CACHE_PAGE_BYTES = 128 * 1024,
    CACHE_ENTRY_WIRE_BYTES = 200,   /* and its name */
    CACHE_FEW_ENTRIES_BYTES = 2048, /* at least four */
    CACHE_MISS = -4092,             /* no errno */
};

struct cache {
    struct remote *remote;
    struct fmutex opening;        /* held while deferred opens are sent */
    _Atomic bool has_deferred[2]; /* [1]: of directories */

    pthread_mutex_t mutex; /* what follows */
    struct cache_store store;
    struct change_clock clock;
    struct cache_policy policy;
    uint32_t generation; /* the connection that granted the leases; 0: its brick has none */
    uint32_t epoch, flags;
    uint64_t connected_ns, until_ns, renew_ns;
    _Atomic uint64_t grace_ns, resets;
    bool has_kernel, is_wanted;
    bool has_stamps;   /* the brick has given one on this connection */
    bool is_suspended; /* for the rest of the connection */
    bool is_stopping, has_timer;
    unsigned fibers, removals;
    struct fcond changed; /* fibers, is_stopping */

    char *key[CACHE_KEYS_MAX]; /* the xattrs that have been asked for; never removed */
    uint32_t key_hash[CACHE_KEYS_MAX];
    unsigned key_count;
    uint64_t common_keys;    /* those that every request for attributes asks for */
    uint64_t fragment_keys;  /* those of them that are the marks of a fragment */
    unsigned content_credit; /* lookups that may still fetch data which nobody has read */
    uint64_t migrated_ns;    /* when a file last left the brick; 0: never */
    uint64_t hits, misses, recalls;

    /* cache_access.c */
    struct cache_caller *callers[CACHE_CALLERS_MAX];
    uint64_t caller_serial;

    /* cache_prefetch.c */
    int32_t guess_debt;     /* prefetched entries, less what lookups have earned */
    unsigned guess_hits;    /* prefetched entries that were used; halved with each page */
    unsigned sorted_misses; /* in a row, each with a later name than the one before */
    char missed_name[NAME_MAX + 1];
};

/* One operation. The rest describes the moment when it began. */
struct cache_request {
    struct cache *cache;
    struct call *call;
    uint64_t began, now_ns;
    uint64_t resets;
    struct content_stamp *stamp; /* gets that of the reply; or NULL */
    uint32_t generation;         /* 0: nothing may be served or stored */
    bool wants_only_names;       /* of a listing: no attributes or cookies are stored */
    bool is_guess;               /* of a listing: nobody has asked for it */
};

/* cache.c */
static inline bool cache_is_fresh(const struct cache_request *req,
                                  const struct cache_object *object, uint64_t age_ns)
{
    return age_ns && req->now_ns < object->stored_ns + age_ns;
}
/* The node if it has attributes that are younger than age_ns, and the leases are in force. */
struct cache_node *cache_find_locked(const struct cache_request *req, const gfid_t *gfid,
                                     uint64_t age_ns) nowait;
/* Whether the brick may know something about the descriptor that would fail the operation. */
bool cache_must_ask_about(const struct cache_request *req, struct fd *fd) nowait;
/* The brick has served the request through the descriptor, which may be NULL. */
void cache_note_served(const struct cache_request *req, struct fd *fd) nowait;
static inline int cache_forward(const struct cache_request *req, enum fop op, const void *args,
                                void *reply)
{
    return remote_any(req->cache->remote->xl, req->call, op, args, reply);
}

/* cache_access.c */
/* Whether the brick would certainly grant this access (R_OK or X_OK). node may be NULL. */
bool cache_permits_locked(const struct cache_request *req, const struct cache_node *node,
                          uint32_t access) nowait;
void cache_callers_clear_locked(struct cache *cache) nowait;

/* cache_lease.c */
/* Renews the leases if that is due. false: the brick grants none, or this client wants none. */
bool cache_begin(struct cache *cache, struct call *call, struct cache_request *ret_req) nowait;
bool cache_may_serve_locked(const struct cache_request *req) nowait;
/* Whether a reply about this clock key is still true. */
bool cache_may_store_locked(const struct cache_request *req, uint32_t key) nowait;
/* Tell the frontend how long a reply is covered. NULL: it is not. */
void cache_cover_attr_locked(const struct cache_request *req, struct cache_node *node) nowait;
void cache_cover_name_locked(const struct cache_request *req, struct cache_node *dir) nowait;
/* The same for the lookup of one name. That use ends when this client removes the name. */
void cache_cover_lookup_locked(const struct cache_request *req, struct cache_node *dir,
                               const char *name) nowait;
void cache_uncover_lookup_locked(struct cache_node *dir, const char *name) nowait;
/* Notifies the translators that rely on a file's recalls, if its lease is withheld. */
void cache_report_withheld(const struct cache *cache, const struct iatt *stat,
                           enum cache_grant grant);
void cache_clear_locked(struct cache *cache) nowait;
/* Runs fn on a fiber that ends with cache_fiber_end. */
must_check int cache_fiber_start_locked(struct cache *cache, const char *name, fiber_fn *fn,
                                        void *arg) nowait;
void cache_fiber_end(struct cache *cache) nowait;

/* cache_xattr.c */
/* 0: the key is not cached. */
uint64_t cache_key_bit_locked(struct cache *cache, const char *key) nowait;
/* The same, but 0 if it has no bit yet. */
uint64_t cache_key_find_locked(const struct cache *cache, const char *key, struct dict_key id)
    nowait;
/* The keys asked for so far that have the prefix. */
uint64_t cache_keys_with_prefix_locked(const struct cache *cache, const char *prefix) nowait;
void cache_keys_want_locked(struct cache *cache, const char *comma_list) nowait;
/* The keys that xdata asks for. false: it has one that only the brick can answer. */
bool cache_keys_of_locked(struct cache *cache, const struct dict *xdata, uint64_t *ret_keys) nowait;
/* A copy of xdata that also asks for the keys and for leases. NULL: no memory. */
struct dict *cache_keys_request(const struct cache *cache, const struct dict *xdata, uint64_t keys)
    nowait;
/* Copies the values of the keys into a new dict, or NULL if there are none. */
must_check int cache_keys_copy(const struct cache *cache, const struct dict *from, uint64_t keys,
                               struct dict **ret_dict) nowait;
void cache_keys_remove(const struct cache *cache, struct dict *dict, uint64_t keys) nowait;

/* cache_xattr_list.c */
int cache_list_xattrs(struct cache_request *req, const struct getxattr_args *in,
                      struct getxattr_reply *out);
/* Answers for one name, or for all with NULL, if the inode's list is cached. */
int cache_answer_from_list_locked(const struct cache_request *req, struct cache_node *node,
                                  const char *name, struct dict **ret_dict) nowait;

/* cache_stat.c */
/* What the reply says of lease number `index` of CACHE_GRANT_KEY. */
enum cache_grant cache_grant_of(const struct dict *xdata, uint32_t index) nowait;
static inline bool cache_is_granted(const struct dict *xdata, uint32_t index)
{
    return cache_grant_of(xdata, index) == CACHE_GRANTED;
}
/* Takes the stamp of a reply about one inode. node may be NULL. */
void cache_take_stamp_locked(const struct cache_request *req, struct cache_node *node,
                             const struct dict *xdata) nowait;
bool cache_is_plain_name(const struct inode *dir, const char *name) nowait;
/* Stores attributes that the brick has granted. NULL: they were not stored. */
struct cache_node *cache_store_stat_locked(const struct cache_request *req, const struct iatt *stat,
                                           const struct dict *xattrs, uint64_t keys) nowait;
/* The directory, if what the brick has granted about the name ("": all) may be stored. */
struct cache_node *cache_store_dir_locked(const struct cache_request *req, const gfid_t *dir,
                                          const char *name) nowait;
/* Brings the inode's attributes and these further keys into the cache, if the brick allows. */
void cache_refresh(struct cache_request *req, struct inode *inode, uint64_t keys);
int cache_stat(struct cache_request *req, enum fop op, const void *args, void *reply);
/* For CACHE_PROBE_KEY, as cache_fill_listing. */
int cache_probe_name(struct cache_request *req, const struct lookup_args *in,
                     struct lookup_reply *out);
int cache_getxattr(struct cache_request *req, enum fop op, const void *args, void *reply);
int cache_readlink(struct cache_request *req, const struct readlink_args *in,
                   struct readlink_reply *out);

/* cache_list.c */
int cache_readdirp(struct cache_request *req, const struct readdirp_args *in,
                   struct readdirp_reply *out);
/* Returns the number of entries. Moves in->offset to the next page, or to 0 after the last. */
int cache_fetch_page(struct cache_request *req, struct inode *dir, struct readdirp_args *in,
                     uint64_t keys);
int cache_fill_listing(struct cache_request *req, const struct readdirp_args *args);

/* cache_list_patch.c */
/* After this client's change has raised the listing's version. */
void cache_listing_note_added_locked(struct cache *cache, struct cache_node *dir, const char *name)
    nowait;
/* Before a listing begins. Without success, its entries stay outdated. */
void cache_listing_patch(struct cache_request *req, struct inode *dir, uint64_t keys);

/* cache_prefetch.c */
/* Counts a lookup that missed, and fetches a part of the directory if that is likely to pay.
 * Returns whether it did. */
bool cache_prefetch(struct cache_request *req, struct inode *dir, const char *name);
/* The directory's lease is withheld, so a page could not be kept. */
void cache_prefetch_postpone_locked(struct cache *cache, const gfid_t *dir) nowait;
/* After a lookup that the cache has answered. node NULL: the name does not exist. */
void cache_prefetch_note_hit_locked(struct cache *cache, struct cache_node *dir,
                                    struct cache_node *node) nowait;

/* cache_data.c */
int cache_open(struct cache_request *req, enum fop op, const void *args, void *reply);
int cache_readv(struct cache_request *req, const struct readv_args *in, struct readv_reply *out);
/* Sends the opens that were deferred, and waits for them. */
void cache_open_deferred(struct cache *cache, bool with_dirs);
/* How many bytes of a file a lookup should fetch. */
uint64_t cache_content_wanted_locked(const struct cache_request *req) nowait;
void cache_store_content_locked(const struct cache_request *req, struct cache_node *node,
                                const struct dict_value *content) nowait;
bool cache_keeps_whole(const struct cache *cache, const struct iatt *stat) nowait;

/* cache_written.c */
/* Keeps a small file whole while this client writes it from start to end, else drops its data. */
void cache_store_written_locked(const struct cache_request *req, struct cache_node *node,
                                const struct writev_args *in, const struct writev_reply *out,
                                uint32_t bytes) nowait;
/* Returns whether it has copied the whole range. */
bool cache_read_written_locked(const struct cache_request *req, struct cache_node *node,
                               uint8_t *to, uint64_t offset, size_t bytes) nowait;

/* cache_change.c */
int cache_change(struct cache_request *req, const struct footprint *footprint, enum fop op,
                 const void *args, void *reply);
