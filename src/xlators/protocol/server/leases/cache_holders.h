/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The clients that hold cache leases of this brick (docs/spec/mortar-cache.md).
 *
 * A holder is one connection: a bitmap of its leases, and the time until which it may use them.
 * Only its acknowledgement clears a bit. A holder outlives its connection until that time. */
#pragma once

#include <sys/queue.h>

#include "core/sync.h"
#include "fop/cache_lease.h"
#include "graph/change_clock.h"
#include "xlators/protocol/server/leases/contended.h"
#include "xlators/protocol/server/leases/content_counts.h"
#include "xlators/protocol/server/leases/new_inodes.h"

struct call;
struct dict;
struct dump;
struct rpc_program;
struct session;
struct xlator;

struct cache_holder {
    LIST_ENTRY(cache_holder) link;
    struct rpc_conn *conn; /* NULL: it has ended */
    char session_id[UUID_TEXT_SIZE];
    gfid_t root;                   /* the directory that it knows as the root */
    uint64_t until_ns, renewed_ns; /* the latter on the client's clock */
    uint32_t epoch, graph_epoch, flags;
    uint32_t unacknowledged;
    bool has_kernel;
    struct contended_leases contended;
    LIST_HEAD(, recall_wait) waits;
    uint64_t leases[2 * CACHE_LEASES / 64]; /* with their weak forms */
};

struct cache_holders {
    pthread_mutex_t mutex; /* everything here, in the holders, and session->cache */
    LIST_HEAD(, cache_holder) list;
    struct change_clock clock;
    struct change_clock access_clock; /* only the changes that end access leases */
    LIST_HEAD(, name_claim) claims;   /* cache_grant.c, as the next two */
    struct fcond claim_ended;
    unsigned blind_changes;
    uint64_t started_ns;
    uint64_t recalls, expiries, withheld;
    struct new_inodes new_inodes;
    struct content_counts contents;
};

void cache_holders_init(struct cache_holders *holders) nowait;
void cache_holders_fini(struct cache_holders *holders) nowait;
void cache_holders_dump(struct cache_holders *holders, struct dump *dump) nowait;
struct cache_holders *cache_holders_of(const struct session *session) nowait;
/* Adds the brick's keys to a SETVOLUME reply. Call inside the graph's gate. */
must_check int cache_holders_announce(struct session *session, struct dict *reply) nowait;
/* The session's connection has ended. */
void cache_holder_disconnect(struct session *session) nowait;

void cache_holder_grant_locked(struct cache_holder *holder, const gfid_t *gfid, bool is_names)
    nowait;
void cache_holder_grant_access_locked(struct cache_holder *holder, const gfid_t *dir) nowait;
/* Whether the session's holder is not to get this lease now; see contended.h. */
bool cache_holder_is_denied_locked(const struct session *session, const gfid_t *gfid, bool is_names,
                                   bool is_wanted) nowait;
/* Whether a recall of the inode would reach any holder. */
bool cache_holders_have_inode_locked(const struct session *session, const gfid_t *gfid) nowait;
/* Tells every holder but the session's own, and waits until each has acknowledged or expired. The
 * changes must be on the clock already. call may be NULL. Call outside the graph's gate. */
void cache_holders_recall(struct session *session, const struct call *call,
                          const struct cache_recall *changes);
/* Puts a change of the inode on the clock and recalls it. */
void cache_holders_recall_inode(struct session *session, const struct call *call,
                                const gfid_t *gfid);
/* The same for a change that need not end access leases. */
void cache_holders_recall_change(struct session *session, const struct call *call,
                                 const struct cache_change *change);
/* After a change of options, or clear-locks: has every holder drop its cache, and waits until each
 * has done so or expired. Unless gfid is NULL, their kernels forget that inode at once too. Call
 * outside the graph's gate. */
void cache_holders_reset(struct xlator *server, const gfid_t *gfid);

extern const struct rpc_program server_cache_program;
