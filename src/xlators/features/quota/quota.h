/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the translator's two roles share. See quota.c. */
#pragma once

#include "fop/quota_owner.h"
#include "graph/fop_call.h"

struct enforcer;
struct ledger;

struct quota {
    bool is_server, is_enabled, is_arbiter;
    _Atomic bool deems_statfs, has_shards, is_partial, limits_owners;
    _Atomic int64_t volume_version;
    int64_t data_bricks;           /* a byte of a fragment stands for so many of its file */
    _Atomic uint32_t record_bytes; /* of census_charge_records; on a client, the largest seen */
    _Atomic uint64_t overdraft[QUOTA_KINDS]; /* by which this client may pass each limit */
    char *sets, *version;
    struct ledger *ledger;     /* on a brick */
    struct enforcer *enforcer; /* on a client */
};

/* A change of a file's contents that may allocate space. */
struct quota_extent {
    struct fd *fd;
    uint64_t offset, bytes; /* in the file, also on a brick that has a fragment */
    uint64_t block_bytes;   /* see quota_block_bytes */
    bool appends, keeps_size;
};

/* A brick's offset or length as that of the whole file. */
uint64_t quota_in_file(const struct quota *quota, uint64_t bytes) nowait;
/* The unit in which a file's usage grows. */
uint64_t quota_block_bytes(const struct quota *quota) nowait;
/* false: the operation allocates nothing in an existing file. */
bool quota_extent_of(const struct quota *quota, enum fop op, const void *args,
                     struct quota_extent *ret_extent) nowait;
/* The most that it can add to the usage of any file. */
uint64_t quota_extent_span(const struct quota_extent *extent) nowait;
/* The same for a file of this size and usage. */
uint64_t quota_extent_growth(const struct quota_extent *extent, uint64_t size, uint64_t used)
    nowait;
/* Whether the operation makes a new inode under a name. */
bool quota_op_creates(enum fop op) nowait;
/* The owners that a SETATTR or FSETATTR names, or QUOTA_ANY_ID. false: there are none. */
bool quota_chown_of(enum fop op, const void *args, uint32_t ret_ids[QUOTA_OWNER_TYPES]) nowait;
bool quota_chown_ids(int32_t valid, const struct iatt *stat, uint32_t ret_ids[QUOTA_OWNER_TYPES])
    nowait;

/* Its block count is an estimate for a while after a write, and an overwrite can raise it. */
static inline bool quota_may_be_compressed(const struct iatt *stat)
{
    return stat->attributes & STATX_ATTR_COMPRESSED;
}
