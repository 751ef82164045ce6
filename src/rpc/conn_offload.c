/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The kernel locks a socket for the whole of a send or receive. A lane that used it in the other
 * direction meanwhile would sleep with all its fibers, so that small transfer goes to a thread too.
 * Without spare processors it does not: the sleeping lane's processor then serves the workers. */
#include "rpc/conn_offload.h"

#include <poll.h>

#include "core/offload.h"

enum {
    TLS_COST = 3,     /* of a byte, in copies */
    BATCH_PIECES = 4, /* heads and payloads: more than a lone request and a lingering RELEASE */
};
#define STREAMING_NS (10 * NS_PER_MS) /* after an offloaded send, the next one is expected */

static bool is_due(const struct conn *conn, uint64_t bytes)
{
    return conn->transport.fd >= 0 && offload_is_due(conn->tls ? bytes * TLS_COST : bytes);
}

static bool is_in_the_way(const struct conn_direction *other)
{
    return other->is_offloaded && offload_has_spare_processors();
}

static void run_offloaded(struct conn_direction *direction, enum offload_kind kind, hop_fn *fn,
                          void *arg)
{
    direction->is_offloaded = true;
    offload_stream(kind, direction, fn, arg);
    direction->is_offloaded = false;
}

static bool relieves_lane(const struct conn *conn, int pieces)
{
    return pieces >= BATCH_PIECES && conn->transport.fd >= 0 && offload_lane_is_busy();
}

void conn_run_send(struct conn *conn, uint64_t bytes, int pieces, hop_fn *fn, void *arg)
{
    if (is_due(conn, bytes)) {
        conn->sending.large_ns = env_now_ns();
        run_offloaded(&conn->sending, OFFLOAD_SEND, fn, arg);
    } else if (is_in_the_way(&conn->receiving) || relieves_lane(conn, pieces)) {
        offload_stream(OFFLOAD_SEND, &conn->sending, fn, arg);
    } else {
        fn(arg);
    }
}

/* Waits on the lane, so that no thread waits for an idle peer and no receive is pending when the
 * sender's thread takes the socket. */
static void await_input(struct conn *conn)
{
    const uint64_t large_ns = conn->sending.large_ns;
    const bool is_streaming = large_ns && offload_has_spare_processors() &&
                              (conn->sending.is_offloaded ||
                               env_now_ns() < large_ns + STREAMING_NS);

    if (is_streaming && !(conn->tls && tls_has_input(conn->tls)))
        (void)env_poll(conn->transport.fd, POLLIN, 0); /* a failure shows in the receive */
}

void conn_run_receive(struct conn *conn, uint64_t bytes, hop_fn *fn, void *arg)
{
    if (is_due(conn, bytes))
        return run_offloaded(&conn->receiving, OFFLOAD_RECEIVE, fn, arg);
    await_input(conn);
    if (is_in_the_way(&conn->sending))
        offload_stream(OFFLOAD_RECEIVE, &conn->receiving, fn, arg);
    else
        fn(arg);
}

void conn_run_query(const struct conn *conn, hop_fn *fn, void *arg)
{
    if (is_in_the_way(&conn->sending) || is_in_the_way(&conn->receiving))
        hop(pool_default(), fn, arg);
    else
        fn(arg);
}
