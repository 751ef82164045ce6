/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The calling end of RPC: one peer, at most one connection at a time, many calls at once.
 *
 *     ret = rpc_client_new(&(struct rpc_client_config){ .name = xl->name, .arg = xl }, &client);
 *     ret = rpc_client_connect(client, &address, RPC_BIND_HIGH, until_ns);
 *
 *     AUTO(rpc_call) call = rpc_call_new(client, 1298437, 400, 14, &cred);   // NULL: no memory
 *     fop_encode_args(FOP_STATFS, in, NULL, rpc_call_writer(call));
 *     ret = rpc_call_run(call);                                              // parks
 *     if (ret == 0)
 *         ret = fop_decode_reply(FOP_STATFS, &call->body, &call->bulk, out, &result);
 *
 * Calls may come from any lane, and from a program's threads, which then send and receive
 * themselves (rpc/conn.h). Transaction ids start at 2, are shared by all programs and go on
 * over reconnects. The client pings (dump program) while calls are outstanding, and ends a
 * connection that is silent for too long. */
#pragma once

#include "core/buf.h"
#include "core/env.h"
#include "core/log.h"
#include "rpc/cred.h"
#include "rpc/tls.h"
#include "rpc/transport.h"
#include "rpc/xdr.h"

struct rpc_client;

enum rpc_bind {
    RPC_BIND_ANY,  /* the kernel chooses our port */
    RPC_BIND_HIGH, /* the highest free one below 49152 (bind-insecure on, spec/wire.md 1.6) */
    RPC_BIND_LOW,  /* the highest free one below 1024, else as RPC_BIND_HIGH */
    RPC_BIND_BRIEF, /* for one of many short connections: a low port if one is found at once */
};

struct rpc_client_config {
    const struct log_source *log; /* NULL: lines are under name */
    const char *name;
    void *arg;                 /* rpc_client_arg */
    struct lane *lane;         /* of the connection; NULL: of who connects */
    uint64_t frame_timeout_ns; /* a call's, 0: 1800 s */
    uint64_t ping_timeout_ns;  /* 0: no pings */
    struct env_tcp tcp;        /* of the connection, where it is one */
    bool watches_link;         /* for rpc_client_take_full */
    /* Flows take turns. No call is ever abandoned, so a reply to none ends the connection. */
    bool is_bulk;
    /* On a fiber of the connection's lane, after every call of the connection has failed; may wait,
     * and connect again. */
    void (*disconnected)(struct rpc_client *client);
    /* Calls of the peer, never answered; one at a time, in order; may wait. */
    void (*callback)(struct rpc_client *client, const struct rpc_header *header,
                     struct reader *body);
};

must_check int rpc_client_new(const struct rpc_client_config *config,
                              struct rpc_client **ret_client);
/* Disconnects and waits for the connection's end; no call may be running. NULL is fine. */
void rpc_client_free(struct rpc_client *client);
AUTO_DEFINE(rpc_client, rpc_client_free)
void *rpc_client_arg(struct rpc_client *client) nowait;
/* The addresses of a host that it may connect to, as env_resolve. */
must_check int rpc_client_resolve(struct rpc_client *client, const char *host, uint16_t port,
                                  int family, struct env_address *ret_addresses, int max);
/* -EISCONN: it has a connection. -ETIMEDOUT, -ECONNREFUSED, ... */
must_check int rpc_client_connect(struct rpc_client *client, const struct env_address *address,
                                  enum rpc_bind bind, uint64_t until_ns);
/* Replaces the connection by a connected socket to the same peer, which it takes over. Only for the
 * fiber that calls rpc_client_connect. */
must_check int rpc_client_switch(struct rpc_client *client, int fd);
must_check int rpc_client_switch_transport(struct rpc_client *client, struct transport transport);
/* Of connections from now on. NULL, as at first: they do not speak TLS. */
void rpc_client_set_tls(struct rpc_client *client, struct tls_config *config) nowait;
struct tls_config *rpc_client_tls(struct rpc_client *client) nowait; /* a reference to it */
/* tls_peer_name of the present connection, or "". */
void rpc_client_tls_name(struct rpc_client *client, char name[TLS_NAME_SIZE]) nowait;
/* What was wrong with the latest connection beyond its ending, or "": a certificate, TLS that only
 * one end speaks, a record that is none. May show only after rpc_client_connect. */
void rpc_client_why(struct rpc_client *client, char why[TLS_WHY_SIZE]) nowait;
/* Ends the connection soon; calls fail with -ENOTCONN, then disconnected runs. */
void rpc_client_disconnect(struct rpc_client *client) nowait;
/* The same for good: an attempt to connect that is under way, and all later ones, fail with
 * -ECANCELED, as do questions for addresses. */
void rpc_client_end(struct rpc_client *client) nowait;
/* Disconnects, and waits until that is over (not from its own hooks). */
void rpc_client_disconnect_wait(struct rpc_client *client);
bool rpc_client_is_connected(struct rpc_client *client) nowait;
/* Which connection it is, counted from 1; 0: none. */
uint32_t rpc_client_generation(struct rpc_client *client) nowait;
void rpc_client_set_timeouts(struct rpc_client *client, uint64_t frame_timeout_ns,
                             uint64_t ping_timeout_ns) nowait;
