/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a client caches. There is one cache, in protocol/client. The translators md-cache, nl-cache,
 * quick-read, io-cache, open-behind and readdir-ahead configure the cache of the connections below
 * them (docs/reference/caching.md). Only md-cache has operations: it reads ahead in trees. */
#pragma once

#include "graph/xlator.h"

enum {
    CACHE_XATTR_LIST_BYTES = 512,
    /* The cache answers a request for a fragment's marks only if it has this value, the size of the
     * xattr, under FRAGMENT_DIRTY_XATTR. Bricks ignore the value. */
    CACHE_ACCEPTS_MARKS = 16,
};

/* An age is how long something is used without asking the brick; 0: it is not cached. Ages only
 * bound how long a change that bypasses the brick process stays unseen. */
struct cache_policy {
    uint64_t bytes_max;        /* this connection's share */
    uint64_t unread_bytes_max; /* of data that this client has written, and not read since */
    uint64_t metadata_age_ns, missing_age_ns, data_age_ns;
    uint64_t small_file_bytes;               /* files up to this size are cached whole */
    uint64_t file_bytes_min, file_bytes_max; /* and so are the pages of files in this range */
    uint32_t listing_bytes;                  /* fetched at once */
    bool defers_opens, opens_before_read;
    bool spares_access_times; /* reading changes none */
    bool reads_replicas; /* for a program: without leases, each read would first ask all bricks */
    char xattrs[CACHE_XATTR_LIST_BYTES]; /* fetched with the attributes; separated by commas */
};

/* Reads the options of the connection's ancestors. Never waits, so no edit can interfere. */
void cache_policy_of(const struct xlator *connection, struct cache_policy *ret_policy) nowait;

/* The start of the state of these translators. */
struct cache_options {
    _Atomic bool pass_through, is_lazy, trusts_recalls, reads_after_open;
    _Atomic bool selinux, capability, ima, swift, samba, posix_acl;
    _Atomic int64_t timeout_s;
    _Atomic uint64_t timeout_ns, bytes, file_bytes_min, file_bytes_max;
    char *xattr_list;
};

enum cache_fetch {
    CACHE_FETCH_LISTING,
    CACHE_FETCH_DATA,
    CACHE_FETCH_LINK,
    CACHE_FETCH_XATTRS,
    CACHE_FETCH_KINDS
};

/* Counts what the caches of this process have fetched and kept. If an operation leaves the count as
 * it was, it was served from a cache or cannot be cached, and reading ahead gains nothing. */
void cache_fetches_add(enum cache_fetch kind) nowait;
uint32_t cache_fetches(enum cache_fetch kind) nowait;

extern const struct option md_cache_options[];
extern const struct xlator_type xlator_performance_io_cache, xlator_performance_md_cache,
    xlator_performance_nl_cache, xlator_performance_open_behind, xlator_performance_quick_read,
    xlator_performance_readdir_ahead;
