/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Linux writes a mapping back in whole pages, which would undo what other clients have written to
 * their other bytes. So mounts take turns at write-backs, and one whose file may have changed sends
 * only the bytes that differ from its copies (copies.h).
 *
 *     if (write_back_begin(fuse, handle))
 *         ret = write_back_merge(req, fd, flags, &stat);
 *     else
 *         ...                                    // write all of it
 *     write_back_end(fuse, handle); */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

struct write_backs {     /* in struct pages: those that run at once share a turn */
    struct fmutex mutex; /* for the next six */
    unsigned users;
    struct fd *locked; /* through which the bricks' lock is held; or NULL */
    uint64_t begun_ns;
    uint64_t notices, sessions;                  /* the watch's and the graph's, before the lock */
    bool is_unchanged;                           /* no other client has changed a cached page */
    _Atomic unsigned writes_begun, writes_ended; /* this mount's other writes */
};

/* For a WRITE with FUSE_WRITE_CACHE. Returns whether it must be merged. */
bool write_back_begin(struct fuse *fuse, const struct handle *handle);
/* Returns the request's size. -EIO: another client has changed a page that has no copy. */
must_check int write_back_merge(struct request *req, struct fd *fd, uint32_t flags,
                                struct iatt *ret_stat);
void write_back_end(struct fuse *fuse, const struct handle *handle);
