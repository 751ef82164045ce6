/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A server's connections: admission, the first steps, properties and callbacks. */
#include "rpc/server_parts.h"

#include <netinet/in.h>
#include <stdatomic.h>
#include <stdio.h>

#include "core/address.h"
#include "core/env_link.h"
#include "core/env_owner.h"
#include "rpc/conn_flows.h"

enum {
    FILES_PART = 8,    /* of the process's descriptors are for connections, at most */
    CALLBACK_NULL = 0, /* of RPC_CALLBACK_PROGRAM: says nothing, but is heard */
};

void rpc_conn_live_drop(struct rpc_conn *conn)
{
    struct rpc_server *server = conn->server;
    if (--conn->live)
        return;
    if (atomic_exchange(&conn->is_stranger, false))
        server->strangers--;
    hold_begin(&server->mutex);
    TAILQ_REMOVE(&server->conns, conn, link);
    server->conn_count--;
    server->lane_conns[conn->lane]--;
    fcond_wake_all(&server->ended);
    pthread_mutex_t *mutex = &server->mutex;
    hold_end(&mutex);
    rpc_conn_unref(conn);
}

struct rpc_server *rpc_conn_server(struct rpc_conn *conn)
{
    return conn->server;
}

void *rpc_conn_user(struct rpc_conn *conn)
{
    return atomic_load(&conn->user);
}

void rpc_conn_set_user(struct rpc_conn *conn, void *user)
{
    atomic_store(&conn->user, user);
    if (user && atomic_exchange(&conn->is_stranger, false))
        conn->server->strangers--;
    conn->conn.record_bytes_max = user ? (uint32_t)CONN_RECORD_BYTES_MAX
                                       : conn->server->config.stranger_bytes_max;
}

void rpc_conn_dedicate(struct rpc_request *req, unsigned role)
{
    struct rpc_conn *conn = req->conn;

    assert(role);
    conn->role = role;
    conn->only_program = req->program;
    conn->conn.record_bytes_max = CONN_RECORD_BYTES_MAX;
    if (atomic_exchange(&conn->is_stranger, false))
        conn->server->strangers--;
    conn_make_fair(&conn->conn);
}

unsigned rpc_conn_role(const struct rpc_conn *conn)
{
    return conn->role;
}

bool rpc_conn_take_full(struct rpc_conn *conn)
{
    return conn->conn.was_full && atomic_exchange(&conn->conn.was_full, false);
}

const char *rpc_conn_peer(const struct rpc_conn *conn)
{
    return conn->conn.peer;
}

const struct env_address *rpc_conn_address(const struct rpc_conn *conn)
{
    return &conn->address;
}

uint16_t rpc_conn_port(const struct rpc_conn *conn)
{
    return conn->port;
}

const char *rpc_conn_tls_name(const struct rpc_conn *conn)
{
    return conn->conn.tls && !conn->has_key ? tls_peer_name(conn->conn.tls) : NULL;
}

const char *rpc_conn_key(const struct rpc_conn *conn)
{
    return conn->has_key ? conn->key : NULL;
}

void rpc_conn_set_key(struct rpc_conn *conn, const char *key)
{
    if (conn->has_key)
        return;
    snprintf(conn->key, sizeof(conn->key), "%s", key);
    conn->has_key = true;
}

bool rpc_conn_was_named(const struct rpc_conn *conn)
{
    return conn->is_expelled || conn->conn.why;
}

int rpc_conn_creds(struct rpc_conn *conn, struct env_creds *ret_creds)
{
    HOLD(&conn->conn.mutex); /* the descriptor is not closed meanwhile */
    int fd = conn->conn.transport.fd;

    return fd < 0 ? -ENOTCONN : env_peer_creds(fd, ret_creds);
}

int rpc_conn_local_address(struct rpc_conn *conn, struct env_address *ret_address)
{
    HOLD(&conn->conn.mutex);
    int fd = conn->conn.transport.fd;

    return fd < 0 ? -ENOTCONN : env_local_address(fd, ret_address);
}

