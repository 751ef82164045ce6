/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Registers the server's programs with this host's rpcbind. */
#pragma once

#include "xlators/nfs/server/state.h"

/* Makes the registrations match the options, or removes them if the server is stopping. It is
 * called regularly, because rpcbind may start or restart at any time. */
void nfs_rpcbind_update(struct nfs_server *server);
/* Whether the server should be registered, and is not. */
bool nfs_rpcbind_has_failed(const struct nfs_server *server) nowait;
