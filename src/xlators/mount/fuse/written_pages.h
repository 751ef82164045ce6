/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps a new file's written pages in the kernel, so that reading it back needs no READ.
 *
 * The kernel drops a file's pages when it sees a new mtime, even that of its own writes. So at
 * close the mount passes the mtime through self_setattr.h. It does so only if the pages are known
 * to be the file's content: one write-only handle has written the file since it was empty, nothing
 * else has opened it, no write has failed, and the cache lease has lasted throughout.
 *
 * The pages go when that lease breaks, or when the file is opened for writing. So files that are
 * changed in place or through a mapping never depend on this. */
#pragma once

#include "xlators/mount/fuse/state.h"

struct opened_file;

struct written_pages {               /* in an inode_state */
    _Atomic(struct handle *) writer; /* only compared; the next open resets it */
    _Atomic uint64_t leased_since;   /* see lease_breaks.h */
    _Atomic uint64_t version;        /* of the pages that were kept (page_cache.h), or 0 */
};

/* For every open of the file. */
void written_pages_note_open(struct fuse *fuse, const struct handle *handle) nowait;
/* For a write-only handle that is the file's only one. Returns whether it should fill pages. */
bool written_pages_begin(const struct fuse *fuse, struct handle *handle,
                         const struct opened_file *file) nowait;
void written_pages_note_write(const struct request *req, const struct handle *handle) nowait;
/* After a successful FLUSH. */
void written_pages_keep(struct request *req, const struct handle *handle);
/* For the SETATTR that this causes. Returns whether the kernel may have the attributes. */
bool written_pages_confirm(const struct request *req, const struct iatt *stat) nowait;
/* Returns true, once, if pages were kept and their lease has broken. */
bool written_pages_take_break(struct written_pages *pages, const gfid_t *gfid) nowait;
