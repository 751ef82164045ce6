/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/bulk/relay.h"

#include <limits.h>
#include <stdio.h>

#include "rpc/mgmt.h"
#include "rpc/secure/identity.h"
#include "xlators/protocol/server/session.h"

enum {
    /* Less than the next brick admits from one connection. Its reader therefore does not wait, so
     * bricks that relay to each other in a circle do not block each other. */
    QUEUED_BYTES_MAX = 16 << 20,
    /* A brick that knows none of our clients' tickets may be another one at the peer's address. */
    UNKNOWN_TICKETS_MAX = 8,
};

/* A copy of the option PREFIX NAME SUFFIX, or NULL. */
static char *option_copy(const struct option_set *options, const char *prefix, const char *name,
                         const char *suffix)
{
    char key[PATH_MAX];

    snprintf(key, sizeof(key), "%s%s%s", prefix, name ?: "", suffix);
    const char *value = option_set_get(options, key);
    return value ? strdup(value) : NULL;
}

static int family_of(const struct server *server)
{
    const char *name = server->address_family;

    return !name ? AF_UNSPEC : strcmp(name, "inet6") == 0 ? AF_INET6 : AF_INET;
}

static int host_connect(struct relay_peer *peer, const char *host, uint16_t port,
                        struct tls_config *tls, uint64_t until_ns)
{
    const struct server *server = peer->xl->state;

    rpc_client_disconnect_wait(peer->channel.rpc);
    rpc_client_set_tls(peer->channel.rpc, tls);
    return rpc_connect_host(peer->channel.rpc, host, port, family_of(server),
                            server->allow_insecure ? RPC_BIND_ANY : RPC_BIND_LOW, until_ns);
}

/* Returns the port, or -errno. */
static int port_find(struct relay_peer *peer, const char *host, const char *path, uint64_t until_ns)
{
    const struct server *server = peer->xl->state;
    const bool is_secured = server->keyring.rules.state >= POOL_PERMISSIVE;
    AUTO(tls_config) tls = is_secured ? identity_tls_of_server() : NULL;
    uint16_t port = 0;
    int ret = is_secured ? 0 : tls_management_config(&tls);

    if (ret == 0)
        ret = host_connect(peer, host, GLUSTERD_PORT, tls, until_ns);
    if (ret == 0)
        ret = glusterd_port_of_brick(peer->channel.rpc, path, until_ns, &port);
    return ret < 0 ? ret : port;
}

static int connect_with(struct relay_peer *peer, const struct option_set *options,
                        uint64_t until_ns)
{
    const struct server *server = peer->xl->state;
    const char digit[] = { (char)('0' + peer->index), '\0' };
    AUTO_FREE char *host = option_copy(options, "relay.", digit, ".host");
    AUTO_FREE char *path = option_copy(options, "relay.", digit, ".path");
    AUTO_FREE char *user = option_copy(options, "relay.", "", "user");
    AUTO_FREE char *password = option_copy(options, "auth.login.", user, ".password");
    AUTO(tls_config) tls = NULL;

    if (!host || !path || !password)
        return -ENOENT;
    const int port = (int)server->bulk.relay.port ?: port_find(peer, host, path, until_ns);
    int ret = port < 0 ? port : server_tls_config(options, &tls);
    if (server->keyring.rules.state == POOL_OFF)
        tls_config_unref(TAKE(tls));
    if (ret == 0)
        ret = host_connect(peer, host, (uint16_t)port, tls, until_ns);
    const struct bulk_join join = { .brick = path, .user = user, .password = password };
    return ret ?: bulk_join(&peer->channel, &join, until_ns);
}

static int peer_connect(struct bulk_channel *channel, uint64_t until_ns)
{
    struct relay_peer *peer = container_of(channel, struct relay_peer, channel);
    struct option_set options = { 0 };
    int ret;

    {
        HOLD(&peer->xl->graph->shown);
        ret = option_set_add(&options, &peer->xl->options);
    }
    if (ret == 0)
        ret = connect_with(peer, &options, until_ns);
    option_set_fini(&options);
    return ret;
}

int relay_init(struct relay *relay, struct xlator *xl)
{
    int ret = 0;

    for (unsigned i = 0; i < BULK_SET_MAX && ret == 0; i++) {
        relay->peers[i].xl = xl;
        relay->peers[i].index = i;
        ret = bulk_channel_init(&relay->peers[i].channel, &xl->log, peer_connect);
    }
    return ret;
}

void relay_stop(struct relay *relay)
{
    for (unsigned i = 0; i < BULK_SET_MAX; i++)
        bulk_channel_stop(&relay->peers[i].channel);
}

void relay_fini(struct relay *relay)
{
    for (unsigned i = 0; i < BULK_SET_MAX; i++)
        bulk_channel_fini(&relay->peers[i].channel);
}

void relay_reset(struct relay *relay)
{
    for (unsigned i = 0; i < BULK_SET_MAX; i++)
        bulk_channel_reset(&relay->peers[i].channel);
}

unsigned relay_forward(struct relay *relay, const struct bulk_push *push,
                       const struct payload *data)
{
    assert(push->hops > 0 && push->route[0].index < BULK_SET_MAX);
    struct relay_peer *peer = &relay->peers[push->route[0].index];
    struct bulk_push next = { .name = push->name, .offset = push->offset, .hops = push->hops - 1 };
    const uint64_t bytes = payload_room(data);

    next.name.ticket = push->route[0].ticket;
    memcpy(next.route, push->route + 1, next.hops * sizeof(next.route[0]));
    const int ret = atomic_fetch_add(&peer->queued_bytes, bytes) + bytes > QUEUED_BYTES_MAX
                        ? -ENOBUFS
                        : bulk_push(&peer->channel, &next, data);
    peer->queued_bytes -= bytes;
    if (ret != -ESTALE)
        peer->unknown_tickets = 0;
    else if (++peer->unknown_tickets % UNKNOWN_TICKETS_MAX == 0)
        bulk_channel_reset(&peer->channel);
    return (unsigned)MAX(ret, 0);
}
