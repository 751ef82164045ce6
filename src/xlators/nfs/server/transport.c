/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/transport.h"

#include <xxhash.h>

#include "core/address.h"
#include "core/env_udp.h"
#include "rpc/server.h"
#include "xlators/nfs/server/floating.h"
#include "xlators/nfs/server/nfs3.h"
#include "xlators/nfs/server/rpcbind.h"

enum {
    PROCEDURES_MAX = 24,
    PORTS_MAX = 16,
    RECORD_BYTES_MAX = NFS_DATA_BYTES_MAX + 4096,
    REQUESTS_BYTES_MAX = 32 << 20,
    WRITE_FIXED_BYTES = 24, /* of WRITE's arguments, without the handle's bytes and the data */
    LISTING_COST_BYTES = 512 * 1024,
    DATAGRAM_BYTES_MAX = 8192,
    DATAGRAMS_RUNNING_MAX = 64,
    KEEPALIVE_S = 120,
    LISTED_CONNECTIONS_MAX = 4096,
};

static const struct nfs_program *const programs[] = { &nfs3_program,    &nfsacl_program,
                                                      &mount_program,   &nlm_program,
                                                      &rquota1_program, &rquota2_program };

struct tcp_program {
    struct rpc_program rpc;
    const struct nfs_program *program;
    struct rpc_procedure procedures[PROCEDURES_MAX];
};

struct udp_listener {
    struct nfs_transport *transport; /* NULL: not open */
    const struct nfs_program *program;
    int fd;
};

struct family {
    _Atomic bool is_served;
    uint16_t ports[PORTS_MAX]; /* of TCP, that it listens on */
    unsigned port_count;
    struct udp_listener mount_udp, nlm_udp;
};

struct nfs_transport {
    struct nfs_server *server;
    struct rpc_server *rpc;
    struct tcp_program tcp[ARRAY_SIZE(programs)];
    struct fmutex configuring;
    struct family families[2]; /* IPv4, IPv6 */
    _Atomic uint16_t nfs_port;
    struct fgroup udp_fibers;
};

static bool prefers_ipv6(const struct nfs_server *server)
{
    return strcmp(server->address_family, "inet6") == 0;
}

static int address_of(const struct nfs_server *server, bool is_ipv6, uint16_t port,
                      struct env_address *ret_address)
{
    const char *any = is_ipv6 ? "::" : "0.0.0.0";
    int count = env_resolve(server->bind_address ? server->bind_address : any, port, AF_UNSPEC,
                            ret_address, 1);

    return count == 0 ? -ENOENT : MIN(count, 0);
}

/* --- TCP -------------------------------------------------------------------------------------- */

/* Each file is a flow, by the handle with which a READ begins. */
static uint64_t flow_of(struct reader body)
{
    uint8_t *handle;
    uint32_t bytes;

    return reader_opaque(&body, UINT16_MAX, &handle, &bytes) < 0 ? 0 : XXH3_64bits(handle, bytes);
}

static void tcp_serve(struct rpc_request *rpc)
{
    const struct nfs_program *program = container_of(rpc->program, struct tcp_program, rpc)
                                            ->program;
    struct nfs_request req = {
        .server = rpc_server_arg(rpc_conn_server(rpc->conn)),
        .peer = rpc_conn_address(rpc->conn),
        .cred = &rpc->cred,
        .xid = rpc->xid,
        .procedure = rpc->procedure,
        .conn = rpc->conn,
        .body = rpc->body,
        .data = &rpc->payload,
        .reply = rpc_reply_begin(rpc),
    };

    if (program == &nlm_program)
        nfs_transport_find_local_address(&req);
    if (rpc->procedure == NFS3_READ)
        rpc_reply_set_flow(rpc, flow_of(rpc->body));
    if (!nfs_floating_enter(&req)) {
        rpc_no_reply(rpc);
        return;
    }
    enum rpc_accept result = nfs_request_serve(&req, program);
    if (result != RPC_SUCCESS)
        rpc_reply_error(rpc, result);
    else
        rpc_reply_send(rpc, rpc->procedure == NFS3_READ ? req.data : NULL);
    nfs_floating_leave(&req);
}

