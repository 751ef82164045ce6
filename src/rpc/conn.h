/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One connection of either end: records in, records out (spec/wire.md 1.2).
 *
 *     conn_init(&mine->conn, transport_of_socket(fd), &ops, "server");
 *     ret = conn_start(&mine->conn, lane);           // reader and sender fibers, until `ended`
 *     conn_send(&mine->conn, &message);              // from anywhere; never waits
 *
 * Receiving takes two steps: as soon as the first bytes of a record are in the input buffer, the
 * owner is asked where the record shall land (`place`); what has come is copied, the rest is
 * received in place. So bulk bytes land page-aligned, and small records are taken many at a time.
 *
 * Sending: at most one send is in flight; whatever became ready meanwhile goes with the next. The
 * sender's fiber runs after the fibers that were ready before it, so one turn's answers leave in
 * one system call.
 *
 *     input  [ consumed | record, record, begin of a reco:        ]
 *                                 ^input_start       ^input_end
 */
#pragma once

#include <pthread.h>

#include "core/buf.h"
#include "core/env.h"
#include "core/log.h"
#include "core/sync.h"
#include "rpc/tls.h"
#include "rpc/transport.h"
#include "rpc/xdr.h"

enum {
    CONN_INPUT_BYTES = 16 * 1024,
    CONN_PREFIX_BYTES = 1024,              /* every header and the fixed part of a body fit */
    CONN_BODY_BYTES_MAX = 9 << 20,         /* a volfile, a directory's entries */
    CONN_FRAGMENTS_BYTES_MAX = 128 << 10,  /* a record in several fragments */
    CONN_RECORD_BYTES_MAX = 18 << 20,      /* the largest payload and more than its body */
    CONN_QUEUE_BYTES_MAX = 32 << 20,       /* to be sent: above it we stop reading, callers wait */
    CONN_STRANGER_QUEUE_BYTES_MAX = 1 << 20, /* the same, while record_bytes_max is lowered */
    CONN_CALLBACKS_QUEUE_BYTES_MAX = 4 << 20, /* of memory, for callbacks alone */
    CONN_SEND_IOVS_MAX = 256,
    CONN_SEND_BYTES_MAX = 4 << 20,         /* of one system call, unless one record is larger */
    CONN_LINGER_MS = 10,
    CONN_MESSAGE_ROOM = 1024,
    CONN_MESSAGE_COST = 3 * 1024, /* of memory, about, with its owner's: the smallest has it too */
};

/* A record to be sent. */
struct conn_message {
    struct conn_message *next;
    struct writer head;     /* the record mark's place, headers, body */
    struct payload payload; /* follows head on the wire */
    /* The connection is through with it, sent or not. May be called inside conn_send; never waits.
     * */
    void (*done)(struct conn_message *message);
    bool may_linger; /* nobody waits for it: it goes with the next one, or after CONN_LINGER_MS */
    uint64_t flow, finish; /* conn_flows.h */
    uint8_t room[CONN_MESSAGE_ROOM];
};
void conn_message_init(struct conn_message *message,
                       void (*done)(struct conn_message *message)) nowait;
void conn_message_fini(struct conn_message *message) nowait; /* its writer and payload */

/* Where a record lands. */
struct conn_landing {
    uint32_t skip;       /* bytes at the record's start that are not wanted: parsed already */
    uint8_t *body;       /* NULL: the whole record is read over */
    uint32_t body_bytes;
    struct payload *payload; /* NULL, or with room for exactly the rest of the record */
    void *token;         /* the owner's */
};

struct conn;
struct conn_ops {
    /* prefix: the first `bytes` (= min(record_bytes, CONN_PREFIX_BYTES)) of a record; fewer where
     * the transport's bulk bytes begin earlier. May wait (for buffers). Negative: the connection
     * ends, why is in conn->why. */
    int (*place)(struct conn *conn, uint8_t *prefix, uint32_t bytes, uint32_t record_bytes,
                 struct conn_landing *landing);
    void (*deliver)(struct conn *conn, struct conn_landing *landing); /* may wait */
    /* Instead of deliver: the rest never came. */
    void (*abandon)(struct conn *conn, struct conn_landing *landing);
    /* Last: the descriptor is closed, nothing is in flight, nothing is called any more. */
    void (*ended)(struct conn *conn);
};

struct conn_direction { /* conn_offload.h */
    _Atomic bool is_offloaded; /* another thread is at a large transfer */
    _Atomic uint64_t large_ns; /* when the latest one began */
};

