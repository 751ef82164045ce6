/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The cache of one brick connection, kept coherent by the brick's cache leases
 * (docs/spec/mortar-cache.md). It answers as the brick would, so the translators above need not
 * know of it. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

must_check int cache_new(struct remote *remote, struct cache **ret_cache) nowait;
void cache_free(struct cache *cache) nowait;
/* Returns the leases to the brick, and stops serving. */
void cache_return(struct cache *cache);
/* Waits for background work, once the connection has ended. */
void cache_drain(struct cache *cache);
void cache_dump(struct cache *cache, struct dump *dump) nowait;

/* Starts afresh on a new connection; reply is that of SETVOLUME. */
void cache_connect(struct cache *cache, const struct dict *reply, uint32_t generation) nowait;
/* Whether leases that the brick granted before it restarted may still be in use. */
bool cache_is_in_grace(struct cache *cache) nowait;
struct cache_term cache_term(struct cache *cache) nowait;
/* A callback of CACHE_PROGRAM. */
void cache_callback(struct cache *cache, uint32_t procedure, struct reader *body);
/* The file may change through a leased descriptor from now on. */
void cache_forget_inode(struct cache *cache, const gfid_t *gfid) nowait;

/* Serves an operation from the cache, or through remote_any. */
int cache_call(struct cache *cache, struct call *call, enum fop op, const void *args, void *reply);
