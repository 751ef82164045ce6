/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Filling the page cache slows a large write down, and pays only if the file is read again. So
 * write-only descriptors fill it while the mount's programs read large files that they have just
 * written, and stop after much has been written in vain. */
#pragma once

#include "xlators/mount/fuse/state/state.h"

void read_back_note_write(struct fuse *fuse, const struct handle *handle, uint64_t bytes) nowait;
void read_back_note_open(struct fuse *fuse, const struct handle *handle, uint64_t size) nowait;
