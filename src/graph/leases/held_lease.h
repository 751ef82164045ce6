/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The client's end of a lease channel, and its descriptor leases. A lease goes back to the brick
 * when its last reference is dropped, so a recall is acknowledged only after all I/O has ended.
 *
 *     AUTO(held_lease) lease = held_lease_find(top, fd, &query);
 *     if (lease)
 *         bytes = env_preadv(lease->fd, iov, count, query.offset); */
#pragma once

#include "graph/leases/lease_ops.h"

#define LEASE_IDLE_NS (5 * NS_PER_S) /* an anonymous lease that is unused for so long goes back */

struct late_sums;
struct lease_channel;

struct held_lease {
    int fd;
    uint32_t flags;  /* open flags of fd */
    unsigned rights; /* enum bypass */
    bool has_table;  /* see lease_sums.h */
    int table;       /* -1 if it has not arrived */
    bool has_late_sums;
    const struct late_sums *late_sums; /* NULL if they have not arrived */
    gfid_t gfid;
    struct lease_times times;
    _Atomic int64_t written_ns; /* wall clock; see lease_io.h */

    /* Private to held_lease.c. */
    _Atomic unsigned refs;
    uint64_t id;
    struct lease_channel *channel;
    struct held_lease **cache; /* the pointer that a recall clears; it owns a reference */
    bool is_answered, is_recalled, is_anonymous, is_abandoned;
    bool is_idle; /* unused since the latest sweep */
    LIST_ENTRY(held_lease) link;
};

/* Takes over the socket and reads it on a fiber of this lane. owner is only compared. */
must_check int lease_channel_start(int socket, const void *owner, uint32_t generation);
/* Disconnects the owner's channels and waits for their fibers. */
void lease_channels_stop(const void *owner);

struct lease_request {
    const void *owner; /* with generation: which channel */
    uint32_t generation;
    int64_t fd_number; /* at the brick */
    gfid_t gfid;
    uint32_t flags;
    unsigned rights;
    uint32_t token;
};
/* The lease may have fewer rights than requested, unless it is pinned. NULL: refused. */
struct held_lease *held_lease_request(const struct lease_request *request);
void held_lease_unref(struct held_lease *lease); /* may wait; NULL is fine */
AUTO_DEFINE(held_lease, held_lease_unref)

/* Drops the reference without a RETURN, because the kernel goes on using the file. */
void held_lease_abandon(struct held_lease *lease);
/* Sends LEASE_ID_UNLOCKED. -ENOTCONN: the owner has no channel. */
must_check int lease_channel_note_unlocked(const void *owner, const gfid_t *gfid, uint32_t token);

/* Moves the caller's reference into *cache until the lease is recalled, and drops the lease that
 * was there. lease may be NULL. Only these functions may access *cache. */
void held_lease_store(struct held_lease **cache, struct held_lease *lease);
/* Takes it out of its cache. The caller keeps its own reference. */
void held_lease_discard(struct held_lease *lease);
/* A reference to the cached lease, if it has the right and belongs to that connection. */
struct held_lease *held_lease_load(struct held_lease **cache, unsigned right, uint32_t generation)
    nowait;
/* For frontends, inside the gate: the lease on which this I/O may bypass the graph, or NULL. */
struct held_lease *held_lease_find(struct xlator *top, struct fd *fd, struct lease_query *query);

/* Around fork(2). The child closes its copies of all channels and leased descriptors. */
void held_leases_fork_before(void) nowait;
void held_leases_fork_after(bool is_child) nowait;