static uint32_t read_reply_size(struct reader body)
{
    uint8_t *handle;
    uint32_t bytes;
    uint64_t offset;

    if (reader_opaque(&body, NFS_HANDLE_MAX, &handle, &bytes) < 0 ||
        reader_u64(&body, &offset) < 0 || reader_u32(&body, &bytes) < 0)
        return 0;
    return MIN(bytes, NFS_DATA_BYTES_MAX);
}

static uint32_t listing_reply_size(struct reader body)
{
    (void)body;
    return LISTING_COST_BYTES;
}

static int tcp_register(struct rpc_server *rpc, struct tcp_program *tcp,
                        const struct nfs_program *program)
{
    assert(program->count <= PROCEDURES_MAX);
    tcp->program = program;
    tcp->rpc = (struct rpc_program){ program->number, program->version, program->name,
                                     tcp->procedures, program->count };
    for (uint32_t i = 0; i < program->count; i++) {
        tcp->procedures[i].name = program->procedures[i].name;
        tcp->procedures[i].handler = program->procedures[i].name ? tcp_serve : NULL;
    }
    if (program == &nfs3_program) {
        tcp->procedures[NFS3_WRITE].payload_fixed = WRITE_FIXED_BYTES;
        tcp->procedures[NFS3_READ].reply_size = read_reply_size;
        tcp->procedures[NFS3_READDIR].reply_size = listing_reply_size;
        tcp->procedures[NFS3_READDIRPLUS].reply_size = listing_reply_size;
    }
    return rpc_server_register(rpc, &tcp->rpc);
}

static int tcp_listen_in(struct nfs_transport *transport, bool is_ipv6, uint16_t port)
{
    struct family *family = &transport->families[is_ipv6];
    struct env_address address;

    if (!family->is_served)
        return 0;
    for (unsigned i = 0; i < family->port_count; i++)
        if (family->ports[i] == port)
            return 0;
    int ret = family->port_count < PORTS_MAX
                  ? address_of(transport->server, is_ipv6, port, &address)
                  : -E2BIG;
    if (ret == 0)
        ret = rpc_server_listen(transport->rpc, &address);
    if (ret < 0) {
        log_error(transport->server->xl, ret,
                  "cannot listen on TCP port %u: is another NFS server running?", port);
        return ret;
    }
    family->ports[family->port_count++] = port;
    return 0;
}

static int tcp_listen(struct nfs_transport *transport, uint16_t port)
{
    return tcp_listen_in(transport, false, port) ?: tcp_listen_in(transport, true, port);
}

struct connection_list {
    const char *address;
    json_t *rows;
};

static void connection_add(struct rpc_conn *conn, void *arg)
{
    struct connection_list *list = arg;
    char own[INET6_ADDRSTRLEN], peer[INET6_ADDRSTRLEN];
    struct env_address local;

    if (json_array_size(list->rows) == LISTED_CONNECTIONS_MAX ||
        rpc_conn_local_address(conn, &local) < 0)
        return;
    address_host(&local, own);
    address_host(rpc_conn_address(conn), peer);
    if (strcmp(own, list->address) == 0)
        json_array_append_new(list->rows,
                              json_pack("[isi]", address_port(&local), peer, rpc_conn_port(conn)));
}

json_t *nfs_transport_connections(struct nfs_transport *transport, const char *address)
{
    struct connection_list list = { address, json_array() };

    rpc_server_each(transport->rpc, connection_add, &list);
    return list.rows;
}

/* --- UDP -------------------------------------------------------------------------------------- */

struct datagram {
    const struct udp_listener *listener;
    struct env_address peer, local;
    ssize_t bytes;
    uint8_t call[DATAGRAM_BYTES_MAX], reply[DATAGRAM_BYTES_MAX];
};

