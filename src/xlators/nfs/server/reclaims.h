/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reclaims of locks after the server's restart.
 *
 * Linux sends each reclaim once, one after another, and gives the lock up unless it is granted. So
 * a reclaim whose bricks are not reachable is accepted, and a fiber takes the lock when they are.
 * Until then the file stays in its grace period, and other files and volumes are not held up. */
#pragma once

#include "xlators/nfs/server/locks.h"

/* Call it without the owner's mutex. -EAGAIN: somebody else has the lock. */
must_check int nfs_reclaim(struct nfs_request *req, struct nfs_owner *owner,
                           const struct lock *lock);
