/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* State shared by the files of the RPC client. Others use rpc/client.h.
 *
 *   client.c       life, settings, statistics     client_connect.c  making a connection
 *   client_call.c  calls and their replies        client_watch.c    pings and time-outs
 */
#pragma once

#include <stdatomic.h>

#include "rpc/client.h"
#include "rpc/conn.h"

enum {
    BUCKETS = 512, /* power of two */
    ANSWER_ROOM = 2048,
    XID_OFFSET = 4, /* in a message: after the record mark */
};
#define LINK_STALL_NS NS_PER_S

enum call_state {
    CALL_NEW,
    CALL_PENDING,
    CALL_LANDING,
    CALL_DONE
};

struct call {
    struct rpc_call pub; /* first */
    struct call *next;   /* in its bucket */
    struct link *link;   /* while in the table, or landing */
    _Atomic unsigned refs;
    uint32_t xid;
    enum call_state state;
    struct fiber *waiter, *sent_waiter;
    int result, late_result;
    bool is_ping, is_sent, has_borrowed;
    bool is_alone;                       /* rpc_call_send: nobody waits */
    bool is_cancelled;                   /* before it was entered */
    bool is_late;                        /* its end goes to late */
    TAILQ_ENTRY(call) in_line;           /* of threads: while it has a waiter */
    bool is_guest, is_in_line, may_read; /* of a thread; may_read: it was woken to read */
    uint64_t started_ns;
    uint8_t *answer_heap;
    struct conn_message message;
    uint8_t answer_room[ANSWER_ROOM];
};

struct callback {
    struct callback *next;
    struct rpc_header header;
    uint32_t bytes;
    uint8_t body[];
};

/* A connection's life. The callbacks that wait are under the client's mutex. */
struct link {
    struct conn conn;
    struct rpc_client *client;
    _Atomic unsigned refs;
    uint32_t generation;
    bool ended, ping_in_flight; /* client's mutex */
    bool is_unwatched;          /* likewise: the watch waits for calls */
    uint64_t ping_due_ns, ping_sent_ns;
    uint64_t moved_bytes, moved_ns; /* of a message under way, and when that was seen to grow */
    _Atomic bool is_receiving;      /* a record has begun, its rest is to come */
    struct fcond watch;
    struct callback *callbacks, **callbacks_last;
    _Atomic unsigned callback_count;
    bool callbacks_run;
};

struct rpc_client {
    struct rpc_client_config config;
    _Atomic bool is_ending;
    pthread_mutex_t mutex; /* what follows */
    struct link *link;     /* NULL: not connected */
    unsigned links;        /* not yet freed */
    uint32_t generation, next_xid;
    uint32_t frames, outstanding; /* in the table: without pings; all */
    unsigned lates;               /* late hooks that run */
    uint64_t frame_timeout_ns, ping_timeout_ns, last_ping_ns;
    uint64_t heartbeat_ns, silence_ns, silent_since_ns;
    bool is_connecting, stays_heard, is_resting;
    TAILQ_HEAD(, call) line; /* threads that wait for an answer, or to become the reader */
    struct fcond link_ended; /* or a late hook */
    struct call *buckets[BUCKETS];
    char peer[112];
    struct env_address address; /* of the latest connection; the connecting fiber's */
    struct tls_config *tls;
    char why[TLS_WHY_SIZE];
};

#define client_log(level, client, ret, ...)                                                        \
    ((client)->config.log ? log_##level((client)->config.log, ret, __VA_ARGS__)                    \
                          : log_##level((client)->config.name, ret, __VA_ARGS__))

static inline void client_unhold(struct rpc_client *client)
{
    pthread_mutex_t *mutex = &client->mutex;
    hold_end(&mutex);
}

static inline struct link *link_ref(struct link *link)
{
    atomic_fetch_add_explicit(&link->refs, 1, memory_order_relaxed);
    return link;
}

void rpc_link_unref(struct link *link);
AUTO_DEFINE(link, rpc_link_unref)

static inline struct link *client_link(struct rpc_client *client)
{
    HOLD(&client->mutex);
    return client->link ? link_ref(client->link) : NULL;
}

static inline struct call *call_of(struct rpc_call *call)
{
    return container_of(call, struct call, pub);
}

extern const struct conn_ops rpc_client_conn_ops;

/* The table of outstanding calls, under the client's mutex. */
void rpc_table_add_locked(struct rpc_client *client, struct link *link, struct call *call) nowait;
void rpc_table_remove_locked(struct rpc_client *client, struct call *call) nowait;
void rpc_call_finish_locked(struct call *call, int result) nowait;
void rpc_table_fail_locked(struct rpc_client *client, const struct link *link) nowait;

/* A fiber for each link, which holds a reference to it. */
void rpc_link_watch(void *arg);
