/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* With idle-timeout, a connection that holds nothing on the brick is closed when it is not used,
 * and opened again by the next operation. The parents are not told: the brick counts as up. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

/* The connector's wait while connected. -ETIMEDOUT: the connection is idle and must be closed. */
must_check int idle_watch_locked(struct remote *remote);
/* After such a close, waits until the connection is needed. Returns whether it was one. */
bool idle_sleep(struct remote *remote);
/* An attempt to connect is over. */
void idle_end(struct remote *remote) nowait;
/* The translator's wake hook. */
void idle_wake(struct xlator *xl, bool wait);