int rpc_conn_owner(struct rpc_conn *conn, uid_t *ret_uid)
{
    struct env_address own;
    struct env_creds creds;

    if (conn->address.sockaddr.ss_family == AF_UNIX) {
        int ret = rpc_conn_creds(conn, &creds);
        if (ret == 0)
            *ret_uid = creds.uid;
        return ret;
    }
    HOLD(&conn->conn.mutex);
    int fd = conn->conn.transport.fd;
    int ret = fd < 0 ? -ENOTCONN : env_local_address(fd, &own);
    return ret < 0 ? ret : env_owner(&conn->address, &own, ret_uid);
}

bool rpc_conn_is_open(const struct rpc_conn *conn)
{
    return conn_is_open((struct conn *)(uintptr_t)&conn->conn);
}

void rpc_conn_counts(const struct rpc_conn *conn, uint64_t *ret_received, uint64_t *ret_sent)
{
    *ret_received = atomic_load_explicit(&conn->conn.received_bytes, memory_order_relaxed);
    *ret_sent = atomic_load_explicit(&conn->conn.sent_bytes, memory_order_relaxed);
}

uint64_t rpc_conn_heard_ns(const struct rpc_conn *conn)
{
    return atomic_load_explicit(&conn->conn.received_ns, memory_order_relaxed);
}

void rpc_conn_listen(struct rpc_conn *conn)
{
    HOLD(&conn->conn.mutex);
    const uint64_t received_ns = conn->conn.transport.ops
                                     ? env_link_received_ns(conn->conn.transport.fd)
                                     : 0;
    if (received_ns > conn->conn.received_ns)
        conn->conn.received_ns = received_ns;
}

int rpc_conn_reason(struct rpc_conn *conn)
{
    return conn_reason(&conn->conn);
}

void rpc_conn_close(struct rpc_conn *conn)
{
    conn_close(&conn->conn);
}

struct rpc_conn *rpc_conn_ref(struct rpc_conn *conn)
{
    atomic_fetch_add_explicit(&conn->refs, 1, memory_order_relaxed);
    return conn;
}

void rpc_conn_unref(struct rpc_conn *conn)
{
    if (!conn || atomic_fetch_sub_explicit(&conn->refs, 1, memory_order_acq_rel) != 1)
        return;
    conn_fini(&conn->conn);
    free(conn);
}

struct callback {
    struct conn_message message; /* first */
    struct rpc_conn *conn;       /* there until its queue is empty */
    uint64_t cost;
};

static void callback_done(struct conn_message *message)
{
    struct callback *callback = container_of(message, struct callback, message);
    callback->conn->callback_bytes -= callback->cost;
    conn_message_fini(message);
    free(callback);
}

int rpc_callback(struct rpc_conn *conn, uint32_t program, uint32_t version, uint32_t procedure,
                 const void *body, uint32_t bytes)
{
    static const struct rpc_cred nobody = { .flavor = RPC_AUTH_NONE };
    if (conn->callback_bytes > CONN_CALLBACKS_QUEUE_BYTES_MAX)
        return -ENOBUFS;
    struct callback *callback = malloc(sizeof(*callback));
    if (!callback)
        return -ENOMEM;
    struct conn_message *message = &callback->message;
    callback->conn = conn;
    callback->cost = sizeof(*callback) + bytes;
    conn->callback_bytes += callback->cost;
    conn_message_init(message, callback_done);
    rpc_encode_call(&message->head, ++conn->callback_xid, program, version, procedure, &nobody);
    writer_raw(&message->head, body, bytes);
    if (!writer_ok(&message->head)) {
        callback_done(message);
        return -ENOMEM;
    }
    return conn_send(&conn->conn, message);
}

/* Whether the other end has taken or sent anything since we asked last, or has taken all. */
static bool peer_is_there(struct rpc_conn *conn)
{
    struct env_transfer transfer;
    HOLD(&conn->conn.mutex);
    if (!conn->conn.transport.ops)
        return false;
    if (conn_progress_locked(&conn->conn, &transfer) < 0)
        return true;
    bool has_moved = transfer.moved_bytes != conn->word_moved;
    conn->word_moved = transfer.moved_bytes;
    return has_moved || transfer.unsent_bytes == 0;
}

