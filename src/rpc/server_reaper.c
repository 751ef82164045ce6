/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Ends connections that keep others from being served. */
#include "rpc/server_parts.h"

enum {
    DOORMAN_MS = 250,
    SIEGE_LOCKS = 1024, /* more that wait take memory that is worth giving back */
    STALL_MS = 1000,
    STALL_BYTES = 16 * 1024, /* a peer that moves less in that time stands still */
};

void rpc_conn_expel(struct rpc_conn *conn, const char *why)
{
    if (!conn_is_open(&conn->conn))
        return;
    conn_log(warn, conn, 0, "closing the connection with %s: %s", conn->conn.peer, why);
    conn->is_expelled = true;
    conn->server->expelled++;
    conn_close(&conn->conn);
}

/* We wait for the peer: for the rest of a record, or until it takes more answers. What waits for us
 * is not its fault. *ret_moved: bytes that went either way, also those of a transfer under way. */
static bool keeps_us_waiting(struct rpc_conn *conn, uint64_t *ret_moved)
{
    struct env_transfer transfer;
    HOLD(&conn->conn.mutex);
    *ret_moved = conn->conn.received_bytes + conn->conn.sent_bytes;
    if (!conn->conn.transport.ops || (!conn->is_receiving && conn->conn.queue_bytes == 0))
        return false;
    if (conn_progress_locked(&conn->conn, &transfer) < 0)
        return true;
    if (transfer.moved_bytes)
        *ret_moved = transfer.moved_bytes;
    return (conn->is_receiving && transfer.unread_bytes == 0) ||
           (conn->conn.queue_bytes && transfer.unsent_bytes);
}

static bool stands_still(struct rpc_conn *conn, uint64_t now_ns)
{
    uint64_t moved;
    if (!keeps_us_waiting(conn, &moved)) {
        conn->still_ns = 0;
        return false;
    }
    if (conn->still_ns == 0 || moved - conn->moved_bytes >= STALL_BYTES) {
        conn->still_ns = now_ns;
        conn->moved_bytes = moved;
    }
    return now_ns - conn->still_ns >= STALL_MS * NS_PER_MS;
}

static void look_at(struct rpc_conn *conn, uint64_t now_ns)
{
    struct rpc_server *server = conn->server;
    uint64_t share = server->door.bytes_max / 2 / server->conn_count;
    if (conn->is_stranger && server->config.stranger_s &&
        now_ns - conn->since_ns >= server->config.stranger_s * NS_PER_S)
        rpc_conn_expel(conn, "it did not complete the handshake");
    else if (stands_still(conn, now_ns) && door_is_crowded(&server->door) &&
             conn->guest.held > share)
        rpc_conn_expel(conn, "it is stalled and holds memory that other clients need");
}

static bool is_besieged(const struct rpc_server *server)
{
    return door_is_crowded(&server->door) || server->blocking > SIEGE_LOCKS;
}

static bool has_work_locked(const struct rpc_server *server)
{
    return !server->stopping &&
           (is_besieged(server) || (server->strangers && server->config.stranger_s));
}

/* Until there is nothing to do. Whether much memory was in use meanwhile. */
static bool watch(struct rpc_server *server)
{
    struct rpc_conn *conn;
    bool was_besieged = false;
    HOLD(&server->mutex);
    while (has_work_locked(server)) {
        was_besieged |= is_besieged(server);
        (void)fcond_wait_until(&server->doorman, &server->mutex, "doorman", /* or it stops */
                               env_now_ns() + DOORMAN_MS * NS_PER_MS);
        uint64_t now_ns = env_now_ns();
        TAILQ_FOREACH(conn, &server->conns, link)
        look_at(conn, now_ns);
    }
    return was_besieged;
}

static void doorman(void *arg)
{
    struct rpc_server *server = arg;
    for (;;) {
        if (watch(server))
            heap_trim();
        HOLD(&server->mutex);
        if (has_work_locked(server))
            continue;
        server->doorman_runs = false;
        fcond_wake_all(&server->ended);
        return;
    }
}

/* He comes when there is something to do, and goes when there is not. */
void rpc_reaper_start(struct rpc_server *server)
{
    if (server->doorman_runs)
        return;
    HOLD(&server->mutex);
    if (!server->doorman_runs && has_work_locked(server))
        server->doorman_runs = fiber_start("rpc-doorman", doorman, server) == 0;
}
