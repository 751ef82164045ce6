/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How files are opened.
 *
 *     AUTO(fd) fd = fd_new(inode, fuse_child_flags(fuse, in->flags), pid);
 *     ret = open_reply_fill(fuse, handle, &file, &out);
 */
#pragma once

#include "xlators/mount/fuse/state.h"

/* What the child is to open: with the kernel's write-back cache pages are read and written behind
 * the application's back. */
uint32_t fuse_child_flags(const struct fuse *fuse, uint32_t flags) nowait;

/* Whether it is open so that a mapping could change it. */
bool may_be_mapped(struct inode *inode) nowait;

struct opened_file { /* what an open has learned of its file; 0 where it has not */
    uint64_t size;
    uint64_t version; /* see page_cache.h */
    bool is_for_root;
    bool is_contended; /* the kernel may not have accepted that size */
};
/* Chooses passthrough, direct I/O or the page cache for a new handle. -ENOMEM. */
must_check int open_reply_fill(struct fuse *fuse, struct handle *handle,
                               const struct opened_file *file, struct fuse_open_out *ret_out);
