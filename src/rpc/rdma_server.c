/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Accepts RDMA connections for an RPC server, and tells clients where. */
#include "rpc/rdma.h"

#include "core/address.h"
#include "rpc/rdma_frame.h"
#include "rpc/rdma_stream.h"
#include "rpc/server_parts.h"

struct rpc_rdma_service {
    struct rpc_program program; /* by which a request finds the service */
    struct rpc_server *server;
    _Atomic uint16_t port; /* 0 unless the acceptor runs */
    struct fmutex mutex;   /* what follows */
    struct env_rdma *listener;
    struct fgroup acceptor;
    bool is_stopped;
};

static enum rdma_status status_of(int ret)
{
    switch (ret) {
    case 0:
        return RDMA_READY;
    case -EPROTONOSUPPORT:
        return RDMA_NOT_BUILT;
    case -ENODEV:
    case -EMEDIUMTYPE:
        return RDMA_NO_DEVICE;
    case -ENOMEM:
        return RDMA_NO_MEMORY;
    case -EKEYREJECTED:
        return RDMA_USES_TLS;
    case -EPROTO:
        return RDMA_BAD_VERSION;
    default:
        return RDMA_FAILED;
    }
}

static int check_no_tls(struct rpc_server *server)
{
    HOLD(&server->mutex);
    return server->tls && !tls_config_is_pool(server->tls) ? -EKEYREJECTED : 0;
}

static void reject(struct rpc_server *server, struct env_rdma *rdma, const struct env_address *peer,
                   int ret)
{
    uint8_t hello[ENV_RDMA_HELLO_BYTES];
    char why[RPC_RDMA_WHY_SIZE], name[112];

    rdma_hello_encode(status_of(ret), hello);
    env_rdma_reject(rdma, hello);
    env_address_format(peer, name, sizeof(name));
    rpc_rdma_explain(ret, why);
    if (flood_admits(name))
        server_log(error, server, 0, "refusing the RDMA connection from %s: %s", name, why);
}

/* Fails only if no request could be taken. */
static int accept_next(struct rpc_rdma_service *service)
{
    uint8_t hello[ENV_RDMA_HELLO_BYTES];
    struct env_address peer;
    struct transport transport;
    AUTO(env_rdma) rdma = NULL;
    int ret = env_rdma_next_request(service->listener, &peer, hello, &rdma);

    if (ret < 0)
        return ret;
    ret = rdma_hello_decode(hello) == RDMA_READY ? check_no_tls(service->server) : -EPROTO;
    if (ret == 0)
        ret = rdma_stream_new(rdma, &peer, &transport);
    if (ret < 0) {
        reject(service->server, rdma, &peer, ret);
        return 0;
    }
    rdma_hello_encode(RDMA_READY, hello);
    if (env_rdma_accept(TAKE(rdma), hello) < 0) /* the transport owns it */
        transport_close(&transport);            /* the client gave up */
    else
        rpc_conn_unref(rpc_server_adopt_transport(service->server, transport, &peer));
    return 0;
}

static void acceptor(void *arg)
{
    struct rpc_rdma_service *service = arg;
    int ret;

    while ((ret = accept_next(service)) != -ECANCELED && ret != -ENODEV) {
        if (ret < 0) {
            server_log(warn, service->server, ret, "cannot accept an RDMA connection");
            env_sleep(100 * NS_PER_MS); /* out of descriptors: others have to end first */
        }
        fiber_yield();
    }
    if (ret == -ENODEV)
        server_log(warn, service->server, 0, "the RDMA device was removed");
    service->port = 0;
}

static void listener_close(struct rpc_rdma_service *service)
{
    if (service->listener)
        env_rdma_shutdown(service->listener);
    fgroup_wait(&service->acceptor, NULL, NULL);
    env_rdma_close(TAKE(service->listener));
}

int rpc_rdma_service_listen(struct rpc_rdma_service *service)
{
    struct env_address address;
    char name[112];

    FLOCK(&service->mutex);
    int ret = service->is_stopped ? -ESHUTDOWN : check_no_tls(service->server);
    if (ret < 0 || service->port)
        return ret;
    listener_close(service);
    ret = rpc_server_address(service->server, &address);
    if (ret == 0)
        ret = env_rdma_listen(&address, &service->listener);
    if (ret < 0)
        return ret;
    service->port = address_port(&address);
    ret = fgroup_start(&service->acceptor, "rdma-accept", acceptor, service);
    if (ret < 0) {
        service->port = 0;
        listener_close(service);
        return ret;
    }
    env_address_format(&address, name, sizeof(name));
    server_log(info, service->server, 0, "listening on %s for RDMA", name);
    return 0;
}

static void serve_port(struct rpc_request *req)
{
    struct rpc_rdma_service *service = container_of(req->program, struct rpc_rdma_service, program);
    int ret = rpc_rdma_service_listen(service);
    struct writer *reply = rpc_reply_begin(req);

    writer_u32(reply, status_of(ret));
    writer_u32(reply, ret < 0 ? 0 : service->port);
    rpc_reply_send(req, NULL);
}

static const struct rpc_procedure procedures[] = {
    [RPC_RDMA_PORT] = { .name = "PORT", .handler = serve_port },
};

int rpc_rdma_service_new(struct rpc_server *server, struct rpc_rdma_service **ret_service)
{
    AUTO_FREE struct rpc_rdma_service *service = calloc(1, sizeof(*service));

    if (!service)
        return -ENOMEM;
    service->server = server;
    service->program = (struct rpc_program){ RPC_RDMA_PROGRAM, RPC_RDMA_VERSION, "Mortar RDMA",
                                             procedures, ARRAY_SIZE(procedures) };
    int ret = rpc_server_register(server, &service->program);
    if (ret < 0)
        return ret;
    fmutex_init(&service->mutex);
    fgroup_init(&service->acceptor, 0);
    *ret_service = TAKE(service);
    return 0;
}

uint16_t rpc_rdma_service_port(const struct rpc_rdma_service *service)
{
    return service ? service->port : 0;
}

void rpc_rdma_service_stop(struct rpc_rdma_service *service)
{
    if (!service)
        return;
    FLOCK(&service->mutex);
    service->is_stopped = true;
    listener_close(service);
}

void rpc_rdma_service_free(struct rpc_rdma_service *service)
{
    if (!service)
        return;
    assert(!service->listener);
    fgroup_fini(&service->acceptor);
    fmutex_fini(&service->mutex);
    free(service);
}
