/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gets, and keeps getting, a connection, and restores on it what the floors below have. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

/* The fiber that does so. It alone tells the parents. */
void remote_connector(void *remote);
/* The translator's link hook. */
uint32_t remote_connection(const struct xlator *xl) nowait;
struct xlator_link remote_link(struct xlator *xl) nowait;
void remote_disconnected(struct rpc_client *rpc);
/* Until when calls wait for the brick that was lost, by the options of now. */
void remote_patience_set_locked(struct remote *remote) nowait;
void remote_callback(struct rpc_client *rpc, const struct rpc_header *header, struct reader *body);
