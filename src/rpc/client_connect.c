/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Connects a client to its peer, and starts the connection's fibers. */
#include "rpc/client_parts.h"

#include "core/address.h"
#include "core/env_link.h"
#include "rpc/conn_flows.h"
#include "rpc/path/mtu.h"

#define CONNECT_DEFAULT_NS (120 * NS_PER_S) /* about the kernel's own limit */

enum {
    HIGH_PORT_MAX = 49151,
    LOW_PORT_MAX = 1023,
    PORT_TRIES_MAX = 2048,
    /* Brief connections take only a quarter of the low ports, because others depend on them. A
     * server's management controller may take the packets for 623 and 664. */
    BRIEF_PORT_MIN = 665,
    BRIEF_PORTS = 256,
    BRIEF_TRIES = 8,
};

void rpc_link_unref(struct link *link)
{
    if (!link || atomic_fetch_sub_explicit(&link->refs, 1, memory_order_acq_rel) != 1)
        return;
    struct rpc_client *client = link->client;
    for (struct callback *next; link->callbacks; link->callbacks = next) {
        next = link->callbacks->next;
        free(link->callbacks);
    }
    conn_fini(&link->conn);
    free(link);
    HOLD(&client->mutex);
    client->links--;
    fcond_wake_all(&client->link_ended);
}

struct dial {
    const struct env_address *address;
    uint64_t until_ns;
    const _Atomic bool *is_ending;
    uint32_t segment_bytes; /* 0: any */
};

static int dial_from(const struct dial *dial, const struct env_address *local)
{
    if (dial->segment_bytes)
        return env_link_connect(dial->address, local, dial->until_ns, dial->is_ending,
                                dial->segment_bytes);
    return env_connect_unless(dial->address, local, dial->until_ns, dial->is_ending);
}

/* From the highest free local port in [low, high] (spec/wire.md 1.6). -EADDRINUSE: none is. */
static int connect_from(const struct dial *dial, uint16_t high, uint16_t low)
{
    const struct env_address *address = dial->address;
    struct env_address local = { .bytes = address->bytes };
    local.sockaddr.ss_family = address->sockaddr.ss_family;
    int ret = -EADDRINUSE;
    for (unsigned port = high, tries = 0; port >= low && tries < PORT_TRIES_MAX; port--, tries++) {
        address_set_port(&local, (uint16_t)port);
        ret = dial_from(dial, &local);
        if (ret != -EADDRINUSE && ret != -EADDRNOTAVAIL)
            break;
    }
    return ret == -EADDRNOTAVAIL ? -EADDRINUSE : ret;
}

static int connect_bound(const struct dial *dial, enum rpc_bind bind)
{
    const struct env_address *address = dial->address;
    int ret = -EADDRINUSE;
    bool is_inet = address->sockaddr.ss_family == AF_INET ||
                   address->sockaddr.ss_family == AF_INET6;
    if (is_inet && bind == RPC_BIND_LOW)
        ret = connect_from(dial, LOW_PORT_MAX, 1);
    if (is_inet && bind == RPC_BIND_BRIEF) {
        const uint64_t chance = env_now_ns() / NS_PER_US;
        const unsigned low = BRIEF_PORT_MIN + chance % (BRIEF_PORTS - BRIEF_TRIES);
        ret = connect_from(dial, (uint16_t)(low + BRIEF_TRIES - 1), (uint16_t)low);
    }
    if (is_inet && (bind == RPC_BIND_HIGH || (ret == -EACCES && bind == RPC_BIND_LOW)))
        ret = connect_from(dial, HIGH_PORT_MAX, LOW_PORT_MAX + 1);
    if (ret == -EADDRINUSE || ret == -EACCES)
        ret = dial_from(dial, NULL);
    return ret;
}

static struct link *link_new(struct rpc_client *client, struct transport transport)
{
    struct link *link = calloc(1, sizeof(*link));
    if (!link || conn_init(&link->conn, transport, &rpc_client_conn_ops, client->config.log,
                           client->config.name) < 0) {
        free(link);
        transport_close(&transport);
        return NULL;
    }
    link->conn.always_reads = true; /* the server may wait for that before it reads more */
    if (client->config.is_bulk)
        conn_make_fair(&link->conn);
    link->client = client;
    link->refs = 1;
    link->callbacks_last = &link->callbacks;
    fcond_init(&link->watch);
    return link;
}

