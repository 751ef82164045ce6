/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* manage-gids: the groups that this host knows a user to be in, in place of what clients send (a
 * request has room for 93 of them, and clients may not know them all).
 *
 *     struct gids *groups = gids_of(&server->gids, uid, lifetime_ns);   // NULL: no such user here
 *     call->groups = groups->list;  ...  gids_unref(groups);
 */
#pragma once

#include <pthread.h>
#include <stdint.h>

#include "core/sync.h"

enum {
    GIDS_MAX = 65536,
    GIDS_CACHED = 256
};

struct gids {
    _Atomic uint32_t refs;
    uint32_t count;
    uint32_t list[];
};

struct gids_cache {
    pthread_mutex_t mutex;
    struct {
        uint32_t uid;
        uint64_t since_ns;                /* 0: free */
        struct gids *gids;                /* NULL: no such user */
    } entries[GIDS_CACHED];               /* by uid, the latest of those that share a place */
    LIST_HEAD(, gids_question) questions; /* that are asked now */
    struct fcond answered;
};

void gids_cache_init(struct gids_cache *cache) nowait;
void gids_cache_fini(struct gids_cache *cache) nowait;
/* What is remembered, referenced. false: gids_of has to ask. */
must_check bool gids_find(struct gids_cache *cache, uint32_t uid, uint64_t lifetime_ns,
                          struct gids **ret_gids) nowait;
/* Asks the host's user database, at most once in a lifetime: may wait. Referenced. Who asks while
 * the same question is open shares its answer. */
struct gids *gids_of(struct gids_cache *cache, uint32_t uid, uint64_t lifetime_ns);
/* For how much longer gids_find returns this list, which may be NULL. 0: it no longer does. */
uint64_t gids_time_left_ns(struct gids_cache *cache, uint32_t uid, const struct gids *gids,
                           uint64_t lifetime_ns) nowait;
void gids_unref(struct gids *gids) nowait;
