/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What becomes of the locks in a crash. No request runs while any of these does. */
#pragma once

#include "xlators/mount/fuse/state/state.h"

/* Fails what the handle's lock has protected, and bars its process (crash/former_holders.h). The
 * handle keeps any lock that it can inherit. */
void recovery_fail_holder(struct fuse *fuse, struct handle *handle, bool is_flock) nowait;
/* Does that to each process which has lost a write. */
void recovery_fail_writers(struct fuse *fuse);
/* Makes the files fail that those two have affected. */
void recovery_spread_losses(struct fuse *fuse);
/* After the handle was opened again, or found to be void. */
void recovery_inherit_locks(struct fuse *fuse, struct call *call, struct handle *handle);
/* After recovery_spread_losses: no unlock passes a void handle, so it must have no ranges. */
void recovery_forget_lost_locks(struct fuse *fuse) nowait;
/* Takes over the leases by which the bricks would bar files whose locks have survived. */
void recovery_inherit_leases(struct fuse *fuse);
