/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which translators let file data bypass them, so that a client on the brick's host can read and
 * write on a leased descriptor (docs/spec/mortar-leases.md).
 *
 *     struct xlator *leaf;
 *     if (bypass_allowed(top, inode, &leaf) & BYPASS_READ) ...
 *
 * A translator without a bypass hook allows everything if it has one child and handles neither
 * READ nor WRITE, and nothing otherwise. */
#pragma once

#include <fcntl.h>

#include "graph/xlator.h"

enum bypass {
    BYPASS_READ = 1,
    BYPASS_WRITE = 2,
    BYPASS_PINNED = 4, /* also with a lease that cannot be recalled (FUSE passthrough) */
    BYPASS_ALL = BYPASS_READ | BYPASS_WRITE | BYPASS_PINNED,
};

/* The rights of an open with these flags. */
static inline unsigned bypass_of_open(uint32_t flags)
{
    static const unsigned rights[O_ACCMODE + 1] = {
        [O_RDONLY] = BYPASS_READ,
        [O_WRONLY] = BYPASS_WRITE,
        [O_RDWR] = BYPASS_READ | BYPASS_WRITE,
    };
    return rights[flags & O_ACCMODE];
}

/* What one translator allows. */
unsigned bypass_of(struct xlator *xl, struct inode *inode) nowait;
/* What every translator from top down to the file's leaf allows. *ret_leaf is the last translator
 * that could be determined. Call inside the graph's gate. */
unsigned bypass_allowed(struct xlator *top, struct inode *inode, struct xlator **ret_leaf) nowait;
/* The first translator on that way that does not allow the right, or else the leaf. */
struct xlator *bypass_end(struct xlator *top, struct inode *inode, unsigned right) nowait;
/* Whether a leaf may serve a WRITE that reached it without sending it to the brick: every ancestor
 * with several children must allow BYPASS_WRITE. */
bool bypass_leaf_may_write(struct xlator *leaf, struct inode *inode) nowait;
/* The hook of a translator that never needs to see data. */
unsigned bypass_always(struct xlator *xl, struct inode *inode, struct xlator **child) nowait;
