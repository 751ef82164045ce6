/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the leaves of a graph do for descriptor leases: storage/posix lends descriptors, and
 * protocol/client hands the ones it holds to the frontends. features/shard finds a block's. */
#pragma once

#include "fop/lease_message.h"
#include "graph/leases/lease_table.h"

struct held_lease;

struct lease_query {
    unsigned right; /* enum bypass */
    uint32_t flags; /* of the application's open */
    uint64_t offset, bytes;
    /* The lease that was found is on a part of the file, and `offset` now counts from its start.
     * The read is valid only if it is complete and the part still has a name afterwards. */
    bool is_part;
    struct iatt stat; /* with is_part: of the whole file */
};

/* New descriptors, or -1 if the file needs no check. */
struct lent_sums {
    int table;
    int late; /* fop/late_sums.h */
};

struct lease_ops {
    /* Adds a copy of `wanted` to the lease table and returns a new descriptor for the open file,
     * which the caller passes on and closes. is_confined: see env_reopen_read_only. */
    int (*lend)(struct xlator *xl, struct fd *fd, const struct lease_entry *wanted,
                bool is_confined, struct lease_times *ret_times);
    /* Of a translator that checks reads: what the holder must check its own against. The caller
     * closes it, also after a failure. -EPERM: it must get no lease. */
    int (*lend_sums)(struct xlator *xl, struct inode *inode, bool is_confined,
                     struct lent_sums *ret_sums);
    /* A reference to a lease that is already held, or NULL. It is asked of the leaf, or of the
     * first translator that allows no bypass. */
    struct held_lease *(*find)(struct xlator *xl, struct fd *fd, struct lease_query *query);
    /* Requests a new lease that cannot be recalled, with exactly these rights. NULL: refused. */
    struct held_lease *(*pin)(struct xlator *xl, struct fd *fd, unsigned rights, uint32_t token);
    /* Sends LEASE_ID_UNLOCKED. -ENOTCONN: there is no channel. */
    int (*note_unlocked)(struct xlator *xl, const gfid_t *gfid, uint32_t token);
};

enum { /* in place of a descriptor's number: a read lease on a file that is not open */
    LEASE_ANONYMOUS = INT32_MAX - 1,
    LEASE_ANONYMOUS_DIRECT = INT32_MAX,
};