static enum rpc_accept udp_run(struct nfs_request *req, const struct nfs_program *program,
                               const struct rpc_header *header)
{
    if (header->program != program->number ||
        (program == &mount_program && !req->server->has_mount_udp))
        return RPC_PROG_UNAVAIL;
    if (header->version != program->version)
        return RPC_PROG_MISMATCH;
    req->xid = header->xid;
    req->procedure = header->procedure;
    rpc_encode_reply(req->reply, header->xid, RPC_SUCCESS);
    enum rpc_accept result = nfs_request_serve(req, program);
    return req->reply->used > DATAGRAM_BYTES_MAX ? RPC_SYSTEM_ERR : result;
}

static void udp_serve(void *arg)
{
    AUTO_FREE struct datagram *datagram = arg;
    const struct udp_listener *listener = datagram->listener;
    struct writer w = writer_into(datagram->reply, sizeof(datagram->reply));
    struct rpc_header header;
    struct rpc_cred cred;
    struct nfs_request req = {
        .server = listener->transport->server,
        .peer = &datagram->peer,
        .cred = &cred,
        .body = reader_of(datagram->call, (size_t)datagram->bytes),
        .reply = &w,
    };

    if (rpc_decode_call(&req.body, &header, &cred) < 0 || header.rpc_version != RPC_VERSION)
        return;
    address_host(&datagram->local, req.local_address);
    if (!nfs_floating_enter(&req))
        return;
    const struct nfs_program *program = header.program != RQUOTA_PROGRAM ? listener->program
                                        : header.version == 1            ? &rquota1_program
                                                                         : &rquota2_program;
    enum rpc_accept result = udp_run(&req, program, &header);
    nfs_floating_leave(&req);
    if (result != RPC_SUCCESS)
        w.used = 0;
    if (result == RPC_PROG_MISMATCH)
        rpc_encode_mismatch(&w, header.xid, program->version);
    else if (result != RPC_SUCCESS)
        rpc_encode_reply(&w, header.xid, result);
    if (writer_ok(&w)) /* after a failure the client retransmits */
        (void)env_udp_send(listener->fd, w.data, w.used, req.peer, &datagram->local);
    writer_fini(&w);
}

static void udp_receive(void *arg)
{
    const struct udp_listener *listener = arg;
    struct nfs_transport *transport = listener->transport;

    while (!transport->server->is_stopping) {
        struct datagram *datagram = malloc(sizeof(*datagram));
        if (!datagram) {
            nfs_server_pause(transport->server, NS_PER_S);
            continue;
        }
        datagram->listener = listener;
        datagram->bytes = env_udp_receive(listener->fd, datagram->call, sizeof(datagram->call), 0,
                                          &datagram->peer, &datagram->local);
        if (datagram->bytes < 0 ||
            fgroup_start(&transport->udp_fibers, "nfs-datagram", udp_serve, datagram) < 0)
            free(datagram);
        fiber_yield();
    }
}

static int udp_listen_in(struct nfs_transport *transport, bool is_ipv6,
                         const struct nfs_program *program, uint16_t port)
{
    struct family *family = &transport->families[is_ipv6];
    struct udp_listener *listener = program == &nlm_program ? &family->nlm_udp : &family->mount_udp;
    const bool has_dual_socket = prefers_ipv6(transport->server);
    struct env_address address;

    if (!family->is_served || listener->transport || (has_dual_socket && !is_ipv6))
        return 0;
    int ret = address_of(transport->server, is_ipv6, port, &address);
    int fd = ret < 0 ? ret : env_udp_listen(&address, has_dual_socket);
    if (fd < 0) {
        log_error(transport->server->xl, fd, "cannot listen on UDP port %u", port);
        return fd;
    }
    *listener = (struct udp_listener){ transport, program, fd };
    return fgroup_start(&transport->udp_fibers, "nfs-udp", udp_receive, listener);
}

static int udp_listen(struct nfs_transport *transport, const struct nfs_program *program,
                      uint16_t port)
{
    return udp_listen_in(transport, false, program, port)
               ?: udp_listen_in(transport, true, program, port);
}

