/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Tells a frontend whether its cache lease on an inode has lasted, in which case no other client
 * has changed the inode. One record serves the whole process, so it can report a false break.
 *
 *     since = lease_breaks_now();      // before the request that obtains the lease
 *     if (lease_has_lasted(gfid, since)) ...
 */
#pragma once

#include "fop/cache_lease.h"

/* The inode's lease was recalled or given up, or a write has failed after it was acknowledged.
 * NULL: all leases of a connection have ended. */
void lease_breaks_note(const gfid_t *gfid) nowait;
uint64_t lease_breaks_now(void) nowait;
bool lease_has_lasted(const gfid_t *gfid, uint64_t since) nowait;
