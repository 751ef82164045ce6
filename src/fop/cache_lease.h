/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Cache leases: what clients, bricks and frontends share (docs/spec/mortar-cache.md). */
#pragma once

#include <stdatomic.h>

#include "core/env.h"
#include "fop/content_stamp.h"
#include "fop/keys.h"
#include "rpc/xdr.h"

#define CACHE_TERM_NS (2 * NS_PER_S)
#define CACHE_MARGIN_NS (200 * NS_PER_MS) /* for clock rates and the kernel's timer ticks */
#define CACHE_KERNEL_NS NS_PER_S          /* the longest timeout that a lease gives the kernel */

enum {
    CACHE_PROGRAM = 1297044077,
    CACHE_VERSION = 1,
    CACHE_BUCKETS = 1 << 18,
    CACHE_LEASES = 2 * CACHE_BUCKETS, /* lease numbers are below this */
    CACHE_CHANGES_MAX = 6,            /* a rename: two names, two parents and two inodes */
    CACHE_GROUPS_MAX = 512,
};

enum cache_procedure {
    CACHE_RENEW = 1,  /* also the callback that confirms it */
    CACHE_RECALL = 2, /* a callback, and the call that acknowledges it */
    CACHE_RETURN = 3,
    CACHE_IDENTIFY = 4,
};

enum cache_flags {
    CACHE_GRANTS = 1,
    CACHE_DATA = 2,          /* opens and reads need not reach the brick */
    CACHE_SQUASHES = 4,      /* the brick may judge a caller as somebody else */
    CACHE_KEEPS_CALLERS = 8, /* it judges each by the request's user and groups */
    CACHE_MAPS_CALLERS = 16, /* it judges each as CACHE_IDENTIFY says */
    CACHE_ARBITER = 32,      /* opens need not reach the brick, and it has no data */
};

enum cache_grant { /* a byte of CACHE_GRANT_KEY */
    CACHE_NOT_GRANTED,
    CACHE_GRANTED,
    CACHE_WITHHELD, /* other clients keep changing the object */
    CACHE_ACCESS,   /* only the weak form of a directory's inode lease */
};

enum cache_wish { /* the value of CACHE_GRANT_KEY in a request */
    CACHE_WANTS_LEASES = 1,
    CACHE_TAKES_ACCESS = 2,
};

enum cache_change_kind {
    CHANGE_INODE,
    CHANGE_NAME_ADDED,
    CHANGE_NAME_REMOVED, /* or replaced */
};

struct cache_change {
    enum cache_change_kind kind;
    gfid_t gfid;      /* of a name: its directory */
    const char *name; /* borrowed; NULL for CHANGE_INODE */
    bool spares_weak; /* within a brick: it does not recall weak leases */
};

struct cache_recall {
    uint64_t id;
    uint32_t count;
    struct cache_change change[CACHE_CHANGES_MAX];
};

struct cache_ack {
    uint64_t id;
    uint32_t count;
    uint32_t released[CACHE_CHANGES_MAX]; /* lease numbers; cache_weak_lease: that form is kept */
};

struct cache_renewal {
    uint64_t sent_ns; /* the client's clock, echoed */
    uint32_t epoch;   /* callback: when it changes, the client drops everything */
    uint32_t flags;   /* callback: enum cache_flags. Call: 1 if a kernel caches behind the client */
};

/* As whom a brick judges a caller. */
struct cache_identity {
    uint32_t valid_ms; /* from the request on; 0: the rest says nothing */
    uint32_t uid, gid;
    bool replaces_groups; /* otherwise those of each request count */
    uint32_t group_count, groups[CACHE_GROUPS_MAX];
};

/* The data of EVENT_CACHE_RECALL. A handler that must wait starts a leg in the group. The change is
 * acknowledged when the group is idle, and stays valid until then. */
struct cache_notice {
    const struct cache_change *change;
    struct fgroup *pending;
    bool is_withheld;     /* no group: changes of this file go on, but will not be recalled */
    bool needs_additions; /* the kernel may have missing names of the bucket; a handler clears it */
};

/* Until when every change by another client to a reply's name, or attributes, will be recalled.
 * Each brick that contributes to the reply lowers the times. */
struct cache_cover {
    _Atomic uint64_t name_until_ns, attr_until_ns;
    /* Of a granted LK: no other client has changed the file since then. Each brick raises it.
     * 0 and UINT64_MAX: unknown. */
    _Atomic uint64_t unchanged_since_ns;
    struct content_stamps *stamps; /* each brick adds its own; NULL: nobody wants them */
    /* The caller can do with a directory's old times, size and link count; and has got them. */
    bool takes_old_times;
    _Atomic bool has_old_times;
};
#define CACHE_UNLEASED UINT64_MAX /* the initial value: no brick grants leases */
#define CACHE_COVER_INIT                                                                           \
    ((struct cache_cover){ .name_until_ns = CACHE_UNLEASED, .attr_until_ns = CACHE_UNLEASED })

void cache_cover_lower(_Atomic uint64_t *until_ns, uint64_t limit_ns) nowait;
void cache_cover_raise(_Atomic uint64_t *since_ns, uint64_t limit_ns) nowait;

uint32_t cache_bucket(const gfid_t *gfid) nowait;
/* Each bucket has a lease on its inodes and a lease on the names in its directories. */
static inline uint32_t cache_inode_lease(const gfid_t *gfid)
{
    return 2 * cache_bucket(gfid);
}
static inline uint32_t cache_names_lease(const gfid_t *dir)
{
    return 2 * cache_bucket(dir) + 1;
}
/* The weak form of a lease. That of an inode lease, the access lease, covers a directory without
 * its times, size and link count. That of a names lease covers only names that exist. */
static inline uint32_t cache_weak_lease(uint32_t lease)
{
    return CACHE_LEASES + lease;
}
static inline uint32_t cache_lease_of(const struct cache_change *change)
{
    return change->name ? cache_names_lease(&change->gfid) : cache_inode_lease(&change->gfid);
}
/* A hash of one name. "" stands for the directory's listing. */
uint32_t cache_name_hash(const gfid_t *dir, const char *name) nowait;

/* Readers return -EBADMSG or -E2BIG. Names point into the reader's bytes. */
void cache_recall_write(struct writer *w, const struct cache_recall *recall) nowait;
must_check int cache_recall_read(struct reader *r, struct cache_recall *ret_recall) nowait;
void cache_ack_write(struct writer *w, const struct cache_ack *ack) nowait;
must_check int cache_ack_read(struct reader *r, struct cache_ack *ret_ack) nowait;
void cache_renewal_write(struct writer *w, const struct cache_renewal *renewal) nowait;
must_check int cache_renewal_read(struct reader *r, struct cache_renewal *ret_renewal) nowait;
void cache_identity_write(struct writer *w, const struct cache_identity *identity) nowait;
must_check int cache_identity_read(struct reader *r, struct cache_identity *ret_identity) nowait;
