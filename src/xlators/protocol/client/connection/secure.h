/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Uses this host's key for a secured pool, and moves a live connection to TLS and back.
 * Only the connector calls these. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

/* Before an attempt: gives the copy of the target this host's key, if it needs and has one. */
void remote_key_choose(struct remote *remote, struct remote_target *target);
/* Whether the volfile asks for another kind of connection than the present one. */
bool remote_key_is_pending_locked(const struct remote *remote) nowait;
/* Waits a little, and begins the change once the other kind works. */
void remote_key_watch_locked(struct remote *remote);
