/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The session's part in a mount's hand-over. To the brick, the successor is the same client on a
 * new connection, so files stay open and locks are never released. */
#pragma once

#include "graph/handover/translators.h"
#include "xlators/protocol/client/state/remote.h"

/* Around the part of a handshake that changes the session. -ECANCELED: it is being handed over. */
must_check int remote_session_change_begin(struct remote *remote) nowait;
void remote_session_change_end(struct remote *remote) nowait;
