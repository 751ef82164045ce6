/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where the operations of storage/posix meet the workarounds for GlusterFS's clients, which
 * docs/spec/mortar-compat.md lists. They are no translator, because the "check" hooks need posix's
 * locks. The "before" hooks run on a fiber without locks, and may wait. */
#pragma once

#include "xlators/storage/posix/fdstate.h"
#include "xlators/storage/posix/object.h"

/* --- open and close --- */

/* is_reopen: the client restores a descriptor that it had before. */
must_check int compat_before_open(struct posix *posix, const struct call *call,
                                  const struct open_args *in, bool is_reopen);
/* Also after a CREATE. */
void compat_after_open(struct posix *posix, const struct call *call, struct fd *fd) nowait;
void compat_close(struct open_file *file) nowait;

/* --- data changes and syncs --- */

must_check int compat_before_write(struct posix *posix, const struct call *call,
                                   const struct writev_args *in);
/* Under the content lock, when the length of the file is known. */
must_check int compat_check_write(const struct posix *posix, const struct io *io,
                                  const struct writev_args *in, uint64_t length);
/* FALLOCATE, DISCARD, ZEROFILL and FTRUNCATE. */
void compat_before_space_change(struct posix *posix, const struct dict *xdata);
must_check int compat_before_sync(struct posix *posix, const struct call *call,
                                  const struct fsync_args *in);

/* --- size changes --- */

must_check int compat_before_truncate(struct posix *posix, const struct call *call,
                                      struct inode *inode, uint64_t size);
/* fd may be NULL. */
must_check int compat_before_xattrop(struct posix *posix, const struct call *call,
                                     struct inode *inode, struct fd *fd, uint32_t type,
                                     const struct dict *dict);
/* Within an XATTROP of SHARD_FILE_SIZE_KEY, before it is stored. It may correct `wanted`. */
must_check int compat_check_size(const struct posix *posix, const struct call *call,
                                 struct node *node, uint32_t type, const struct dict *xdata,
                                 const uint8_t *before, uint8_t *wanted);
void compat_after_size_change(const struct call *call, struct node *node, const uint8_t *before,
                              const uint8_t *after) nowait;

/* --- size reads --- */

/* asked: the xattrs that are about to be read. node may be NULL. */
void compat_note_xattr_read(const struct call *call, struct node *node, const struct dict *asked)
    nowait;
void compat_note_listing(const struct call *call) nowait;

/* --- names and times --- */

/* Inside hop. -ESTALE: it is a sealed copy, and the client does not know those. */
must_check int compat_check_linkto_unlink(const struct call *call, const struct object *linkto);
/* GlusterFS's heal compares stored times between bricks, and disperse never heals a file whose good
 * bricks disagree. For its clients, times depend neither on our clock nor on the order of calls. */
bool compat_times_match_peers(const struct posix *posix, const struct call *call) nowait;
