/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Stops the writes of a passthrough file that has failed, which do not pass this process.
 *
 * Before the first write after it has received a file's attributes, Linux asks whether the file has
 * capabilities, and removes them. So the mount claims that it has, and fails the removal. That
 * stops all writers of the file on this mount, until those that have failed are closed. */
#pragma once

#include "xlators/mount/fuse/request.h"

/* Both do nothing for a handle that needs no fence. */
void fence_raise(struct handle *handle) nowait;
void fence_lower(struct handle *handle) nowait;
/* While the mount serves: makes the kernel ask before the next write to a fenced file. */
void fence_announce(struct fuse *fuse, struct inode *inode);
/* NULL: the request is not one of the kernel's two. */
const struct operation *fence_operation(const struct request *req) nowait;
