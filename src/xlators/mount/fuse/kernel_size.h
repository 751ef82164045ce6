/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The range in which the kernel's cached size of a file lies. It is a range because the kernel
 * ignores replies that another change has overtaken, and does not say so. */
#pragma once

#include "xlators/mount/fuse/state.h"

/* The kernel may take this size. */
void kernel_size_offer(struct inode *inode, uint64_t size) nowait;
/* Likewise, if it is smaller than its own. */
void kernel_size_lower(struct inode *inode, uint64_t size) nowait;
/* It may take the size from these attributes. */
void kernel_size_offer_stat(const struct fuse *fuse, const struct iatt *stat) nowait;
/* These two need the kernel to hold the inode's lock, so that no truncate is on its way. */
void kernel_size_raise(struct inode *inode, uint64_t size) nowait;
void kernel_size_set(struct inode *inode, uint64_t size) nowait;
bool kernel_size_may_be(const struct inode *inode, uint64_t size) nowait;
