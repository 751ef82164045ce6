/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/rpcbind.h"

#include <netinet/in.h>

#include "xlators/nfs/server/callout.h"
#include "xlators/nfs/server/transport.h"

struct registration {
    uint32_t program, version;
    uint16_t port;
    bool is_served, has_udp;
    bool has_next_version; /* GETPORT cannot tell two versions apart, so they go together */
};

static int request(enum portmap_procedure procedure, const struct registration *row, u_int protocol)
{
    portmap_entry entry = { row->program, row->version, protocol, row->port };
    int ret = nfs_portmap(LOCAL_HOST, procedure, &entry);

    if (row->has_next_version && procedure != PORTMAP_GETPORT && ret >= 0) {
        entry.vers++;
        ret = nfs_portmap(LOCAL_HOST, procedure, &entry);
    }
    return procedure == PORTMAP_SET && ret == 0 ? -EACCES : ret;
}

static int registration_update(const struct registration *row, bool is_wanted)
{
    int tcp_port = request(PORTMAP_GETPORT, row, IPPROTO_TCP);
    if (!is_wanted || tcp_port < 0) /* another server's entry stays */
        return tcp_port == row->port ? request(PORTMAP_UNSET, row, 0) : tcp_port;
    int udp_port = request(PORTMAP_GETPORT, row, IPPROTO_UDP);
    if (udp_port < 0 || (tcp_port == row->port && (udp_port == row->port) == row->has_udp))
        return udp_port;

    int ret = request(PORTMAP_UNSET, row, 0);
    if (ret >= 0)
        ret = request(PORTMAP_SET, row, IPPROTO_TCP);
    return ret >= 0 && row->has_udp ? request(PORTMAP_SET, row, IPPROTO_UDP) : ret;
}

/* SET succeeds if the same entry exists, and fails if another one does. */
static int entry_update_ipv6(portmap_entry entry, bool is_wanted)
{
    int ret = is_wanted ? nfs_portmap_ipv6(LOCAL_HOST, NULL, PORTMAP_SET, &entry) : 0;

    if (ret != 0)
        return ret;
    ret = nfs_portmap_ipv6(LOCAL_HOST, NULL, PORTMAP_UNSET, &entry);
    if (ret < 0 || !is_wanted)
        return ret;
    return nfs_portmap_ipv6(LOCAL_HOST, NULL, PORTMAP_SET, &entry) ?: -EACCES;
}

static int registration_update_ipv6(const struct registration *row, bool is_wanted)
{
    int ret = 0;

    for (uint32_t at = row->version; at <= row->version + row->has_next_version && ret >= 0; at++) {
        ret = entry_update_ipv6((portmap_entry){ row->program, at, IPPROTO_TCP, row->port },
                                is_wanted);
        if (ret >= 0)
            ret = entry_update_ipv6((portmap_entry){ row->program, at, IPPROTO_UDP, row->port },
                                    is_wanted && row->has_udp);
    }
    return ret;
}

static void report(const struct nfs_server *server, uint16_t port, int ret)
{
    if (ret == 0) {
        log_info(server->xl, 0, "registered with rpcbind");
        return;
    }
    log_warn(server->xl, ret,
             "%s: until that changes, clients must mount with "
             "-o vers=3,proto=tcp,port=%u,mountport=%u,nolock",
             ret == -ECONNREFUSED ? "rpcbind is not running" : "cannot register with rpcbind", port,
             MOUNT_PORT);
}

bool nfs_rpcbind_has_failed(const struct nfs_server *server)
{
    return server->registers && server->rpcbind_result < 0;
}

void nfs_rpcbind_update(struct nfs_server *server)
{
    FLOCK(&server->rpcbind_mutex);
    uint16_t port = nfs_transport_port(server->transport);
    const struct registration rows[] = {
        { NFS_PROGRAM, NFS_VERSION, port, true, false, false },
        { NFSACL_PROGRAM, NFS_VERSION, port, server->has_acl, false, false },
        { NLM_PROGRAM, NLM_VERSION, NLM_PORT, server->has_nlm, true, false },
        { MOUNT_PROGRAM, NFS_VERSION, MOUNT_PORT, true, server->has_mount_udp, false },
        { RQUOTA_PROGRAM, 1, NLM_PORT, true, true, true },
    };
    bool is_wanted = server->registers && !server->is_stopping;
    int ret = 0;

    if (!is_wanted && !server->has_tried_rpcbind)
        return;
    for (unsigned i = 0; i < ARRAY_SIZE(rows) && ret >= 0; i++)
        ret = registration_update(&rows[i], is_wanted && rows[i].is_served);
    for (unsigned i = 0; i < ARRAY_SIZE(rows) && ret >= 0 && server->serves_ipv6; i++)
        ret = registration_update_ipv6(&rows[i], is_wanted && rows[i].is_served);
    ret = MIN(ret, 0);
    if (is_wanted && (!server->has_tried_rpcbind || ret != server->rpcbind_result))
        report(server, port, ret);
    server->has_tried_rpcbind = is_wanted;
    server->rpcbind_result = ret;
}
