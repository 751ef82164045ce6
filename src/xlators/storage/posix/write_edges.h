/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which records a write will allocate, where the file system stores each one whole. */
#pragma once

#include "xlators/storage/posix/posix.h"

/* Call it before the write. It may read the file. */
struct write_edges write_edges_find(struct posix *posix, struct inode *inode,
                                    const struct iatt *pre, uint64_t offset, uint64_t bytes);
