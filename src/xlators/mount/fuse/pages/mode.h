/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which opens use the page cache. Nothing here waits or calls the kernel. */
#pragma once

#include "xlators/mount/fuse/state/state.h"

/* Whether an open with these flags gets FOPEN_DIRECT_IO. */
bool mode_is_direct(const struct fuse *fuse, uint32_t flags, bool is_only_open) nowait;
/* Whether the mount keeps its pages current (watch.h). */
bool mode_is_watched(const struct fuse *fuse, uint32_t flags) nowait;
/* Whether pages may survive a change of the attributes (kept.h). */
bool mode_keeps_pages(const struct fuse *fuse) nowait;

/* Who may write and not read cannot fill the pages that he writes in part. */
bool fuse_cannot_read(const struct fuse *fuse, uint32_t flags) nowait;
/* Whether it is open so that a mapping could change it. */
bool may_be_mapped(struct inode *inode) nowait;
