/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Remembers the replies to requests that must not run twice.
 *
 *     if (!nfs_reply_cache_begin(cache, &key, body, w, &entry)) {
 *         ...
 *         nfs_reply_cache_end(cache, entry, reply, bytes, count_max);
 *     }
 */
#pragma once

#include "rpc/xdr.h"

struct nfs_cached_reply;
struct nfs_reply_cache;

struct nfs_reply_key { /* has no padding; no port, as a client may reconnect from another */
    uint32_t xid, program, procedure, uid;
    char host[48];
};

struct nfs_reply_cache *nfs_reply_cache_new(void) nowait;
void nfs_reply_cache_free(struct nfs_reply_cache *cache) nowait;
/* true: the request is a retransmission, and the first reply was written to w. Waits while the
 * original is running. */
bool nfs_reply_cache_begin(struct nfs_reply_cache *cache, const struct nfs_reply_key *key,
                           struct reader body, struct writer *w,
                           struct nfs_cached_reply **ret_entry);
/* With 0 bytes the request is forgotten. */
void nfs_reply_cache_end(struct nfs_reply_cache *cache, struct nfs_cached_reply *entry,
                         const void *reply, size_t bytes, uint64_t count_max) nowait;
