/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A sync may ring the bell, or send SYNCFS, before it comes to the pages that mappings have
 * changed. */
#pragma once

#include "xlators/mount/fuse/state/state.h"

/* Makes the kernel send those pages, and waits for their WRITEs. Call it outside the gate. */
void mappings_write_back(struct fuse *fuse);