/* The reader waits at the door, and pings lie unread behind what it brings. So we say a word each
 * second in which there is no answer to send, by which the client knows that we live; and it has
 * been heard when its host takes what we say. */
static void keep_up(struct guest *guest)
{
    struct rpc_conn *conn = container_of(guest, struct rpc_conn, guest);
    uint64_t now_ns = env_now_ns();
    if (!conn->user || now_ns - conn->word_ns < NS_PER_S)
        return;
    conn->word_ns = now_ns;
    if (peer_is_there(conn))
        conn->conn.received_ns = now_ns;
    if (conn_queue_bytes(&conn->conn) == 0)
        (void)rpc_callback(conn, RPC_CALLBACK_PROGRAM, RPC_CALLBACK_VERSION, CALLBACK_NULL, NULL,
                           0); /* without memory for it, the next second's must do */
}

static struct rpc_conn *conn_new(struct rpc_server *server, struct transport transport,
                                 const struct env_address *peer)
{
    struct rpc_conn *conn = calloc(1, sizeof(*conn));
    if (!conn || conn_init(&conn->conn, transport, &rpc_server_conn_ops, server->config.log,
                           server->config.name) < 0) {
        free(conn);
        transport_close(&transport);
        return NULL;
    }
    conn->server = server;
    conn->refs = 1;
    conn->live = 1;
    conn->address = *peer;
    conn->port = address_port(peer);
    conn->backlog_last = &conn->backlog;
    conn->guest.conn = &conn->conn;
    conn->guest.waits = keep_up;
    conn->since_ns = env_now_ns();
    conn->conn.record_bytes_max = server->config.stranger_bytes_max;
    conn->conn.fragments_bytes_max = server->config.fragments_bytes_max;
    env_address_format(peer, conn->conn.peer, sizeof(conn->conn.peer));
    return conn;
}

static struct tls_config *server_tls(struct rpc_server *server)
{
    HOLD(&server->mutex);
    return tls_config_ref(server->tls);
}

static int conn_shake_hands(struct rpc_conn *conn)
{
    AUTO(tls_config) config = server_tls(conn->server);
    char why[TLS_WHY_SIZE];
    int ret = config ? conn_secure(&conn->conn, config, TLS_SERVER, why) : 0;
    if (ret < 0 && ret != -ENOTCONN && conn_is_open(&conn->conn)) /* else somebody has said why */
        conn_log(error, conn, 0, "no TLS connection with %s: %s", conn->conn.peer, why);
    if (conn->conn.tls && tls_config_is_pool(config))
        rpc_conn_set_key(conn, tls_peer_name(conn->conn.tls));
    return ret;
}

/* Its first steps, on its own lane: connected() before any request. */
static void conn_begin(void *arg)
{
    struct rpc_conn *conn = arg;
    struct rpc_server *server = conn->server;
    if (conn_shake_hands(conn) < 0) {
        rpc_conn_live_drop(conn);
        return;
    }
    if (server->config.connected)
        server->config.connected(conn);
    if (conn_start(&conn->conn, lane_self()) < 0) {
        server_log(warn, server, -ENOMEM, "cannot serve %s", conn->conn.peer);
        conn->conn.ops->ended(&conn->conn);
    }
}

static bool same_host(const struct env_address *a, const struct env_address *b)
{
    if (a->sockaddr.ss_family != b->sockaddr.ss_family)
        return false;
    if (a->sockaddr.ss_family == AF_INET)
        return ((const struct sockaddr_in *)(const void *)&a->sockaddr)->sin_addr.s_addr ==
               ((const struct sockaddr_in *)(const void *)&b->sockaddr)->sin_addr.s_addr;
    return a->sockaddr.ss_family == AF_INET6 &&
           memcmp(&((const struct sockaddr_in6 *)(const void *)&a->sockaddr)->sin6_addr,
                  &((const struct sockaddr_in6 *)(const void *)&b->sockaddr)->sin6_addr, 16) == 0;
}