static void link_install(struct rpc_client *client, struct link *link,
                         const struct env_address *address)
{
    HOLD(&client->mutex);
    if (address) {
        client->address = *address;
        env_address_format(address, client->peer, sizeof(client->peer));
    }
    memcpy(link->conn.peer, client->peer, sizeof(client->peer));
    client->links++;
    if (++client->generation == 0)
        client->generation = 1;
    link->generation = client->generation;
    client->link = link;
    conn_tune(&link->conn, &client->config.tcp);
    client->silent_since_ns = 0;
}

static void link_uninstall(struct rpc_client *client, struct link *link)
{
    HOLD(&client->mutex);
    link->ended = true;
    client->link = NULL;
    rpc_table_fail_locked(client, link);
    fcond_wake_all(&link->watch);
}

struct tls_config *rpc_client_tls(struct rpc_client *client)
{
    HOLD(&client->mutex);
    return tls_config_ref(client->tls);
}

/* The link is known already, so that rpc_client_disconnect ends it. */
static int link_secure(struct rpc_client *client, struct link *link)
{
    AUTO(tls_config) config = rpc_client_tls(client);
    char why[TLS_WHY_SIZE];
    int ret = config ? conn_secure(&link->conn, config, TLS_CLIENT, why) : 0;
    if (ret == 0)
        return 0;
    link_uninstall(client, link);
    HOLD(&client->mutex);
    memcpy(client->why, why, sizeof(why));
    return ret;
}

static int link_start(struct rpc_client *client, struct link *link)
{
    struct lane *lane = client->config.lane ? client->config.lane : lane_self();
    link_ref(link);
    int ret = fiber_start_on(lane, "rpc-watch", rpc_link_watch, link);
    if (ret < 0)
        rpc_link_unref(link);
    else
        ret = conn_start(&link->conn, lane);
    if (ret < 0)
        link_uninstall(client, link);
    return ret;
}

/* address NULL: the peer is that of the previous connection. */
static int link_open(struct rpc_client *client, struct transport transport,
                     const struct env_address *address)
{
    struct link *link = link_new(client, transport);
    if (!link)
        return -ENOMEM;
    link->conn.watches_link = client->config.watches_link && address;
    link_install(client, link, address);
    int ret = link_secure(client, link);
    if (ret == 0)
        ret = link_start(client, link);
    if (ret < 0)
        rpc_link_unref(link);
    return ret;
}

static int connect_link(struct rpc_client *client, const struct env_address *address,
                        enum rpc_bind bind, uint64_t until_ns)
{
    AUTO(tls_config) tls = rpc_client_tls(client);
    const uint64_t began_ns = env_now_ns();
    const uint64_t left_ns = until_ns ? MAX(until_ns, began_ns) - began_ns : CONNECT_DEFAULT_NS;
    const struct echo_target target = { *address, tls, &client->is_ending, left_ns };
    const int segment = mtu_segment_bytes(&target);

    if (segment < 0)
        return segment;
    const struct dial dial = { address, until_ns ? env_now_ns() + left_ns : 0, &client->is_ending,
                               (uint32_t)segment };
    const int fd = connect_bound(&dial, bind);
    if (fd < 0)
        return fd;
    const int ret = link_open(client, transport_of_socket(fd), address);
    if (ret < 0 && env_now_ns() - began_ns >= LINK_STALL_NS)
        mtu_suspect(address); /* certificates fill packets */
    return ret;
}

int rpc_client_switch_transport(struct rpc_client *client, struct transport transport)
{
    rpc_client_disconnect_wait(client);
    int ret = link_open(client, transport, NULL);
    if (client->is_ending)
        rpc_client_disconnect(client); /* rpc_client_end may have missed the new connection */
    return ret;
}

int rpc_client_switch(struct rpc_client *client, int fd)
{
    return rpc_client_switch_transport(client, transport_of_socket(fd));
}

int rpc_client_connect(struct rpc_client *client, const struct env_address *address,
                       enum rpc_bind bind, uint64_t until_ns)
{
    hold_begin(&client->mutex);
    bool is_busy = client->link || client->is_connecting;
    if (!is_busy) {
        client->is_connecting = true;
        client->why[0] = '\0';
    }
    client_unhold(client);
    if (is_busy)
        return -EISCONN;
    int ret = client->is_ending ? -ECANCELED : connect_link(client, address, bind, until_ns);
    if (client->is_ending)
        rpc_client_disconnect(client); /* who said so may not have seen it yet */
    HOLD(&client->mutex);
    client->is_connecting = false;
    return ret;
}

int rpc_client_resolve(struct rpc_client *client, const char *host, uint16_t port, int family,
                       struct env_address *ret_addresses, int max)
{
    return env_resolve_unless(host, port, family, ret_addresses, max, &client->is_ending);
}
