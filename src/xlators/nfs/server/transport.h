/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Listens for requests: all programs over TCP, MOUNT and NLM also over UDP. */
#pragma once

#include <jansson.h>

#include "xlators/nfs/server/state.h"

/* Sets server->transport, which needs nfs_transport_stop after a failure too. */
must_check int nfs_transport_start(struct nfs_server *server);
/* Applies changed options. A new nfs.port is served beside the old one, which clients still use. */
must_check int nfs_transport_reconfigure(struct nfs_transport *transport);
uint16_t nfs_transport_port(const struct nfs_transport *transport) nowait;
/* Listens for TCP in this address family too. */
must_check int nfs_transport_serve_family(struct nfs_transport *transport, bool is_ipv6);
/* [[PORT, CLIENT, CLIENT'S PORT], ...] for one of this host's addresses; owned. */
json_t *nfs_transport_connections(struct nfs_transport *transport, const char *address);
/* Returns when no request runs any more. */
void nfs_transport_stop(struct nfs_transport *transport);
void nfs_transport_free(struct nfs_transport *transport);

struct nfs_request;
/* Sets req->local_address. That takes a system call, which most requests do without. */
void nfs_transport_find_local_address(struct nfs_request *req) nowait;