bool rpc_conn_is_same_peer(const struct rpc_conn *a, const struct rpc_conn *b)
{
    const char *name = rpc_conn_key(a) ?: rpc_conn_tls_name(a);
    const char *other = rpc_conn_key(b) ?: rpc_conn_tls_name(b);

    return same_host(&a->address, &b->address) &&
           (name && other ? strcmp(name, other) == 0 : name == other);
}

static bool has_too_many_locked(const struct rpc_server *server, const struct env_address *address)
{
    const struct rpc_conn *conn;
    unsigned count = 0;
    if (server->conn_count < RPC_CONNECTIONS_PER_ADDRESS_MAX)
        return false;
    TAILQ_FOREACH(conn, &server->conns, link)
    count += same_host(&conn->address, address);
    return count >= RPC_CONNECTIONS_PER_ADDRESS_MAX;
}

/* Who has been silent for longest makes room for the next. */
static void expel_oldest_stranger_locked(struct rpc_server *server)
{
    struct rpc_conn *conn;
    TAILQ_FOREACH(conn, &server->conns, link)
    if (conn->is_stranger && conn_is_open(&conn->conn))
        return rpc_conn_expel(conn, "too many connections are waiting for a handshake");
}

/* Into the list, unless the server stops or is full. */
static int conn_enlist(struct rpc_server *server, struct rpc_conn *conn)
{
    HOLD(&server->mutex);
    if (server->stopping)
        return -ESHUTDOWN;
    unsigned most = MIN((unsigned)RPC_CONNECTIONS_MAX, env_files_max() / FILES_PART);
    if (server->conn_count >= most || has_too_many_locked(server, &conn->address))
        return -EUSERS;
    if (server->config.strangers_max && server->strangers >= server->config.strangers_max)
        expel_oldest_stranger_locked(server);
    conn->is_stranger = true;
    server->strangers++;
    rpc_lanes_assign_locked(conn);
    TAILQ_INSERT_TAIL(&server->conns, conn, link);
    server->conn_count++;
    conn_tune(&conn->conn, &server->config.tcp);
    return 0;
}

static struct rpc_conn *adopt(struct rpc_server *server, struct transport transport,
                              const struct env_address *peer, bool can_move)
{
    struct rpc_conn *conn = conn_new(server, transport, peer);
    if (!conn)
        return NULL;
    conn->can_move = can_move;
    conn->conn.watches_link = server->config.watches_links && can_move;
    conn->conn.may_reorder = server->config.reorders_replies;
    rpc_lanes_prepare(conn);
    int ret = conn_enlist(server, conn);
    if (ret < 0) {
        conn_log(warn, conn, ret, "refusing the connection from %s", conn->conn.peer);
        rpc_conn_unref(conn);
        return NULL;
    }
    rpc_reaper_start(server);
    rpc_conn_ref(conn);
    if (fiber_start_on(lane_get(conn->lane), "rpc-accepted", conn_begin, conn) < 0) {
        server_log(warn, server, -ENOMEM, "cannot serve %s", conn->conn.peer);
        rpc_conn_live_drop(conn);
    }
    return conn;
}

void rpc_server_accept(struct rpc_server *server, int fd, const struct env_address *peer)
{
    rpc_conn_unref(adopt(server, transport_of_socket(fd), peer, true));
}

struct rpc_conn *rpc_server_adopt_transport(struct rpc_server *server, struct transport transport,
                                            const struct env_address *peer)
{
    return adopt(server, transport, peer, false);
}

struct rpc_conn *rpc_server_adopt(struct rpc_server *server, int fd, const struct env_address *peer)
{
    return rpc_server_adopt_transport(server, transport_of_socket(fd), peer);
}

struct lane *rpc_conn_lane(const struct rpc_conn *conn)
{
    assert(!conn->can_move);
    return lane_get(conn->lane);
}
