/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* open(2) of a name over which others rename without pause.
 *
 * Linux looks the name up and then asks to open what it found. When that was replaced in between it
 * tries once more, and then tells the program ESTALE, who has done nothing wrong: a name that is
 * replaced is never missing. So the second look-up opens the file itself, trying until look-up and
 * open meet the same file, and the OPEN that follows gets what is open already.
 *
 *     OPEN    -> gone: replaced_note(fuse, pid, flags)
 *     LOOKUP  -> replaced_lookup(req, ...)              // the same thread, at once
 *     OPEN    -> replaced_take(fuse, pid, inode, flags) */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* An OPEN of that thread found its file gone, or what was asked before it. */
void replaced_note(struct request *req, uint32_t flags);
/* After a look-up that succeeded: where the thread's OPEN failed a moment ago, args are asked again
 * until the file that *stat shows is open. Otherwise nothing happens. */
must_check int replaced_lookup(struct request *req, const struct lookup_args *args,
                               struct iatt *stat);
/* After a look-up that failed. That may end the open(2), or Linux asks again. */
void replaced_miss(struct request *req) nowait;
/* Whether the thread's look-ups open what they find. */
bool replaced_is_noted(const struct request *req) nowait;
/* The file if a look-up has opened it for the thread, owned; else NULL. */
struct fd *replaced_peek(struct request *req, const struct inode *inode);
/* The same, or any other open file of that inode. */
struct fd *replaced_fd_of(struct request *req, const struct inode *inode);
/* The file that is open for this OPEN, owned; NULL: none. What was opened for another one is
 * closed: it may have been replaced again since. */
struct fd *replaced_take(struct request *req, const struct inode *inode, uint32_t flags);
/* The thread does something else: no OPEN follows. */
void replaced_over(struct request *req);

/* An unlinked file can be opened through /proc/PID/fd, but must not be through an outdated name.
 * Both arrive as the same request. After ESTALE, Linux looks a name up again; a request that is
 * repeated without a LOOKUP therefore came through a descriptor. */
bool replaced_is_by_descriptor(struct request *req) nowait;
/* A first attempt is about to fail with ESTALE. */
void replaced_note_refused(struct request *req, uint32_t flags);
/* Opens a file that this mount has open, and that may have no name. *ret_fd is owned. */
must_check int replaced_open_again(struct request *req, struct inode *inode, uint32_t flags,
                                   struct fd **ret_fd);
/* -ESTALE unless this mount has the file open. *ret_fd is owned. */
must_check int replaced_open_unlinked(struct request *req, uint32_t flags, struct fd **ret_fd);

/* Now and then. */
void replaced_expire(struct fuse *fuse);
/* At the end of the mount. */
void replaced_drop_all(struct fuse *fuse);
