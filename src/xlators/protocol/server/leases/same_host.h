/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Moves clients on the brick's host from TCP to a unix socket, and gives each a lease channel.
 *
 *     TCP: TICKET -> socket name, ticket, proof
 *     channel: HELLO(ticket) -> WELCOME(proof, RPC socket)
 *
 * The new connection keeps the peer address of the TCP connection and still has to pass SETVOLUME,
 * so the access rules apply unchanged. */
#pragma once

#include "graph/xlator.h"
#include "rpc/server.h"

/* Before the RPC server listens. On failure all clients stay on TCP. */
void same_host_start(struct xlator *xl);
/* After the RPC server has stopped: recalls all leases and ends the channels. */
void same_host_stop(struct xlator *xl);
