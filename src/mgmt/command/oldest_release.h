/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The oldest release that runs in the pool, for what must wait until an upgrade is over.
 *
 *     struct release oldest;
 *     ret = pool_oldest_release(glusterd, &oldest);
 *     if (ret == 0 && !release_is_before(oldest.name, "0.10")) ...
 */
#pragma once

#include "fop/peer_release.h"
#include "mgmt/pool/peers.h"

struct release {
    char name[RELEASE_SIZE];
};

/* Among the servers that are connected and their running bricks, which it asks. If the others
 * matter, call all_servers_check too. */
must_check int pool_oldest_release(struct glusterd *glusterd, struct release *ret_oldest);
