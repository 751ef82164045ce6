/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes all that this mount has changed durable: for syncfs(2), for an fsync of .meta, which the
 * umount helper uses, for SYNC_MOUNT_XATTR, and at the end of the mount. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

int syncfs_run(struct request *req);
/* Syncs one open file, inside the gate. Each failure is also left for the program's own fsync. */
must_check int syncfs_file(struct fuse *fuse, struct fd *fd, uint64_t deadline_ns);
/* Outside the gate. A loss is returned, and also left for the next syncfs. deadline_ns 0: none. */
must_check int syncfs_unheard(struct fuse *fuse, uint64_t deadline_ns);
/* Only logs a failure. deadline_ns 0: none. Call it outside the graph's gate. */
void syncfs_at_end(struct fuse *fuse, uint64_t deadline_ns);
/* Returns only a failure that may pass. A loss is left for the next syncfs to report. */
must_check int syncfs_for_handover(struct fuse *fuse, struct handover *state, uint64_t until_ns);
