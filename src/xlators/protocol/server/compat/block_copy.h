/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file's contents in memory, so that a truncate can be taken back (block_cuts.h). */
#pragma once

#include "graph/fop_call.h"

struct session;
struct block_copy;

/* Waits while the process holds too many bytes of such copies. NULL: that takes too long, the file
 * is too large, or it cannot be read. */
struct block_copy *block_copy_take(struct session *session, const struct call *waiter,
                                   struct inode *inode, uint64_t length);
/* Writes it to the file, which must be empty, and syncs that. */
must_check int block_copy_restore(const struct block_copy *copy, struct session *session,
                                  struct call *call, struct inode *inode);
void block_copy_free(struct block_copy *copy) nowait;
AUTO_DEFINE(block_copy, block_copy_free)
