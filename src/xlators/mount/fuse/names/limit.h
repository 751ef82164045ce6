/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* lru-limit: how many files the kernel may remember that nobody has open. It knows best which it
 * needs, so there is no limit unless somebody gave one. */
#pragma once

#include "xlators/mount/fuse/state/state.h"

/* A chore: once a second the kernel is asked to forget what is beyond the limit. */
uint64_t limit_keep(struct fuse *fuse);
/* Says so when there is a limit and the kernel can only forget all at once. */
void limit_check(const struct fuse *fuse);
