/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Read leases on files that are used without being opened, such as the blocks of a sharded image.
 * A busy file gets one, and gives it back when it has been idle for some seconds. Unlike an open,
 * such a lease does not keep a deleted file, so its user must check the number of links. */
#pragma once

#include "graph/leases/held_lease.h"

struct remote;

/* Returns a reference or NULL. Of the flags, only O_DIRECT matters. */
struct held_lease *anonymous_lease_obtain(struct remote *remote, const gfid_t *gfid, uint32_t flags,
                                          bool may_request);