void rpc_client_set_tcp(struct rpc_client *client, const struct env_tcp *tcp) nowait;
uint64_t rpc_client_ping_timeout(struct rpc_client *client) nowait;
/* For a peer that is quickly found again: it hears from us at least every every_ns while calls are
 * outstanding, and a connection on which nothing came for silence_ns ends. every_ns 0: only the
 * ping timeout counts. Until it is changed, for later connections too. */
void rpc_client_set_heartbeat(struct rpc_client *client, uint64_t every_ns, uint64_t silence_ns)
    nowait;
/* From now on the heartbeat does not stop when no call is outstanding. */
void rpc_client_stay_heard(struct rpc_client *client) nowait;
/* Undoes that. */
void rpc_client_rest(struct rpc_client *client) nowait;
/* Since when nothing had come when the latest connection ended for that; 0: it ended otherwise. */
uint64_t rpc_client_silent_since(struct rpc_client *client) nowait;
struct rpc_client_stats {
    uint32_t outstanding;
    uint64_t received_bytes, sent_bytes, last_ping_ns; /* last_ping_ns: a ping's round trip */
};
void rpc_client_get_stats(struct rpc_client *client, struct rpc_client_stats *ret_stats) nowait;
const char *rpc_client_peer(struct rpc_client *client) nowait; /* of the latest connection */
struct env_address rpc_client_address(struct rpc_client *client) nowait; /* likewise */
/* Whether payloads have waited for the link since this was last called. */
bool rpc_client_take_full(struct rpc_client *client) nowait;
/* Whether a bulk connection has lately carried several Gbit/s. */
bool rpc_client_is_fast(struct rpc_client *client) nowait;
/* The bytes that have arrived at either end of the connection, also of unfinished records. */
uint64_t rpc_client_moved_bytes(struct rpc_client *client) nowait;

struct rpc_call {
    struct rpc_client *client;
    /* Before rpc_call_run: */
    uint32_t bulk_fixed, bulk_size_at; /* as in struct rpc_procedure, of the reply; 0: no bulk */
    uint32_t bulk_max;       /* the most bulk bytes that can come; room for them is made at once,
                              * unless bulk has it already, from rpc_call_land */
    uint64_t until_ns;       /* 0: only the frame timeout counts */
    bool is_patient;         /* no frame timeout: the answer depends on what others do. Pings
                              * tell whether there is anybody to wait for */
    bool may_linger;         /* rpc_call_send: it may wait a little for another call to go with */
    uint32_t generation;     /* 0: any connection; else -ENOTCONN on another one */
    /* When the call was cancelled or late and its answer comes after all (0), or never will
     * (-errno): on a fiber, once; body and bulk are then valid. NULL: the answer is dropped. */
    void (*late)(struct rpc_call *call, int ret);
    void *late_arg;
    /* After rpc_call_run returned 0 (or in late), until rpc_call_free: */
    struct reader body;
    struct payload bulk;
    int accept;              /* after -EREMOTEIO: the peer's accept_stat, -1: denied */
};

struct rpc_call *rpc_call_new(struct rpc_client *client, uint32_t program, uint32_t version,
                              uint32_t procedure, const struct rpc_cred *cred) nowait;
struct writer *rpc_call_writer(struct rpc_call *call) nowait; /* for the body */
/* Follows the body; references the buffers. */
void rpc_call_add_payload(struct rpc_call *call, const struct payload *payload) nowait;
void rpc_call_set_flow(struct rpc_call *call, uint64_t flow) nowait; /* rpc/conn_flows.h */
/* The bulk of the answer lands there: at least bulk_max bytes, borrowed until rpc_call_run returns.
 * Not with until_ns or late, and not for who may be cancelled. */
void rpc_call_land(struct rpc_call *call, const struct payload *landing) nowait;
/* Sends it and parks until the answer. -ENOTCONN: no connection, or it ended, or the frame timeout
 * passed; -ETIMEDOUT: until_ns passed; -EINTR: rpc_call_cancel; -EREMOTEIO: the peer's RPC layer
 * refused it; -ENOMEM. Once per call. */
must_check int rpc_call_run(struct rpc_call *call);
/* Sends it and lets it go: the answer is dropped, or goes to `late`. Takes the call over. Never
 * waits. -ENOTCONN, -ENOMEM: it was not sent, and late is not called. */
int rpc_call_send(struct rpc_call *call) nowait;
/* After rpc_call_run failed: whether the peer may have seen it. */
bool rpc_call_was_sent(const struct rpc_call *call) nowait;
/* After rpc_call_run: by which the peer knows it. No two of a client's calls share one. */
uint32_t rpc_call_xid(const struct rpc_call *call) nowait;
/* For a client that continues another one's session. Set it before the first call. */
uint32_t rpc_client_next_xid(struct rpc_client *client) nowait;
void rpc_client_set_next_xid(struct rpc_client *client, uint32_t xid) nowait;
/* After rpc_call_run failed: whether late was or will be called. */
bool rpc_call_is_late(const struct rpc_call *call) nowait;
/* From anywhere: the caller returns -EINTR at once. No effect on a call that is through. */
void rpc_call_cancel(struct rpc_call *call) nowait;
void rpc_call_free(struct rpc_call *call) nowait;
AUTO_DEFINE(rpc_call, rpc_call_free)
