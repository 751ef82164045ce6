/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which lane serves a connection.
 *
 * One lane batches the work of its connections best, so a server adds a lane only when one is
 * busy, and then moves a connection there. A connection that cannot move (TLS, RDMA, or one with a
 * lease channel) brings a lane with it instead. Lanes never end. */
#include "rpc/server_parts.h"

enum {
    BUSY_PERCENT = 75,
    SPARE_PERCENT = 40,     /* a lane below this takes a connection from a busy one */
    SAMPLE_RECORDS = 64,    /* of one connection, between two decisions */
    OTHERS_RECORDS_MIN = 8, /* meanwhile, or the connection is the lane's only real load */
    MOVE_INTERVAL_MS = 250, /* longer than lane_load needs to show the effect of a move */
    DRAIN_MS = 20,
    DRAIN_POLL_NS = 100 * 1000,
};

static unsigned usable_lanes(const struct rpc_server *server)
{
    unsigned lanes_max = server->lanes_max;

    return lanes_max ? MIN(lanes_count(), lanes_max) : lanes_count();
}

static void grow_job(void *arg)
{
    lanes_grow(*(unsigned *)arg);
}

/* Each number is tried once, so that a failure is not repeated. */
static void grow_to(struct rpc_server *server, unsigned wanted)
{
    {
        HOLD(&server->mutex);
        wanted = MIN(wanted, (unsigned)server->lanes_max);
        if (wanted <= MAX(server->lanes_asked, lanes_count()))
            return;
        server->lanes_asked = wanted;
    }
    hop(pool_default(), grow_job, &wanted);
}

void rpc_lanes_prepare(struct rpc_conn *conn)
{
    struct rpc_server *server = conn->server;
    unsigned wanted;

    {
        HOLD(&server->mutex);
        conn->can_move = conn->can_move && !server->tls;
        wanted = server->conn_count + 1;
    }
    if (!conn->can_move)
        grow_to(server, wanted);
}

void rpc_lanes_assign_locked(struct rpc_conn *conn)
{
    unsigned *counts = conn->server->lane_conns, lanes = usable_lanes(conn->server);

    conn->lane = 0;
    for (unsigned i = 1; i < lanes; i++)
        if (counts[i] < counts[conn->lane])
            conn->lane = i;
    counts[conn->lane]++;
}

/* Adds one if necessary. NULL: all are in use. */
static struct lane *spare_lane(struct rpc_server *server)
{
    for (unsigned i = 0; i < LANES_MAX; i++) {
        grow_to(server, i + 1);
        if (i >= usable_lanes(server))
            break;
        if (lane_get(i) != lane_self() && lane_load(lane_get(i)) < SPARE_PERCENT)
            return lane_get(i);
    }
    return NULL;
}

static bool claim_move(struct rpc_server *server)
{
    uint64_t now_ns = env_now_ns();

    HOLD(&server->mutex);
    if (now_ns < server->next_move_ns)
        return false;
    server->next_move_ns = now_ns + MOVE_INTERVAL_MS * NS_PER_MS;
    return true;
}

/* Running requests belong to the lane. None starts meanwhile, since this is the reader. */
static bool drain(const struct rpc_conn *conn)
{
    uint64_t until_ns = env_now_ns() + DRAIN_MS * NS_PER_MS;

    while (conn->live > 1 && conn->blocking == 0 && env_now_ns() < until_ns)
        env_sleep(DRAIN_POLL_NS);
    return conn->live == 1;
}

static void move(struct rpc_conn *conn, struct lane *lane)
{
    struct rpc_server *server = conn->server;

    assert(!conn->backlog && LIST_EMPTY(&conn->begun));
    HOLD(&server->mutex);
    server->lane_conns[conn->lane]--;
    conn->lane = lane_index(lane);
    server->lane_conns[conn->lane]++;
    conn_move(&conn->conn, lane);
}

void rpc_lanes_balance(struct rpc_conn *conn)
{
    struct rpc_server *server = conn->server;
    unsigned records = ++server->lane_records[conn->lane].count;

    if (conn->records % SAMPLE_RECORDS != 0)
        return;
    bool is_shared = records - conn->lane_records >= SAMPLE_RECORDS + OTHERS_RECORDS_MIN;
    conn->lane_records = records;
    if (!is_shared || !conn->can_move || conn->conn.tls || conn->blocking > 0 ||
        lane_load(lane_self()) < BUSY_PERCENT || !claim_move(server))
        return;
    struct lane *lane = spare_lane(server);
    if (lane && drain(conn))
        move(conn, lane);
}
