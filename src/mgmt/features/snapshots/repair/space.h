/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The space that a copy takes. Both functions walk its handles, so call them inside hop. */
#pragma once

#include "core/auto.h"

struct copy_size {
    uint64_t bytes, inode_bytes; /* the first includes the second */
    uint64_t shared_bytes;       /* and these, which it shares with the brick */
};

/* What it would take if it shared no blocks. At until_ns the rest is extrapolated.
 * brick: the volume's, on the same file system; or negative. */
must_check int space_measure(int root, int brick, uint64_t until_ns, struct copy_size *ret_size);
/* Shares the blocks that equal those of the same file in one of `others`, which are bricks on the
 * same file system. Its position is kept on the directory `slot`. -EAGAIN: call it again. */
must_check int space_share(int slot, int root, const int *others, size_t count, uint64_t until_ns);
