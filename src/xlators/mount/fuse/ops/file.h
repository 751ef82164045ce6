/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How files are opened.
 *
 *     AUTO(fd) fd = fd_new(inode, fuse_child_flags(fuse, in->flags), pid);
 *     ret = open_reply_fill(req, handle, &file, &out);
 */
#pragma once

#include "xlators/mount/fuse/pages/pages.h"

/* What the child is to open: with the kernel's write-back cache pages are read and written behind
 * the application's back. */
uint32_t fuse_child_flags(const struct fuse *fuse, uint32_t flags) nowait;

/* Completes a new handle, and the reply that announces it. -ENOMEM. */
must_check int open_reply_fill(struct request *req, struct handle *handle,
                               const struct opened_file *file, struct fuse_open_out *ret_out);
