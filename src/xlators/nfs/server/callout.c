/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/callout.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env_udp.h"
#include "rpc/cred.h"

enum {
    PORTMAP_PROGRAM = 100000,
    PORTMAP_VERSION = 2,
    RPCBIND_VERSION = 3,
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

/* A universal address ends with the two bytes of its port: "::.8.1". 0: it has none. */
static int universal_port(const nfs_text *address)
{
    char text[2 * INET6_ADDRSTRLEN];
    int port = 0;

    if (nfs_text_copy(address, text, sizeof(text)) < 0)
        return 0;
    for (int shift = 0; shift <= 8; shift += 8) {
        char *dot = strrchr(text, '.');
        if (!dot)
            return 0;
        port |= (uint8_t)strtoul(dot + 1, NULL, 10) << shift;
        *dot = '\0';
    }
    return port;
}

int nfs_portmap_ipv6(const char *host, const char *source, enum portmap_procedure procedure,
                     const portmap_entry *entry)
{
    const char *network = entry->protocol == IPPROTO_TCP ? "tcp6" : "udp6";
    const bool is_lookup = procedure == PORTMAP_GETPORT;
    char own[INET6_ADDRSTRLEN] = "";
    nfs_text found = { 0 };
    u_int is_done = 0;

    if (!is_lookup)
        snprintf(own, sizeof(own), "::.%u.%u", entry->port >> 8, entry->port & 0xff);
    const rpcbind_entry args = {
        .number = entry->number,
        .vers = entry->vers,
        .network = { OPAQUE(network, strlen(network)) },
        .address = { OPAQUE(own, strlen(own)) },
    };
    const struct nfs_callout call = {
        .host = host,
        .source = source,
        .program = PORTMAP_PROGRAM,
        .version = RPCBIND_VERSION,
        .procedure = procedure,
        .args_codec = CODEC(rpcbind_entry),
        .args = &args,
        .result_codec = is_lookup ? CODEC(nfs_text) : CODEC(u_int),
        .result = is_lookup ? (void *)&found : &is_done,
    };
    int ret = call_port(&call, PORTMAP_PORT);
    if (ret == 0)
        ret = is_lookup ? universal_port(&found) : is_done != 0;
    xdr_free(CODEC(nfs_text), &found);
    return ret;
}

int nfs_callout(const struct nfs_callout *call)
{
    const portmap_entry entry = { call->program, call->version, IPPROTO_UDP, 0 };
    const bool is_ipv6 = strchr(call->host, ':') && !strchr(call->host, '.');
    int port = (is_ipv6 ? nfs_portmap_ipv6 : portmap_call)(call->host, call->source,
                                                           PORTMAP_GETPORT, &entry);

    if (port <= 0)
        return port < 0 ? port : -ECONNREFUSED;
    return call_port(call, (uint16_t)port);
}