struct conn {
    const struct conn_ops *ops;
    const struct log_source *log;
    const char *log_name, *why; /* why: it ended, when that was not the peer's closing */
    _Atomic(struct lane *) lane;
    struct tls *tls;       /* NULL: bytes go out as they are */
    char peer[112];
    _Atomic uint32_t record_bytes_max; /* CONN_RECORD_BYTES_MAX, or less for whom we do not know */
    uint32_t fragments_bytes_max;      /* raises CONN_FRAGMENTS_BYTES_MAX */
    bool always_reads;     /* also with a full queue: what it receives adds nothing to that */
    bool watches_link;     /* conn_flows.h */
    bool may_reorder;      /* flows take turns once the link has been full */
    _Atomic bool was_full; /* a probe has found that; the owner clears it */
    uint8_t *input;
    uint32_t input_start, input_end;
    bool is_readers;       /* the reader's own: it reads alone, and waits while it reads */
    _Atomic uint64_t received_ns, sent_ns; /* when the latest bytes came and went */
    _Atomic uint64_t received_bytes, sent_bytes;
    struct conn_direction sending, receiving;
    struct env_zero_copy *zero_copy; /* the sender's */

    pthread_mutex_t mutex; /* what follows */
    struct transport transport;
    _Atomic bool closing;  /* set once: no sends, the reader is about to end */
    int reason;            /* conn_reason */
    bool sender_ended;
    struct fiber *sender;  /* when it waits for work */
    _Atomic bool is_shared; /* threads that wait read and send, too */
    bool is_read;          /* somebody is receiving: nobody else may */
    uint32_t guest_reads;  /* how often that was a thread */
    struct fiber *reader;  /* its fiber, when it rests meanwhile */
    struct conn_message *queue, **queue_last;
    uint64_t linger_until_ns; /* not 0: all that is queued may wait until then */
    uint64_t queue_bytes;  /* of memory, queued and in flight */
    bool is_fair, is_probing; /* conn_flows.h, as the next five */
    uint64_t finish, probed_ns;
    uint32_t turn_bytes;
    uint64_t period_bytes, period_ns;
    struct fcond changed;  /* room in the queue, or closing, or the sender ended */
};

must_check int conn_init(struct conn *conn, struct transport transport, const struct conn_ops *ops,
                         const struct log_source *log, const char *log_name);
void conn_fini(struct conn *conn); /* never started, or ended */
/* Before it starts: shakes hands, and from then on all that is sent and received is encrypted.
 * conn_close ends it early. As tls_open. */
must_check int conn_secure(struct conn *conn, struct tls_config *config, enum tls_role role,
                           char why[TLS_WHY_SIZE]);
/* Takes the descriptor over in any case. -ENOMEM: no fiber; ended is not called then. */
must_check int conn_start(struct conn *conn, struct lane *lane);
/* From deliver, on a socket without TLS: later records are received on that lane. */
void conn_move(struct conn *conn, struct lane *lane) nowait;
/* Queues the record, and makes sure that somebody reads. A closing connection: -ENOTCONN, and done
 * was called. */
int conn_send(struct conn *conn, struct conn_message *message) nowait;
/* --- threads that are no fibers: a program's, with the library ---------------------------------
 * Who waits for an answer reads the connection for all, when nobody else does; and sends for all.
 * The connection's own fibers rest meanwhile, and look after it when no thread comes any more. */
/* Whether threads may do so on this connection; from now on. */
must_check bool conn_share(struct conn *conn) nowait;
/* As conn_send; the calling thread sends when nobody else is at it. May wait. */
int conn_send_here(struct conn *conn, struct conn_message *message);
/* false: somebody else reads, or the connection ends. */
must_check bool conn_read_begin(struct conn *conn) nowait;
/* Receives one record, and what came with it. Negative: the connection ends. */
must_check int conn_read(struct conn *conn);
void conn_read_end(struct conn *conn) nowait;
/* Answers are due, and no thread waits for one. */
void conn_read_resume(struct conn *conn) nowait;

/* Takes a queued message back when its sending has not begun (done was then called). */
bool conn_unsend(struct conn *conn, struct conn_message *message) nowait;
/* Waits while the queue is full. -ENOTCONN. */
must_check int conn_wait_room(struct conn *conn);
uint64_t conn_queue_bytes(struct conn *conn) nowait;
void conn_close(struct conn *conn) nowait;
/* Where it is none of TCP, or refuses them, it goes without. */
void conn_tune(struct conn *conn, const struct env_tcp *tcp) nowait;
/* As env_transfer; the caller holds conn->mutex. -ENOTCONN: it is closed. */
must_check int conn_progress_locked(struct conn *conn, struct env_transfer *ret_transfer) nowait;
bool conn_is_open(struct conn *conn) nowait;
/* Why it closes. 0: it does not; -ENOTCONN: the peer closed it; -ECANCELED: conn_close did; else
 * what the socket said (-ECONNRESET, -ETIMEDOUT, ...) or what was wrong with a record. */
int conn_reason(struct conn *conn) nowait;
