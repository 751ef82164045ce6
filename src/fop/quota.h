/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What clients, bricks and glusterd share about directory quotas (docs/spec/mortar-quota.md). */
#pragma once

#include "core/dict.h"
#include "fop/keys.h"

enum quota_kind {
    QUOTA_BYTES,
    QUOTA_OBJECTS,
    QUOTA_KINDS,
};

enum {
    QUOTA_LIMITS_MAX = 3000,     /* directories, users and groups of one volume */
    QUOTA_BOUNDS_CACHE_MS = 100, /* a client uses a reply of QUOTA_BOUNDS_XATTR for so long */
    QUOTA_RESERVATION_S = 10,    /* a brick keeps a reservation that is not renewed */
    QUOTA_SETTLING_S = 2,        /* the longest wait for a count */
    QUOTA_REPLICAS_MAX = 64,
    QUOTA_BLAME_BITS = 16,
    QUOTA_SOFT_DEFAULT = -1,
    QUOTA_LIMIT_TEXT_SIZE = 64,
};

struct quota_limit {
    gfid_t gfid;
    uint64_t hard[QUOTA_KINDS]; /* 0: none */
    int soft[QUOTA_KINDS];      /* percent of hard, or QUOTA_SOFT_DEFAULT */
};

/* "BYTES:PERCENT:OBJECTS:PERCENT", without the gfid. Returns text. */
char *quota_limit_format(const struct quota_limit *limit, char text[QUOTA_LIMIT_TEXT_SIZE]) nowait;
/* Returns the number of characters that it used, or -EINVAL. Leaves the gfid alone. */
must_check int quota_limit_parse(const char *text, struct quota_limit *limit) nowait;

/* On the wire, each of these is its gfid, if it has one, and then big-endian 64-bit words. */
struct quota_bound {
    gfid_t gfid;
    uint64_t amount[QUOTA_KINDS];
};

enum quota_report_flags {
    QUOTA_SETTLING = 1, /* a recount has just begun, and is worth waiting for */
    QUOTA_ARBITER = 2,
    QUOTA_UNFILLED = 8,     /* the replica has no vote yet */
    QUOTA_ESTIMATED = 16,   /* the figures may be far off until a count ends */
    QUOTA_RECORD_SHIFT = 8, /* five bits: log2 of what a write into a hole takes, or 0 */
    QUOTA_RECORD_MASK = 31,
    QUOTA_BLAMES_SHIFT = 16, /* the quota_replica_bit of those that have missed a change here */
};

struct quota_report {
    uint64_t hard[QUOTA_KINDS];
    uint64_t bytes, files, dirs;
    uint64_t held;                  /* bytes of open files without a name, and of sealed copies */
    uint64_t reserved[QUOTA_KINDS]; /* by other clients */
    uint64_t flags;
};

must_check int quota_bounds_put(struct dict *dict, const char *key,
                                const struct quota_bound *bounds, size_t count) nowait;
/* false: the value has no such element. */
must_check bool quota_bound_get(const struct dict *dict, const char *key, size_t index,
                                struct quota_bound *ret_bound) nowait;
must_check int quota_report_put(struct dict *dict, const struct quota_report *report) nowait;
must_check bool quota_report_get(const struct dict *dict, struct quota_report *ret_report) nowait;

/* The bit of a brick with this ID; 0 for a thin arbiter. Bricks may share one. */
uint16_t quota_replica_bit(const char *name) nowait;
/* That of the brick which this xattr blames; 0 for any other xattr. */
uint16_t quota_mark_bit(const char *xattr) nowait;

/* The replies from one replica set. */
struct quota_replies {
    size_t set_size, count;
    size_t data_bricks; /* of a dispersed set; otherwise at most 1 */
    struct quota_report reports[QUOTA_REPLICAS_MAX];
    uint16_t bits[QUOTA_REPLICAS_MAX];
};
void quota_replies_add(struct quota_replies *replies, const char *brick_id,
                       const struct quota_report *report) nowait;
/* The usage of the set: that of the fullest replica that no other one blames. If all are blamed,
 * `reserved` is what the fullest may have missed. false: no reply tells. */
must_check bool quota_replies_usage(const struct quota_replies *replies,
                                    struct quota_report *ret_usage) nowait;

static inline bool quota_is_limited(const struct quota_limit *limit)
{
    return limit->hard[QUOTA_BYTES] || limit->hard[QUOTA_OBJECTS];
}

/* Saturating arithmetic, since the figures come from peers. */
static inline uint64_t quota_add(uint64_t a, uint64_t b)
{
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

static inline uint64_t quota_subtract(uint64_t a, uint64_t b)
{
    return a - MIN(a, b);
}
