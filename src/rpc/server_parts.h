/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* State shared by the files of the RPC server. Others use rpc/server.h.
 *
 *   server.c          life, listeners, options     server_conn.c    accepted connections
 *   server_request.c  requests and replies         server_reaper.c  ends harmful connections
 *   server_dump.c     the built-in program         server_lanes.c   spreads the load
 *
 * Who holds what: the reader holds its connection until it has ended; each request holds it until
 * its handler has returned and its reply was sent or dropped. `live` counts the reader and the
 * handlers that run; at 0 the server forgets the connection. Requests, their counts and the backlog
 * belong to the connection's lane; the mutex of the server protects its lists. */
#pragma once

#include "rpc/conn.h"
#include "rpc/door.h"
#include "rpc/flood.h"
#include "rpc/server.h"

enum {
    PROGRAMS_MAX = 16,
    LISTENERS_MAX = 16,
};

struct rpc_conn {
    struct conn conn;
    struct rpc_server *server;
    _Atomic unsigned refs;
    _Atomic(void *) user;
    const struct rpc_program *only_program; /* rpc_conn_dedicate, as the next */
    unsigned role;
    struct env_address address;
    uint16_t port;
    char key[TLS_FINGERPRINT_SIZE]; /* fixed once has_key is set */
    _Atomic bool has_key;
    _Atomic uint32_t callback_xid;
    _Atomic uint64_t callback_bytes; /* of memory, until they are sent */
    unsigned live, running, blocking;
    struct request *backlog, **backlog_last;
    LIST_HEAD(, request) begun;   /* on its own lane */
    uint64_t word_ns, word_moved; /* the latest that the waiting reader said */
    unsigned records, records_since_yield;
    unsigned lane_records; /* its lane's count at the latest sample */
    bool can_move;         /* to another lane */
    struct guest guest;
    _Atomic unsigned giving_back;
    _Atomic bool is_expelled, is_stranger;
    _Atomic bool is_receiving; /* a record has begun, its rest is to come */
    bool was_refused_a_lock;
    TAILQ_ENTRY(rpc_conn) link; /* by the server's mutex, as what follows */
    unsigned lane;
    uint64_t since_ns, still_ns, moved_bytes; /* still: since when it moved no more than that */
};

struct listener {
    struct rpc_server *server;
    int fd;
};

struct rpc_server {
    struct rpc_server_config config;
    const struct rpc_program *programs[PROGRAMS_MAX];
    unsigned program_count;
    _Atomic unsigned outstanding_max;
    _Atomic bool refuse_insecure;
    _Atomic unsigned lanes_max, running, blocking, strangers;
    _Atomic bool doorman_runs;
    _Atomic uint64_t expelled;
    struct door door;
    struct {
        unsigned count;
        char padding[60];      /* against false sharing */
    } lane_records[LANES_MAX]; /* received; each belongs to its lane */

    pthread_mutex_t mutex; /* what follows */
    bool stopping;
    struct tls_config *tls;
    struct listener listeners[LISTENERS_MAX];
    unsigned listener_count, listeners_running;
    TAILQ_HEAD(, rpc_conn) conns;
    unsigned conn_count, lanes_asked, lane_conns[LANES_MAX];
    uint64_t next_move_ns;
    struct fcond ended, doorman;
};

/* About a connection: anybody can make one, and another. */
#define conn_log(level, conn_, ret, ...)                                                           \
    do {                                                                                           \
        if (flood_admits((conn_)->conn.peer))                                                      \
            server_log(level, (conn_)->server, ret, __VA_ARGS__);                                  \
    } while (0)
#define server_log(level, server, ret, ...)                                                        \
    ((server)->config.log ? log_##level((server)->config.log, ret, __VA_ARGS__)                    \
                          : log_##level((server)->config.name, ret, __VA_ARGS__))

extern const struct rpc_program rpc_dump_program;
extern const struct conn_ops rpc_server_conn_ops;

/* Drops one count of `live`. */
void rpc_conn_live_drop(struct rpc_conn *conn);
/* Logs why, once, and closes the connection. */
void rpc_conn_expel(struct rpc_conn *conn, const char *why) nowait;
/* Starts the reaper if it has work. It ends by itself. */
void rpc_reaper_start(struct rpc_server *server) nowait;
/* Serves a listener's new connection. Takes over fd. */
void rpc_server_accept(struct rpc_server *server, int fd, const struct env_address *peer);
/* For a new connection, in this order. The first may wait. */
void rpc_lanes_prepare(struct rpc_conn *conn);
void rpc_lanes_assign_locked(struct rpc_conn *conn) nowait;
/* The reader's last step for each record. May wait, and move the connection to another lane. */
void rpc_lanes_balance(struct rpc_conn *conn);
