/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Linux unlocks the pages of a cached write before it sends the WRITE. Another process's lock can
 * drop them meanwhile, and a READ then fills them with the old data, which would stay. */
#pragma once

#include "xlators/mount/fuse/state.h"

/* Before the reply to a program's cached WRITE: drops its pages if that may have happened. */
void refilled_pages_drop(struct fuse *fuse, const struct handle *handle, uint64_t offset,
                         uint64_t bytes);
