/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Tells a client as whom the brick judges one of its callers, after squashing and manage-gids, so
 * that its cache can apply the brick's rule (docs/spec/mortar-cache.md). */
#pragma once

#include "rpc/server.h"

/* CACHE_IDENTIFY. May wait for the name service. */
void cache_identity_serve(struct rpc_request *req);
