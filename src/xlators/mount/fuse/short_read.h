/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* READs for the page cache that end early. The kernel fills the rest of their pages with zeros, and
 * shows those to programs while it believes in a larger size. It ignores the size that such a READ
 * implies during a truncation, and if it has got other attributes since it sent the READ. */
#pragma once

#include "xlators/mount/fuse/inode_state.h"
#include "xlators/mount/fuse/request.h"

/* Runs the handler of a request that truncates its file. */
int short_read_exclude(struct request *req, int (*handler)(struct request *req));
/* Around a message that raises the kernel's size, which must not undo a truncation. The number is
 * the state's from before the size was read. false: that size may be too large now. */
bool short_read_store_begin(struct inode_state *state, unsigned truncations_ended) nowait;
void short_read_store_end(struct inode_state *state) nowait;
/* A WRITE shows that the kernel has completed the truncations before it. */
void short_read_note_write(struct inode_state *state) nowait;
/* Before the reply to a READ that has met the file's end. Waits for truncations. Returns whether to
 * read again, because the kernel has been given a larger size than size_before meanwhile. */
bool short_read_is_outdated(struct inode_state *state, uint64_t end, uint64_t size_before);
