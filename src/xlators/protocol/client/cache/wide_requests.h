/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Answers an owner's locks and unlocks while the brick has widened its lock to the whole file
 * (locks/wide_locks.h). That holds only during the term of the cache's leases. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

/* Serves an LK or FLUSH here, or through remote_send_lock. */
int wide_locks_call(struct remote *remote, struct call *call, enum fop op, const void *args,
                    void *reply);
