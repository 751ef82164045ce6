/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The serving end of RPC: listeners, connections, programs, requests.
 *
 *     static const struct rpc_procedure procedures[] = {
 *         [13] = { "WRITE", serve_fop, .payload_fixed = 52, .payload_size_at = 40 },
 *     };
 *     static const struct rpc_program fops = { 1298437, 400, "GlusterFS 4.x v1", procedures, 57 };
 *
 *     ret = rpc_server_new(&(struct rpc_server_config){ .name = xl->name, .arg = xl }, &server);
 *     ret = rpc_server_register(server, &fops);
 *     ret = rpc_server_listen(server, &address);   // -EADDRINUSE: somebody has the port
 *
 *     static void serve_fop(struct rpc_request *req)             // on a fiber of its own
 *     {
 *         ret = fop_decode_args(op, &req->body, &req->payload, &args, &refs);
 *         if (ret < 0)
 *             return rpc_reply_error(req, RPC_GARBAGE_ARGS);
 *         ...
 *         fop_encode_reply(op, ret, &reply, rpc_reply_begin(req));
 *         rpc_reply_send(req, fop_reply_payload(op, &reply));
 *     }
 *
 * The dump program (NULL, DUMP, PING) is built in; its PING is answered by the reader itself, ahead
 * of whatever runs. Requests start in the order in which they came; each runs on its own fiber of
 * the connection's lane. */
#pragma once

#include "core/buf.h"
#include "core/env.h"
#include "core/log.h"
#include "rpc/cred.h"
#include "rpc/tls.h"
#include "rpc/transport.h"
#include "rpc/xdr.h"

struct rpc_server;
struct rpc_conn;
struct rpc_request;

enum rpc_procedure_flags {
    RPC_INLINE = 1,       /* never waits: runs on the reader's fiber, before what follows is read */
    RPC_UNPRIVILEGED = 2, /* served to ports >= 1024 even where these are refused */
    RPC_BLOCKING = 4,     /* may wait for another request (locks): not counted as outstanding */
    RPC_GIVES_BACK = 8,   /* ends what was held (flush, release): passes every limit */
    RPC_LINGERS = 16,     /* nobody waits for the reply, which may go with a later one */
};

typedef void rpc_handler_fn(struct rpc_request *req);

struct rpc_procedure {
    const char *name;        /* NULL: a hole in the table */
    rpc_handler_fn *handler; /* replies exactly once before it returns, unless rpc_request_keep */
    unsigned flags;          /* enum rpc_procedure_flags */
    /* Where bulk bytes begin, counted from the body's first byte: payload_fixed + the word at
     * payload_size_at rounded up to four (spec/wire.md 1.4). 0: it has none, all is body. */
    uint32_t payload_fixed, payload_size_at;
    /* Where the body says how many bytes the reply may have (READ): room for them is reserved
     * before the request is let in. 0: it does not say. */
    uint32_t reply_size_at;
    /* A lock request gives back (see RPC_GIVES_BACK) when the word at gives_back_at is this. */
    uint32_t gives_back_at, gives_back_if;
    /* Replaces reply_size_at where the position varies. `body` may be only its beginning. */
    uint32_t (*reply_size)(struct reader body);
};

struct rpc_program { /* const, outlives the server */
    uint32_t number, version;
    const char *name; /* as DUMP lists it */
    const struct rpc_procedure *procedures;
    uint32_t count;
};

enum {
    RPC_OUTSTANDING_DEFAULT = 64,  /* rpc.outstanding-rpc-limit */
    RPC_BLOCKING_MAX = 4096,       /* of RPC_BLOCKING requests without an answer, a connection */
    RPC_BLOCKING_ALL_MAX = 16384,  /* the same, of all */
    RPC_RUNNING_ALL_MAX = 1024,    /* a connection runs a quarter of what is left of it, or one */
    RPC_STRANGER_BYTES_DEFAULT = 128 * 1024,
    RPC_CONNECTIONS_MAX = 20000,
    RPC_CONNECTIONS_PER_ADDRESS_MAX = 4096,
};

