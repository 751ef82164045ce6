/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The pool's floating addresses that this server holds (docs/spec/mortar-floating.md).
 *
 * Clients repeat their requests on the next holder, so none may run here afterwards: an old WRITE
 * would replace newer data. Either glusterd releases an address, which waits for its requests, or
 * its lease ends and the kernel kills this process. */
#pragma once

#include "xlators/nfs/server/request.h"

/* nfs_floating_command works on this server from now on. NULL: on none. */
void nfs_floating_attach(struct nfs_server *server);
/* Around each request; sets req->floating. false: drop the request, its address is leaving. */
must_check bool nfs_floating_enter(struct nfs_request *req) nowait;
void nfs_floating_leave(struct nfs_request *req) nowait;
/* Records for the next holder whether a client uses locks. false: the address does not float. */
bool nfs_floating_note_client(const char *local_address, const char *client, bool uses_locks)
    nowait;
