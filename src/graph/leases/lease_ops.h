/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the leaves of a graph do for descriptor leases: storage/posix lends descriptors, and
 * protocol/client hands the ones it holds to the frontends. */
#pragma once

#include "fop/lease_message.h"
#include "graph/leases/lease_table.h"

struct held_lease;

struct lease_ops {
    /* Adds a copy of `wanted` to the lease table and returns a new descriptor for the open file,
     * which the caller passes on and closes. is_confined: see env_reopen_read_only. */
    int (*lend)(struct xlator *xl, struct fd *fd, const struct lease_entry *wanted,
                bool is_confined, struct lease_times *ret_times);
    /* A reference to the open file's lease, if it has a usable one with this right. Never waits. */
    struct held_lease *(*find)(struct xlator *xl, struct fd *fd, unsigned right);
    /* Requests a new lease that cannot be recalled, with exactly these rights. NULL: refused. */
    struct held_lease *(*pin)(struct xlator *xl, struct fd *fd, unsigned rights);
};

enum { /* in place of a descriptor's number: a read lease on a file that is not open */
    LEASE_ANONYMOUS = INT32_MAX - 1,
    LEASE_ANONYMOUS_DIRECT = INT32_MAX,
};
