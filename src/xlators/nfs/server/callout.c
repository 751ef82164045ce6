/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/callout.h"

#include <netinet/in.h>

#include "core/env_udp.h"
#include "rpc/cred.h"

enum {
    PORTMAP_PROGRAM = 100000,
    PORTMAP_VERSION = 2,
    PORTMAP_PORT = 111,
    REPLY_WAIT_S = 2,
    MESSAGE_BYTES = 2048
};

static int call_send(const struct nfs_callout *call, int fd, const struct env_address *peer,
                     uint32_t xid)
{
    static const struct rpc_cred anonymous = { .flavor = RPC_AUTH_NONE };
    const struct writer *encoded = call->args;
    uint8_t room[MESSAGE_BYTES];
    struct writer w = writer_into(room, sizeof(room));

    rpc_encode_call(&w, xid, call->program, call->version, call->procedure, &anonymous);
    if (call->args_codec)
        nfs_encode(&w, call->args_codec, call->args);
    else
        writer_raw(&w, encoded->data, encoded->used);
    int ret = writer_ok(&w) ? env_udp_send(fd, w.data, w.used, peer, NULL) : -ENOMEM;
    writer_fini(&w);
    return ret;
}

static int reply_receive(const struct nfs_callout *call, int fd, uint32_t xid)
{
    uint32_t message[MESSAGE_BYTES / 4], reply_xid;
    struct env_address peer, local;
    int status;
    ssize_t bytes = env_udp_receive(fd, message, sizeof(message),
                                    env_now_ns() + REPLY_WAIT_S * NS_PER_S, &peer, &local);
    if (bytes < 0)
        return (int)bytes;

    struct reader r = reader_of(message, (size_t)bytes);
    int ret = rpc_decode_reply(&r, &reply_xid, &status);
    if (ret < 0)
        return ret;
    if (reply_xid != xid)
        return -EBADMSG;
    return call->result_codec ? nfs_decode(&r, call->result_codec, call->result) : 0;
}

static int call_port(const struct nfs_callout *call, uint16_t port)
{
    const bool has_source = call->source && call->source[0];
    struct env_address peer, source;
    uint32_t xid;
    int ret = env_resolve(call->host, port, AF_UNSPEC, &peer, 1);
    if (ret > 0 && has_source)
        ret = env_resolve(call->source, 0, peer.sockaddr.ss_family, &source, 1);
    if (ret <= 0)
        return ret < 0 ? ret : -ENOENT;
    AUTO_FD fd = env_udp_connect(&peer, has_source ? &source : NULL);
    if (fd < 0)
        return fd;

    env_random(&xid, sizeof(xid));
    ret = call_send(call, fd, &peer, xid);
    return ret < 0 || call->is_one_way ? ret : reply_receive(call, fd, xid);
}

static int portmap_call(const char *host, const char *source, enum portmap_procedure procedure,
                        const portmap_entry *entry)
{
    u_int result = 0;
    const struct nfs_callout call = {
        .host = host,
        .source = source,
        .program = PORTMAP_PROGRAM,
        .version = PORTMAP_VERSION,
        .procedure = procedure,
        .args_codec = CODEC(portmap_entry),
        .args = entry,
        .result_codec = CODEC(u_int),
        .result = &result,
    };
    int ret = call_port(&call, PORTMAP_PORT);

    return ret < 0 ? ret : (uint16_t)result;
}

int nfs_portmap(const char *host, enum portmap_procedure procedure, const portmap_entry *entry)
{
    return portmap_call(host, NULL, procedure, entry);
}

int nfs_callout(const struct nfs_callout *call)
{
    const portmap_entry entry = { call->program, call->version, IPPROTO_UDP, 0 };
    int port = portmap_call(call->host, call->source, PORTMAP_GETPORT, &entry);

    if (port <= 0)
        return port < 0 ? port : -ECONNREFUSED;
    return call_port(call, (uint16_t)port);
}
