/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps a writer that has failed from harming others, where the kernel writes without asking.
 *
 * A cached write changes the pages before it fails, so later opens of the file bypass them.
 *
 * A write in passthrough does not reach this process at all. But before the first one after it has
 * received a file's attributes, Linux asks whether the file has capabilities, and removes them. So
 * the mount claims that it has, and fails the removal. That stops all writers of the file on this
 * mount, until those that have failed are closed. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* Whether the handle would need a fence if it failed. */
bool fence_is_needed(const struct handle *handle) nowait;
/* Makes it fail from now on. */
void handle_lose(struct handle *handle) nowait;
void fence_lower(struct handle *handle) nowait;
/* While the mount serves: makes the kernel ask before the next write to a fenced file. */
void fence_announce(struct fuse *fuse, struct inode *inode);
/* NULL: the request is not one of the kernel's two. */
const struct operation *fence_operation(const struct request *req) nowait;