struct rpc_server_config {
    const struct log_source *log; /* NULL: lines are under name */
    const char *name;
    void *arg;                    /* rpc_server_arg */
    unsigned outstanding_max;     /* a connection; 0: no limit, RPC_OUTSTANDING_DEFAULT is usual */
    int backlog;                  /* of listeners; 0: 1024 */
    /* A larger record ends a connection whose user pointer is not set yet: strangers get no memory
     * to speak of. 0: RPC_STRANGER_BYTES_DEFAULT. */
    uint32_t stranger_bytes_max;
    /* Such a connection ends after so many seconds or requests, and the oldest one when there are
     * more than strangers_max. 0: no limit. */
    unsigned stranger_s, stranger_requests_max, strangers_max;
    uint64_t memory_max; /* of all requests, with their replies; 0: DOOR_BYTES_DEFAULT */
    /* Lanes are added under load until there are so many. 0: those that the process has. */
    unsigned lanes_max;
    bool refuse_insecure;         /* the opposite of allow-insecure: ports >= 1024 are denied */
    bool reports_versions;        /* in RPC_PROG_MISMATCH; GlusterFS's programs report 0 */
    bool watches_links;           /* for rpc_conn_take_full */
    bool reorders_replies;        /* with it: on a full link, their flows take turns */
    uint32_t fragments_bytes_max; /* of a record in fragments; 0: CONN_FRAGMENTS_BYTES_MAX */
    struct env_tcp tcp;           /* of connections that are */
    /* Both run on a fiber of the connection's lane. disconnected: the reader has ended, no request
     * starts any more, those that run go on and hold their reference; may wait. */
    void (*connected)(struct rpc_conn *conn);
    void (*disconnected)(struct rpc_conn *conn);
    /* Answers an RPC_BLOCKING request for which there is no place left; never waits. NULL: it is
     * answered RPC_SYSTEM_ERR. */
    rpc_handler_fn *refuse;
};

/* --- the server ------------------------------------------------------------------------------- */
must_check int rpc_server_new(const struct rpc_server_config *config,
                              struct rpc_server **ret_server);
/* Before the first listen. -EEXIST. */
must_check int rpc_server_register(struct rpc_server *server, const struct rpc_program *program);
/* Any number of addresses. Connections are spread over the lanes. -EADDRINUSE, ... */
must_check int rpc_server_listen(struct rpc_server *server, const struct env_address *address);
/* Serves a connected socket, which it takes over, as if it had been accepted from peer. Returns a
 * reference, or NULL if the connection is refused. */
struct rpc_conn *rpc_server_adopt(struct rpc_server *server, int fd,
                                  const struct env_address *peer);
struct rpc_conn *rpc_server_adopt_transport(struct rpc_server *server, struct transport transport,
                                            const struct env_address *peer);
/* The address of the first listener (its port when 0 was asked for). -ENOENT. */
must_check int rpc_server_address(struct rpc_server *server, struct env_address *ret_address);
/* Stops accepting; ends all connections (disconnected hooks run) and waits until no request runs.
 * */
void rpc_server_stop(struct rpc_server *server);
void rpc_server_free(struct rpc_server *server); /* after stop; NULL is fine */
AUTO_DEFINE(rpc_server, rpc_server_free)
void *rpc_server_arg(struct rpc_server *server) nowait;
/* Live options. */
void rpc_server_set_outstanding(struct rpc_server *server, unsigned outstanding_max) nowait;
void rpc_server_set_insecure(struct rpc_server *server, bool refuse_insecure) nowait;
void rpc_server_set_lanes(struct rpc_server *server, unsigned lanes_max) nowait;
void rpc_server_set_tcp(struct rpc_server *server, const struct env_tcp *tcp) nowait;
/* Of connections from now on. NULL, as at first: they do not speak TLS. */
void rpc_server_set_tls(struct rpc_server *server, struct tls_config *config) nowait;
struct rpc_server_stats {
    unsigned connections, strangers, running, blocking;
    uint64_t held_bytes, memory_max, expelled; /* expelled: connections that we ended for others */
};
void rpc_server_get_stats(struct rpc_server *server, struct rpc_server_stats *ret_stats) nowait;
/* Calls fn on every connection, referenced meanwhile. */
void rpc_server_each(struct rpc_server *server, void (*fn)(struct rpc_conn *conn, void *arg),
                     void *arg);

/* The same, each connection on its own lane, one at a time and under the server's mutex: fn never
 * waits, and sees the connection's user and its requests as they are. -ENOMEM: some were not seen.
 */
must_check int rpc_server_visit(struct rpc_server *server,
                                void (*fn)(struct rpc_conn *conn, void *arg), void *arg);
/* In such a visit: those that have begun and are not answered. */
void rpc_conn_each_request(struct rpc_conn *conn,
                           void (*fn)(const struct rpc_request *req, void *arg), void *arg) nowait;

/* --- a connection ----------------------------------------------------------------------------- */
struct rpc_server *rpc_conn_server(struct rpc_conn *conn) nowait;
struct lane *rpc_conn_lane(const struct rpc_conn *conn) nowait;
/* The user's pointer; NULL at first. Set it from a request; nothing frees it but the user. */
void *rpc_conn_user(struct rpc_conn *conn) nowait;
void rpc_conn_set_user(struct rpc_conn *conn, void *user) nowait;
const char *rpc_conn_peer(const struct rpc_conn *conn) nowait; /* "10.77.0.1:49151" */
const struct env_address *rpc_conn_address(const struct rpc_conn *conn) nowait;
must_check int rpc_conn_local_address(struct rpc_conn *conn, struct env_address *ret_address)
    nowait;
