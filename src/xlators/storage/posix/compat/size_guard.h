/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's client relies on the size of a sharded file that it has cached. It acknowledges
 * writes below that size and appends at it. So while it has the file open for writing, the brick
 * refuses the changes of the size that would lose data (docs/spec/mortar-xattrop.md). */
#pragma once

#include "xlators/storage/posix/fdstate.h"

enum size_change {
    SIZE_SET,
    SIZE_RAISE,
    SIZE_ADD,
};

/* All zero unless the file is sharded and can be read. */
struct sharded_size {
    int64_t bytes, block_size;
    bool is_truncating;
};

/* On a fiber. The operation that follows reports a file that cannot be found or read. */
struct sharded_size size_guard_probe(struct posix *posix, struct inode *inode);
/* Whether the request is from a program on a GlusterFS client, and not from heal or rebalance. */
bool size_guard_applies_to(const struct call *call) nowait;
/* After a CREATE or OPEN, and before the file is released. */
void size_guard_open(struct posix *posix, const struct call *call, struct fd *fd) nowait;
void size_guard_close(struct open_file *file) nowait;

/* On a fiber, without locks. It waits a moment for a close that is on its way. -ETXTBSY.
 * -ESTALE: the caller's own size is outdated. */
must_check int size_guard_check(struct posix *posix, const struct call *call, struct inode *inode,
                                enum size_change change, uint64_t value);
/* While an XATTROP computes a smaller size. -ESTALE likewise. */
must_check int size_guard_check_shrink(const struct posix *posix, const struct call *call,
                                       struct node *node, const struct dict *xdata, int64_t after);
/* Before a program's OPEN for writing. -ESTALE: its client has missed such a change. */
must_check int size_guard_check_open(struct posix *posix, const struct call *call,
                                     const struct open_args *in);
/* Before a write to a file of this length. -ETXTBSY: an append would overflow the first block. */
must_check int size_guard_check_append(const struct posix *posix, const struct io *io,
                                       const struct writev_args *in, uint64_t length);
/* The client has extended its cached size although it was refused, so no sync of fd succeeds. */
void size_guard_note_refused(struct posix *posix, struct fd *fd) nowait;
must_check int size_guard_check_sync(const struct posix *posix, struct fd *fd) nowait;
