/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* RPC over RDMA. A client connects over TCP, asks the server for its RDMA port, and moves there.
 *
 *     ret = rpc_rdma_service_new(server, &service);       // before rpc_server_listen
 *     ret = rpc_rdma_service_listen(service);             // after it
 *
 *     ret = rpc_rdma_switch(client, &programs, bind, until_ns, why);
 */
#pragma once

#include "rpc/mgmt.h"
#include "rpc/server.h"

enum {
    RPC_RDMA_PROGRAM = 1297044082,
    RPC_RDMA_VERSION = 1,
    RPC_RDMA_PORT = 1, /* the procedure: returns an enum rdma_status and the port */
    RPC_RDMA_WHY_SIZE = 200,
};

/* The cause of an error of core/env_rdma.h or rpc_rdma_service_listen, for the user. */
void rpc_rdma_explain(int ret, char why[RPC_RDMA_WHY_SIZE]) nowait;

/* Replaces the client's TCP connection, as rpc_client_switch. On failure why names the cause, and
 * the TCP connection usually remains. -EPROTONOSUPPORT: the cause is the configuration of either
 * host, and trying again will not help. */
must_check int rpc_rdma_switch(struct rpc_client *client, const struct rpc_peer_programs *programs,
                               enum rpc_bind bind, uint64_t until_ns, char why[RPC_RDMA_WHY_SIZE]);

struct rpc_rdma_service;
must_check int rpc_rdma_service_new(struct rpc_server *server,
                                    struct rpc_rdma_service **ret_service) nowait;
/* Listens on the address and port number of the server's first listener. After a failure it tries
 * again whenever a client asks for the port. -EKEYREJECTED: the server uses TLS. */
must_check int rpc_rdma_service_listen(struct rpc_rdma_service *service);
/* 0: it does not listen. NULL is fine, here and below. */
uint16_t rpc_rdma_service_port(const struct rpc_rdma_service *service) nowait;
void rpc_rdma_service_stop(struct rpc_rdma_service *service); /* before rpc_server_stop */
void rpc_rdma_service_free(struct rpc_rdma_service *service); /* after it */
