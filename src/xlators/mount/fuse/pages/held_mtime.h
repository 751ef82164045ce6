/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Linux drops all of a file's pages when a reply shows a new mtime. While they are worth keeping
 * (kept.h), it is left with the old one, and no program sees that:
 *
 *   a read's GETATTR, and entries   have the old mtime and no timeout, so a stat asks again
 *   any other GETATTR or STATX      is true but follows an invalidation: shown, and not stored
 *
 * Each read then costs a request, so the hold ends when those have cost as much as the pages. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

struct held_mtime {                               /* in struct pages */
    _Atomic uint64_t latest_ns;                   /* the true one */
    _Atomic uint64_t replies;                     /* that were held since it has changed */
    _Atomic uint64_t permissions, permissions_ns; /* a digest, and when it has last changed */
};

/* Whether the kernel may not have taken this mode and owner yet. Accepts NULL. */
bool held_permissions_are_new(struct pages *pages, const struct iatt *stat) nowait;
/* Before the reply to a GETATTR or STATX, if the pages are current. */
void held_mtime_decide(struct request *req, struct pages *pages, const struct iatt *stat);
/* For every reply with the attributes of an inode. attr may be NULL. Returns whether the reply must
 * have no timeout. */
bool held_mtime_apply(const struct request *req, struct inode *inode, const struct iatt *stat,
                      struct fuse_attr *attr);
