/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which bytes of a file an operation may change, as far as its arguments tell. */
#pragma once

#include "fop/extents.h"
#include "graph/fop_call.h"

struct written {
    struct inode *inode;
    struct extent extent;
    bool appends; /* the brick chooses the offset: the extent gives only the length */
};

/* false: it changes the data of no existing file. CREATE with O_TRUNC and PUT may, but name no
 * inode. */
must_check bool written_by(enum fop op, const void *args, struct written *ret_written) nowait;
