/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The client itself: its life, settings and statistics. */
#include "rpc/client.h"

#include <stdio.h>

#include "rpc/client_parts.h"
#include "rpc/conn_flows.h"

enum { XID_FIRST = 2 };
#define FRAME_TIMEOUT_DEFAULT_NS (1800 * NS_PER_S)

int rpc_client_new(const struct rpc_client_config *config, struct rpc_client **ret_client)
{
    struct rpc_client *client = calloc(1, sizeof(*client));
    if (!client)
        return -ENOMEM;
    client->config = *config;
    client->frame_timeout_ns = config->frame_timeout_ns ? config->frame_timeout_ns
                                                        : FRAME_TIMEOUT_DEFAULT_NS;
    client->ping_timeout_ns = config->ping_timeout_ns;
    client->next_xid = XID_FIRST;
    pthread_mutex_init(&client->mutex, NULL);
    fcond_init(&client->link_ended);
    TAILQ_INIT(&client->line);
    *ret_client = client;
    return 0;
}

void rpc_client_disconnect(struct rpc_client *client)
{
    struct link *link = client_link(client);
    if (link)
        conn_close(&link->conn);
    rpc_link_unref(link);
}

void rpc_client_end(struct rpc_client *client)
{
    client->is_ending = true;
    rpc_client_disconnect(client);
}

void rpc_client_disconnect_wait(struct rpc_client *client)
{
    rpc_client_disconnect(client);
    HOLD(&client->mutex);
    while (client->links || client->lates)
        fcond_wait(&client->link_ended, &client->mutex, "a connection's end");
}

void rpc_client_free(struct rpc_client *client)
{
    if (!client)
        return;
    rpc_client_disconnect_wait(client);
    assert(client->outstanding == 0);
    tls_config_unref(client->tls);
    pthread_mutex_destroy(&client->mutex);
    free(client);
}

void *rpc_client_arg(struct rpc_client *client)
{
    return client->config.arg;
}

bool rpc_client_is_connected(struct rpc_client *client)
{
    return rpc_client_generation(client) != 0;
}

uint32_t rpc_client_generation(struct rpc_client *client)
{
    HOLD(&client->mutex);
    return client->link ? client->link->generation : 0;
}

void rpc_client_set_tls(struct rpc_client *client, struct tls_config *config)
{
    HOLD(&client->mutex);
    tls_config_unref(client->tls);
    client->tls = tls_config_ref(config);
}

void rpc_client_tls_name(struct rpc_client *client, char name[TLS_NAME_SIZE])
{
    struct link *link = client_link(client);
    snprintf(name, TLS_NAME_SIZE, "%s",
             link && link->conn.tls ? tls_peer_name(link->conn.tls) : "");
    rpc_link_unref(link);
}

void rpc_client_why(struct rpc_client *client, char why[TLS_WHY_SIZE])
{
    HOLD(&client->mutex);
    memcpy(why, client->why, TLS_WHY_SIZE);
}

void rpc_client_set_timeouts(struct rpc_client *client, uint64_t frame_timeout_ns,
                             uint64_t ping_timeout_ns)
{
    HOLD(&client->mutex);
    client->frame_timeout_ns = frame_timeout_ns ? frame_timeout_ns : FRAME_TIMEOUT_DEFAULT_NS;
    client->ping_timeout_ns = ping_timeout_ns;
}

void rpc_client_set_tcp(struct rpc_client *client, const struct env_tcp *tcp)
{
    HOLD(&client->mutex);
    client->config.tcp = *tcp;
    if (client->link)
        conn_tune(&client->link->conn, tcp);
}

uint64_t rpc_client_ping_timeout(struct rpc_client *client)
{
    HOLD(&client->mutex);
    return client->ping_timeout_ns;
}

void rpc_client_set_heartbeat(struct rpc_client *client, uint64_t every_ns, uint64_t silence_ns)
{
    HOLD(&client->mutex);
    client->heartbeat_ns = every_ns;
    client->silence_ns = silence_ns;
    if (client->link)
        fcond_wake_all(&client->link->watch);
}

void rpc_client_stay_heard(struct rpc_client *client)
{
    HOLD(&client->mutex);
    client->stays_heard = true;
    client->is_resting = false;
    if (client->link)
        fcond_wake_all(&client->link->watch);
}

uint32_t rpc_client_next_xid(struct rpc_client *client)
{
    HOLD(&client->mutex);
    return client->next_xid;
}

void rpc_client_set_next_xid(struct rpc_client *client, uint32_t xid)
{
    HOLD(&client->mutex);
    client->next_xid = xid;
}

void rpc_client_rest(struct rpc_client *client)
{
    HOLD(&client->mutex);
    client->stays_heard = false;
    client->is_resting = true;
}

uint64_t rpc_client_silent_since(struct rpc_client *client)
{
    HOLD(&client->mutex);
    return client->silent_since_ns;
}

void rpc_client_get_stats(struct rpc_client *client, struct rpc_client_stats *ret_stats)
{
    HOLD(&client->mutex);
    *ret_stats = (struct rpc_client_stats){ .outstanding = client->outstanding,
                                            .last_ping_ns = client->last_ping_ns };
    if (!client->link)
        return;
    const struct conn *conn = &client->link->conn;
    ret_stats->received_bytes = atomic_load_explicit(&conn->received_bytes, memory_order_relaxed);
    ret_stats->sent_bytes = atomic_load_explicit(&conn->sent_bytes, memory_order_relaxed);
}

const char *rpc_client_peer(struct rpc_client *client)
{
    return client->peer;
}

struct env_address rpc_client_address(struct rpc_client *client)
{
    HOLD(&client->mutex);
    return client->address;
}

bool rpc_client_take_full(struct rpc_client *client)
{
    HOLD(&client->mutex);
    return client->link && atomic_exchange(&client->link->conn.was_full, false);
}

bool rpc_client_is_fast(struct rpc_client *client)
{
    HOLD(&client->mutex);
    return client->link && conn_is_fast(&client->link->conn);
}

uint64_t rpc_client_moved_bytes(struct rpc_client *client)
{
    struct env_transfer transfer;
    HOLD(&client->mutex);
    if (!client->link)
        return 0;
    struct conn *conn = &client->link->conn;
    HOLD(&conn->mutex);
    return conn_progress_locked(conn, &transfer) == 0 ? transfer.moved_bytes : conn->received_bytes;
}