/* --- both ------------------------------------------------------------------------------------- */

int nfs_transport_reconfigure(struct nfs_transport *transport)
{
    const struct nfs_server *server = transport->server;
    FLOCK(&transport->configuring);

    rpc_server_set_outstanding(transport->rpc, (unsigned)server->outstanding_max);
    rpc_server_set_lanes(transport->rpc, (unsigned)server->lanes);
    int ret = tcp_listen(transport, (uint16_t)server->port);
    if (ret < 0)
        return ret;
    transport->nfs_port = (uint16_t)server->port;
    ret = tcp_listen(transport, MOUNT_PORT);
    if (ret == 0 && server->has_mount_udp)
        ret = udp_listen(transport, &mount_program, MOUNT_PORT);
    if (ret == 0) /* RQUOTA is there too, so also without NLM */
        ret = tcp_listen(transport, NLM_PORT);
    if (ret == 0)
        ret = udp_listen(transport, &nlm_program, NLM_PORT);
    return ret;
}

int nfs_transport_serve_family(struct nfs_transport *transport, bool is_ipv6)
{
    struct family *family = &transport->families[is_ipv6];

    if (atomic_exchange(&family->is_served, true))
        return 0;
    const int ret = nfs_transport_reconfigure(transport);
    family->is_served = ret == 0;
    transport->server->serves_ipv6 = transport->families[true].is_served;
    nfs_rpcbind_update(transport->server);
    return ret;
}

int nfs_transport_start(struct nfs_server *server)
{
    const struct rpc_server_config config = {
        .log = &server->xl->log,
        .name = server->xl->name,
        .arg = server,
        .stranger_bytes_max = RECORD_BYTES_MAX, /* NFS has no handshake */
        .fragments_bytes_max = RECORD_BYTES_MAX,
        .memory_max = REQUESTS_BYTES_MAX,
        .reports_versions = true,
        .watches_links = true,
        .reorders_replies = true,
        .tcp.keepalive_s = KEEPALIVE_S,
    };
    struct nfs_transport *transport = server->transport = calloc(1, sizeof(*transport));
    if (!transport)
        return -ENOMEM;

    transport->server = server;
    server->serves_ipv6 = prefers_ipv6(server);
    transport->families[prefers_ipv6(server)].is_served = true;
    fmutex_init(&transport->configuring);
    fgroup_init(&transport->udp_fibers, DATAGRAMS_RUNNING_MAX);
    int ret = rpc_server_new(&config, &transport->rpc);
    for (unsigned i = 0; i < ARRAY_SIZE(programs) && ret == 0; i++)
        ret = tcp_register(transport->rpc, &transport->tcp[i], programs[i]);
    return ret < 0 ? ret : nfs_transport_reconfigure(transport);
}

uint16_t nfs_transport_port(const struct nfs_transport *transport)
{
    return transport->nfs_port;
}

static void udp_each(const struct nfs_transport *transport, int (*fn)(int fd))
{
    for (size_t i = 0; i < ARRAY_SIZE(transport->families); i++) {
        const struct family *family = &transport->families[i];
        if (family->mount_udp.transport)
            fn(family->mount_udp.fd);
        if (family->nlm_udp.transport)
            fn(family->nlm_udp.fd);
    }
}

void nfs_transport_stop(struct nfs_transport *transport)
{
    assert(transport->server->is_stopping);
    udp_each(transport, env_shutdown);
    rpc_server_stop(transport->rpc);
    fgroup_wait(&transport->udp_fibers, NULL, NULL);
    udp_each(transport, env_close);
}

void nfs_transport_free(struct nfs_transport *transport)
{
    if (!transport)
        return;
    rpc_server_free(transport->rpc);
    fgroup_fini(&transport->udp_fibers);
    fmutex_fini(&transport->configuring);
    free(transport);
}

void nfs_transport_find_local_address(struct nfs_request *req)
{
    struct env_address local;

    if (req->conn && rpc_conn_local_address(req->conn, &local) == 0)
        address_host(&local, req->local_address);
}
