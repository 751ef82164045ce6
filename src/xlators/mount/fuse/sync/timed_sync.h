/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a mount does that sync(2) does not reach: it syncs by the clock, and tells its bricks, so
 * that health shows it. */
#pragma once

#include "xlators/mount/fuse/state/state.h"

/* A chore. */
uint64_t timed_sync_run(struct fuse *fuse);
