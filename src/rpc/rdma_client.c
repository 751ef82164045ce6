/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Moves a client's connection from TCP to RDMA, or says why it cannot. */
#include "rpc/rdma.h"

#include <stdio.h>

#include "core/address.h"
#include "rpc/client_parts.h"
#include "rpc/rdma_frame.h"
#include "rpc/rdma_stream.h"

#define CONNECT_NS (8 * NS_PER_S) /* leaves time for a handshake over TCP instead */

void rpc_rdma_explain(int ret, char why[RPC_RDMA_WHY_SIZE])
{
    uint64_t limit = env_rdma_memlock_limit();
    const char *text = strerror(-ret);

    if (ret == -ENOMEM && limit != UINT64_MAX) {
        snprintf(why, RPC_RDMA_WHY_SIZE,
                 "cannot register memory: the memlock limit (ulimit -l) of %llu KiB is too low",
                 (unsigned long long)limit >> 10);
        return;
    }
    if (ret == -EPROTONOSUPPORT)
        text = "this build has no RDMA support";
    else if (ret == -ENODEV)
        text = "this host has no usable RDMA device";
    else if (ret == -EMEDIUMTYPE)
        text = "the RDMA device is iWARP, which is not supported";
    else if (ret == -ENETUNREACH)
        text = "the address is not on the network of an RDMA device";
    else if (ret == -EKEYREJECTED)
        text = "TLS cannot be used over RDMA";
    snprintf(why, RPC_RDMA_WHY_SIZE, "%s", text);
}

static int unusable(const char *cause, char why[RPC_RDMA_WHY_SIZE])
{
    snprintf(why, RPC_RDMA_WHY_SIZE, "%s", cause);
    return -EPROTONOSUPPORT;
}

static int refused(uint32_t status, char why[RPC_RDMA_WHY_SIZE])
{
    static const char *const causes[] = {
        [RDMA_FAILED] = "the brick cannot accept RDMA connections: see its log",
        [RDMA_NOT_BUILT] = "the brick's build has no RDMA support",
        [RDMA_NO_DEVICE] = "the brick's host has no usable RDMA device",
        [RDMA_NO_MEMORY] = "the brick cannot register memory: check its memlock limit",
        [RDMA_USES_TLS] = "the brick requires TLS, which cannot be used over RDMA",
        [RDMA_BAD_VERSION] = "the brick uses another version of the RDMA protocol",
    };

    assert(status != RDMA_READY);
    return unusable(causes[status < ARRAY_SIZE(causes) ? status : RDMA_FAILED], why);
}

static int failed(int ret, char why[RPC_RDMA_WHY_SIZE])
{
    rpc_rdma_explain(ret, why);
    return ret == -ENODEV || ret == -EMEDIUMTYPE || ret == -ENETUNREACH || ret == -ENOMEM ||
                   ret == -EKEYREJECTED
               ? -EPROTONOSUPPORT
               : ret;
}

static int port_fetch(struct rpc_client *client, uint64_t until_ns, uint16_t *ret_port,
                      char why[RPC_RDMA_WHY_SIZE])
{
    const struct rpc_cred cred = { .flavor = RPC_AUTH_V3 };
    uint32_t status = RDMA_FAILED, port = 0;
    AUTO(rpc_call) call = NULL;

    call = rpc_call_new(client, RPC_RDMA_PROGRAM, RPC_RDMA_VERSION, RPC_RDMA_PORT, &cred);
    if (!call)
        return failed(-ENOBUFS, why);
    call->until_ns = until_ns;
    int ret = rpc_call_run(call);
    if (ret == 0)
        ret = reader_u32(&call->body, &status);
    if (ret == 0)
        ret = reader_u32(&call->body, &port);
    if (ret < 0 || port > UINT16_MAX)
        return failed(ret < 0 ? ret : -EBADMSG, why);
    *ret_port = (uint16_t)port;
    return status == RDMA_READY ? 0 : refused(status, why);
}

static int stream_connect(const struct env_address *address, enum rpc_bind bind,
                          const struct env_rdma_deadline *deadline, struct transport *ret_transport,
                          char why[RPC_RDMA_WHY_SIZE])
{
    uint8_t hello[ENV_RDMA_HELLO_BYTES];
    AUTO(env_rdma) rdma = NULL;
    int ret = env_rdma_resolve(address, bind == RPC_BIND_LOW, deadline, &rdma);

    if (ret == 0)
        ret = rdma_stream_new(rdma, address, ret_transport);
    if (ret < 0)
        return failed(ret, why);
    rdma_hello_encode(RDMA_READY, hello);
    ret = env_rdma_connect(TAKE(rdma), hello, deadline); /* the transport owns it */
    enum rdma_status status = rdma_hello_decode(hello);
    if (ret == 0 && status == RDMA_READY)
        return 0;
    transport_close(ret_transport);
    bool has_reason = ret == -ECONNREFUSED && status != RDMA_READY && status != RDMA_BAD_VERSION;
    return ret == 0 || has_reason ? refused(status, why) : failed(ret, why);
}

static bool uses_tls(struct rpc_client *client)
{
    HOLD(&client->mutex);
    return client->tls != NULL;
}

int rpc_rdma_switch(struct rpc_client *client, const struct rpc_peer_programs *programs,
                    enum rpc_bind bind, uint64_t until_ns, char why[RPC_RDMA_WHY_SIZE])
{
    const struct env_rdma_deadline deadline = { MIN(until_ns, env_now_ns() + CONNECT_NS),
                                                &client->is_ending };
    struct env_address address = client->address;
    struct transport transport;
    uint16_t port = 0;

    if (uses_tls(client))
        return failed(-EKEYREJECTED, why);
    if (!rpc_peer_has(programs, RPC_RDMA_PROGRAM, RPC_RDMA_VERSION))
        return unusable("the brick's transport does not include rdma", why);
    int ret = port_fetch(client, until_ns, &port, why);
    if (ret < 0)
        return ret;
    address_set_port(&address, port);
    ret = stream_connect(&address, bind, &deadline, &transport, why);
    if (ret < 0)
        return ret;
    ret = rpc_client_switch_transport(client, transport);
    return ret < 0 ? failed(ret, why) : 0;
}
