/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Watches a connection: pings, heartbeats and the time-outs of calls. */
#include "rpc/client_parts.h"

enum {
    BACKLOG_BYTES_MIN = 16 << 10 /* unsent in the kernel; less may be just a request in flight */
};

static void ping_send_locked(struct rpc_client *client, struct link *link)
{
    struct rpc_cred cred = { .flavor = RPC_AUTH_V2 };
    struct rpc_call *pub = rpc_call_new(client, RPC_DUMP_PROGRAM, RPC_DUMP_VERSION, RPC_DUMP_PING,
                                        &cred);
    if (!pub)
        return; /* the next tick tries again */
    struct call *call = call_of(pub);
    call->is_ping = call->is_alone = true;
    rpc_table_add_locked(client, link, call);
    writer_patch_u32(&call->message.head, XID_OFFSET, call->xid);
    link->ping_in_flight = true;
    link->ping_sent_ns = call->started_ns;
    (void)conn_send(&link->conn, &call->message); /* with our reference; a closing link fails it */
}

static uint64_t ns_since(uint64_t then, uint64_t now)
{
    return now > then ? now - then : 0;
}

/* When a message was seen to move on that takes longer than a peer may be silent: on a slow line a
 * large one does, and what we ask meanwhile is answered after it. */
static uint64_t moved_ns_locked(struct link *link, uint64_t now)
{
    struct env_transfer transfer;
    HOLD(&link->conn.mutex);
    const bool is_busy = link->is_receiving || link->conn.queue_bytes > 0;
    if ((!is_busy && !link->ping_in_flight) || conn_progress_locked(&link->conn, &transfer) < 0 ||
        (!is_busy && transfer.unsent_bytes < BACKLOG_BYTES_MIN) ||
        transfer.moved_bytes == link->moved_bytes)
        return link->moved_ns;
    link->moved_bytes = transfer.moved_bytes;
    return link->moved_ns = now;
}

/* A ping when one direction was quiet; the end when nothing comes back. */
static void watch_heartbeat_locked(struct rpc_client *client, struct link *link, uint64_t now)
{
    uint64_t received = atomic_load_explicit(&link->conn.received_ns, memory_order_relaxed);
    uint64_t sent = atomic_load_explicit(&link->conn.sent_ns, memory_order_relaxed);
    uint64_t moved = moved_ns_locked(link, now);
    if (!link->ping_in_flight) {
        if ((client->frames || client->stays_heard) &&
            ns_since(MIN(received, sent), now) >= client->heartbeat_ns)
            ping_send_locked(client, link);
    } else if (ns_since(MAX(MAX(received, moved), link->ping_sent_ns), now) >= client->silence_ns) {
        client_log(warn, client, 0, "%s is not responding: trying another connection",
                   client->peer);
        client->silent_since_ns = received;
        conn_close(&link->conn);
    }
}

static void watch_ping_locked(struct rpc_client *client, struct link *link, uint64_t now)
{
    uint64_t heard = MAX(atomic_load_explicit(&link->conn.received_ns, memory_order_relaxed),
                         atomic_load_explicit(&link->conn.sent_ns, memory_order_relaxed));
    heard = MAX(heard, link->ping_sent_ns);
    if (!link->ping_in_flight) {
        if (client->frames && now >= link->ping_due_ns)
            ping_send_locked(client, link);
    } else if (now > heard && now - heard >= client->ping_timeout_ns) {
        client_log(critical, client, 0,
                   "%s has not responded in the last %llu seconds, "
                   "disconnecting.",
                   client->peer, (unsigned long long)(client->ping_timeout_ns / NS_PER_S));
        conn_close(&link->conn);
    }
}

static void watch_frames_locked(struct rpc_client *client, const struct link *link, uint64_t now)
{
    for (unsigned i = 0; i < BUCKETS && client->frames; i++) {
        for (struct call *next, *call = client->buckets[i]; call; call = next) {
            next = call->next;
            if (call->link != link || call->is_ping || call->pub.is_patient ||
                now - call->started_ns < client->frame_timeout_ns || now < call->started_ns)
                continue;
            client_log(error, client, 0,
                       "no reply to xid %u from %s in %llu seconds: the call fails", call->xid,
                       client->peer, (unsigned long long)(client->frame_timeout_ns / NS_PER_S));
            rpc_table_remove_locked(client, call);
            rpc_call_finish_locked(call, -ENOTCONN);
        }
    }
}

/* An idle connection skips the ticks before its next heartbeat. */
static uint64_t pause_locked(const struct rpc_client *client, const struct link *link, uint64_t now,
                             uint64_t tick)
{
    const uint64_t received = link->conn.received_ns, sent = link->conn.sent_ns;
    const uint64_t quiet = ns_since(link->ping_in_flight ? link->ping_sent_ns : MIN(received, sent),
                                    now);

    if (client->frames || quiet >= client->heartbeat_ns)
        return tick;
    return ((client->heartbeat_ns - quiet) / tick + 1) * tick;
}

void rpc_link_watch(void *arg)
{
    struct link *link = arg;
    struct rpc_client *client = link->client;
    hold_begin(&client->mutex);
    while (!link->ended) {
        if (client->outstanding == 0 && !(client->stays_heard && client->heartbeat_ns)) {
            link->is_unwatched = true;
            fcond_wait(&link->watch, &client->mutex, "rpc calls to watch");
            link->is_unwatched = false;
            if (client->is_resting && client->frames && !link->ended) /* a reply saves the ping */
                (void)fcond_wait_until(&link->watch, &client->mutex, "rpc reply",
                                       env_now_ns() + client->heartbeat_ns);
            continue;
        }
        uint64_t now = env_now_ns(), tick = NS_PER_S;
        if (client->ping_timeout_ns) {
            tick = MIN(tick, client->ping_timeout_ns / 4);
            watch_ping_locked(client, link, now);
        }
        if (client->heartbeat_ns) {
            tick = MIN(tick, client->heartbeat_ns / 4);
            watch_heartbeat_locked(client, link, now);
        }
        watch_frames_locked(client, link, now);
        int ret = fcond_wait_until(&link->watch, &client->mutex, "rpc time-outs",
                                   now + pause_locked(client, link, now, tick));
        (void)ret; /* woken or late: both mean, look again */
    }
    client_unhold(client);
    rpc_link_unref(link);
}
