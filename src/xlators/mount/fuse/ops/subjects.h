/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a request is about: the inodes and open files that it names by the kernel's numbers.
 *
 * The kernel gives them back as soon as it has its answer, and for a caller that is killed it gets
 * one before the request has ended. So every request holds what it names, from its arrival to its
 * end, and the last to let go of an open file closes it: RELEASE, or who outlasted it.
 *
 *     subjects_hold(req);       // before anybody else can answer for it
 *     ...
 *     subjects_let_go(req);     // after its last step; may wait
 */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

void subjects_hold(struct request *req) nowait;
/* The numbers in a request's body, which must be complete. */
struct subject_ids {
    unsigned handle_count;
    uint64_t handles[2], other_inode; /* 0: none */
};
struct subject_ids subjects_named(const struct request *req) nowait;
void subjects_let_go(struct request *req);
/* Gives back one reference, and closes the file after the last. handle may be NULL. */
void handle_let_go(struct fuse *fuse, struct handle *handle);

/* Closes the file: may wait. Nobody else names it any more, or it was never the kernel's. */
void handle_free(struct fuse *fuse, struct handle *handle);