uint16_t rpc_conn_port(const struct rpc_conn *conn) nowait; /* of the peer; 0: a unix socket */
/* The name in the peer's certificate ("": it has none); NULL: the connection is without TLS. */
const char *rpc_conn_tls_name(const struct rpc_conn *conn) nowait;
/* In a secured pool there is no such name, but the fingerprint of the peer's key, or NULL. */
const char *rpc_conn_key(const struct rpc_conn *conn) nowait;
/* For a connection whose peer has proved its key on another one. The first key stays. */
void rpc_conn_set_key(struct rpc_conn *conn, const char *key) nowait;
/* The process at the other end of a unix socket. */
must_check int rpc_conn_creds(struct rpc_conn *conn, struct env_creds *ret_creds) nowait;
/* The user at the other end, of either kind of socket, when it is on this host (core/env_owner.h).
 */
must_check int rpc_conn_owner(struct rpc_conn *conn, uid_t *ret_uid) nowait;
bool rpc_conn_is_open(const struct rpc_conn *conn) nowait;
/* Whether the log has a line already that says why we end it. */
bool rpc_conn_was_named(const struct rpc_conn *conn) nowait;
void rpc_conn_counts(const struct rpc_conn *conn, uint64_t *ret_received, uint64_t *ret_sent)
    nowait;
/* When its latest bytes came (env's clock), and why it ended (conn_reason in rpc/conn.h). */
uint64_t rpc_conn_heard_ns(const struct rpc_conn *conn) nowait;
/* Lets the arrived part of a large request count for that. It costs a system call. */
void rpc_conn_listen(struct rpc_conn *conn) nowait;
int rpc_conn_reason(struct rpc_conn *conn) nowait;
/* Whether replies have waited for the link since this was last called. */
bool rpc_conn_take_full(struct rpc_conn *conn) nowait;
/* Admits the request's connection without a user, as one for bulk data: the flows of its replies
 * take turns, and any request but one of this program ends it. role is the caller's, and not 0. */
void rpc_conn_dedicate(struct rpc_request *req, unsigned role) nowait;
unsigned rpc_conn_role(const struct rpc_conn *conn) nowait; /* 0: it is not dedicated */
/* Whether both come from one address, with the same key or certificate name, or without TLS. */
bool rpc_conn_is_same_peer(const struct rpc_conn *a, const struct rpc_conn *b) nowait;
/* Ends it soon; disconnected follows. */
void rpc_conn_close(struct rpc_conn *conn) nowait;
struct rpc_conn *rpc_conn_ref(struct rpc_conn *conn) nowait;
void rpc_conn_unref(struct rpc_conn *conn) nowait;
AUTO_DEFINE(rpc_conn, rpc_conn_unref)
/* A call to the client, never answered (spec/wire.md 7). Copies body. -ENOTCONN; -ENOBUFS: too many
 * such calls wait until the client reads them. */
must_check int rpc_callback(struct rpc_conn *conn, uint32_t program, uint32_t version,
                            uint32_t procedure, const void *body, uint32_t bytes) nowait;

/* --- a request -------------------------------------------------------------------------------- */
struct rpc_request {
    struct rpc_conn *conn;
    const struct rpc_program *program;
    uint32_t xid, procedure;
    struct rpc_cred cred;
    struct reader body;     /* mutable bytes, the request's until the handler returns */
    struct payload payload; /* bulk bytes; what is left in it is freed with the request */
    uint64_t received_ns;   /* env's clock */
};

/* A writer for the reply's body; its memory is the request's and lasts until it is sent. */
struct writer *rpc_reply_begin(struct rpc_request *req) nowait;
/* Sends what was written, then payload's bytes. payload (or NULL) is moved out of: it is empty
 * afterwards. Memory ran out while writing: sends RPC_SYSTEM_ERR instead. Never waits. */
void rpc_reply_send(struct rpc_request *req, struct payload *payload) nowait;
void rpc_reply_set_flow(struct rpc_request *req, uint64_t flow) nowait; /* rpc/conn_flows.h */
void rpc_reply_error(struct rpc_request *req, enum rpc_accept accept) nowait;
void rpc_reply_denied(struct rpc_request *req, enum rpc_auth_stat stat) nowait;
/* For the few procedures that are not answered. */
void rpc_no_reply(struct rpc_request *req) nowait;
/* Keeps the request beyond its handler's return. It is answered later, by a fiber of the same lane,
 * and then dropped; until then its connection counts as serving it. */
void rpc_request_keep(struct rpc_request *req) nowait;
void rpc_request_drop(struct rpc_request *req);
/* From its handler, which is going to wait for long: another request of the connection is served in
 * its place. A second time nothing happens. */
void rpc_request_step_aside(struct rpc_request *req) nowait;
