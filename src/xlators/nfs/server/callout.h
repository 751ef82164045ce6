/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The server's own calls, over UDP: to rpcbind, rpc.statd and the lock managers of clients. A call
 * is sent once, so its result is never that of a retransmission. */
#pragma once

#include "xlators/nfs/server/codec.h"

#define LOCAL_HOST "127.0.0.1"

enum portmap_procedure {
    PORTMAP_SET = 1,
    PORTMAP_UNSET,
    PORTMAP_GETPORT
};

struct nfs_callout {
    const char *host;
    const char *source; /* the address by which the host knows us; NULL or "": any */
    uint32_t program, version, procedure;
    xdrproc_t args_codec; /* NULL: `args` is a struct writer with the encoded arguments */
    const void *args;
    xdrproc_t result_codec; /* or NULL; `result` is as for nfs_decode */
    void *result;
    bool is_one_way;
};

/* -ECONNREFUSED: rpcbind or the program is not running. -ETIMEDOUT. -EREMOTEIO: rejected.
 * -EADDRNOTAVAIL: this host does not have the source address. */
must_check int nfs_callout(const struct nfs_callout *call);
/* Returns the port of GETPORT, or whether SET or UNSET succeeded. */
must_check int nfs_portmap(const char *host, enum portmap_procedure procedure,
                           const portmap_entry *entry);
/* The same for a program's IPv6 port, which needs version 3 of the protocol. */
must_check int nfs_portmap_ipv6(const char *host, const char *source,
                                enum portmap_procedure procedure, const portmap_entry *entry);
