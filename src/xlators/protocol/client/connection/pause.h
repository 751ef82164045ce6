/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* While its brick moves, a client keeps its gate shut, so that the brick misses no change. The
 * pause ends when the client has reached the brick again, at either place, or after a limit. */
#pragma once

#include "core/option.h"
#include "rpc/xdr.h"
#include "xlators/protocol/client/state/remote.h"

/* The brick's PAUSE. */
void remote_pause_request(struct remote *remote, struct reader *body) nowait;
/* A client that was not connected then learns of the move from its volfile. */
void remote_pause_configure(struct remote *remote, const struct option_set *set) nowait;
/* Ends the connection when no operation is under way, and pauses until there is a new one. */
void remote_pause_reconnect_locked(struct remote *remote) nowait;
