/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Has the brick do an operation, across lost connections and lost answers. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

/* Any operation but LK and FLUSH. */
int remote_call(struct remote *remote, struct call *call, enum fop op, const void *args,
                void *reply);
/* Sends an LK or FLUSH to the brick. ends_wide_lock: the FLUSH is needed for that. */
int remote_send_lock(struct remote *remote, struct call *call, enum fop op, const void *args,
                     void *reply, bool ends_wide_lock);
