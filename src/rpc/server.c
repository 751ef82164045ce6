/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who holds what: the reader holds its connection until it has ended; each request holds it until
 * its handler has returned and its reply was sent or dropped. `live` counts the reader and the
 * handlers that run; at 0 the server forgets the connection. Requests, their counts and the backlog
 * belong to the connection's lane; the mutex of the server protects its lists.
 *
 *   reader: place -> deliver -> [inline: handler] [error: reply] [below the limit: a new fiber]
 *                               [at the limit: backlog, which the fibers that finish take from]
 *
 * The reader waits in `place` alone, at the door, and keeps up the connection meanwhile. */
#include "rpc/server.h"

#include <netinet/in.h>
#include <stdatomic.h>
#include <stdio.h>

#include "core/env_owner.h"
#include "rpc/conn.h"
#include "rpc/door.h"
#include "rpc/flood.h"
#include "rpc/slab.h"

enum {
    BODY_ROOM = 1024,
    REQUEST_BODY_BYTES_MAX = (4 << 20) + (64 << 10), /* a dict at its limit and more */
    REQUEST_COST = 16 * 1024,  /* of memory: the struct, and the stack that is used meanwhile */
    BODY_COST = 3,             /* times a body's bytes: itself, and what is made of it */
    COST_STEP = 16 * 1024,     /* less than this is not worth correcting */
    GIVING_BACK_MAX = 64,      /* of such requests of a connection pass every limit at a time */
    RECORDS_PER_TURN = 64,     /* then others run, however fast a peer sends */
    LOCK_RECORDS = 8,          /* a lock is worth so many: it may have to look at all waiters */
    RUNNING_SHARE = 4,
    FILES_PART = 8,            /* of the process's descriptors are for connections, at most */
    DOORMAN_MS = 250,
    SIEGE_LOCKS = 1024,        /* more that wait take memory that is worth giving back */
    STALL_MS = 1000,
    STALL_BYTES = 16 * 1024,   /* a peer that moves less in that time stands still */
    PROGRAMS_MAX = 16,
    LISTENERS_MAX = 16,
    BACKLOG_DEFAULT = 1024,
    CALLBACK_NULL = 0, /* of RPC_CALLBACK_PROGRAM: says nothing, but is heard */
    INSECURE_PORT_MIN = 1024,
};

enum verdict { SERVE, REFUSE, DENY, IGNORE };

struct request {
    struct rpc_request pub; /* first */
    struct request *next;   /* in the backlog */
    const struct rpc_procedure *procedure;
    enum verdict verdict;
    uint32_t reason;        /* enum rpc_accept or rpc_auth_stat, by verdict */
    uint32_t known_version; /* reported with RPC_PROG_MISMATCH */
    bool is_answered, is_begun, is_kept, gives_back;
    bool has_place;         /* among those of its connection that run */
    _Atomic unsigned refs;  /* the handler's and the reply's; the keeper's */
    uint64_t cost;          /* counted by the door */
    uint8_t *body_heap;
    struct conn_message reply;
    LIST_ENTRY(request) link;     /* its handler runs, or it is kept */
    uint8_t body_room[BODY_ROOM];
};
static struct slab requests = SLAB_OF(struct request);

struct rpc_conn {
    struct conn conn;
    struct rpc_server *server;
    _Atomic unsigned refs;
    _Atomic(void *) user;
    struct env_address address;
    uint16_t port;
    _Atomic uint32_t callback_xid;
    _Atomic uint64_t callback_bytes; /* of memory, until they are sent */
    unsigned live, running, blocking;
    struct request *backlog, **backlog_last;
    LIST_HEAD(, request) begun;   /* on its own lane */
    uint64_t word_ns, word_moved; /* the latest that the waiting reader said */
    unsigned records, records_of_turn;
    struct guest guest;
    _Atomic unsigned giving_back;
    _Atomic bool is_expelled, is_stranger;
    _Atomic bool is_receiving;    /* a record has begun, its rest is to come */
    bool was_refused_a_lock;
    TAILQ_ENTRY(rpc_conn) link;   /* by the server's mutex, as what follows */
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

    pthread_mutex_t mutex; /* what follows */
    bool stopping;
    struct tls_config *tls;
    struct listener listeners[LISTENERS_MAX];
    unsigned listener_count, listeners_running;
    TAILQ_HEAD(, rpc_conn) conns;
    unsigned conn_count, lanes_asked, lane_conns[LANES_MAX];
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

static struct request *request_of(struct rpc_request *req)
{
    return container_of(req, struct request, pub);
}

/* --- what a request holds --------------------------------------------------------------------- */

static void request_charge(struct request *request, uint64_t cost)
{
    struct rpc_conn *conn = request->pub.conn;
    if (cost > request->cost)
        door_pass(&conn->server->door, &conn->guest, cost - request->cost);
    else if (cost < request->cost)
        door_leave(&conn->server->door, &conn->guest, request->cost - cost);
    request->cost = cost;
}

/* From now on it is the reply that takes memory, until the client has read it. */
static void request_charge_reply(struct request *request)
{
    uint64_t cost = REQUEST_COST + payload_room(&request->reply.payload);
    if (request->reply.head.on_heap)
        cost += request->reply.head.capacity;
    if (cost > request->cost || request->cost - cost > COST_STEP)
        request_charge(request, cost);
}

static void input_free(struct request *request)
{
    payload_fini(&request->pub.payload);
    free(TAKE(request->body_heap));
}

/* --- replies ---------------------------------------------------------------------------------- */

static void request_unref(struct request *request)
{
    if (atomic_fetch_sub_explicit(&request->refs, 1, memory_order_acq_rel) != 1)
        return;
    struct rpc_conn *conn = request->pub.conn;
    input_free(request);
    conn_message_fini(&request->reply);
    request_charge(request, 0);
    if (request->gives_back)
        conn->giving_back--;
    slab_put(&requests, request);
    rpc_conn_unref(conn);
}

static void reply_done(struct conn_message *message)
{
    struct request *request = container_of(message, struct request, reply);
    payload_fini(&message->payload); /* buffers go back at once, the request may go on */
    request_unref(request);
}

struct writer *rpc_reply_begin(struct rpc_request *req)
{
    struct request *request = request_of(req);
    assert(!request->is_begun && !request->is_answered);
    request->is_begun = true;
    rpc_encode_reply(&request->reply.head, req->xid, RPC_SUCCESS);
    return &request->reply.head;
}

static void reply_send(struct request *request)
{
    assert(!request->is_answered);
    request->is_answered = true;
    request_charge_reply(request);
    (void)conn_send(&request->pub.conn->conn, &request->reply); /* gone: reply_done was called */
}

void rpc_reply_send(struct rpc_request *req, struct payload *payload)
{
    struct request *request = request_of(req);
    assert(request->is_begun);
    if (!writer_ok(&request->reply.head))
        return rpc_reply_error(req, RPC_SYSTEM_ERR);
    if (payload && payload->segs) {
        request->reply.payload = *payload; /* moved */
        payload->segs = payload->bytes = 0;
    }
    reply_send(request);
}

/* Starts the reply over: what a handler wrote so far does not count. */
static struct writer *reply_restart(struct request *request)
{
    conn_message_fini(&request->reply);
    conn_message_init(&request->reply, reply_done);
    return &request->reply.head;
}

void rpc_reply_error(struct rpc_request *req, enum rpc_accept accept)
{
    struct request *request = request_of(req);
    struct writer *w = reply_restart(request);
    if (accept == RPC_PROG_MISMATCH)
        rpc_encode_mismatch(w, req->xid, request->known_version);
    else
        rpc_encode_reply(w, req->xid, accept);
    reply_send(request);
}

void rpc_reply_denied(struct rpc_request *req, enum rpc_auth_stat stat)
{
    struct request *request = request_of(req);
    rpc_encode_denied(reply_restart(request), req->xid, stat);
    reply_send(request);
}

void rpc_no_reply(struct rpc_request *req)
{
    struct request *request = request_of(req);
    assert(!request->is_answered);
    request->is_answered = true;
    request_unref(request);
}

/* --- the dump program ------------------------------------------------------------------------- */

static void dump_null(struct rpc_request *req)
{
    (void)rpc_reply_begin(req);
    rpc_reply_send(req, NULL);
}

static void dump_dump(struct rpc_request *req)
{
    const struct rpc_server *server = req->conn->server;
    uint64_t id;
    if (reader_u64(&req->body, &id) < 0)
        return rpc_reply_error(req, RPC_GARBAGE_ARGS);

    struct writer *w = rpc_reply_begin(req);
    writer_u64(w, 0);
    writer_u32(w, 0);
    writer_u32(w, 0);
    for (unsigned i = 0; i < server->program_count; i++) {
        writer_u32(w, 1);
        writer_str(w, server->programs[i]->name);
        writer_u64(w, server->programs[i]->number);
        writer_u64(w, server->programs[i]->version);
    }
    writer_u32(w, 0);
    rpc_reply_send(req, NULL);
}

static void dump_ping(struct rpc_request *req)
{
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, 0);
    writer_u32(w, 0);
    writer_u32(w, 0);
    rpc_reply_send(req, NULL);
}

static const struct rpc_procedure dump_procedures[] = {
    [RPC_DUMP_NULL] = { "NULL", dump_null, .flags = RPC_INLINE },
    [RPC_DUMP_DUMP] = { "DUMP", dump_dump, .flags = RPC_INLINE },
    [RPC_DUMP_PING] = { "PING", dump_ping, .flags = RPC_INLINE },
};
static const struct rpc_program dump_program = { RPC_DUMP_PROGRAM, RPC_DUMP_VERSION, "GF-DUMP",
                                                 dump_procedures, ARRAY_SIZE(dump_procedures) };

/* --- the doorman: ends connections that keep others from being served ------------------------- */

/* Once: a line in the log, and soon its end. */
static void expel(struct rpc_conn *conn, const char *why)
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
    if (conn->conn.fd < 0 || (!conn->is_receiving && conn->conn.queue_bytes == 0))
        return false;
    if (env_transfer(conn->conn.fd, &transfer) < 0)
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
        expel(conn, "it did not shake hands");
    else if (stands_still(conn, now_ns) && door_is_crowded(&server->door) &&
             conn->guest.held > share)
        expel(conn, "others need the memory that it holds, and it neither sends nor reads");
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
        (void)!fcond_wait_until(&server->doorman, &server->mutex, "doorman", /* or it stops */
                                env_now_ns() + DOORMAN_MS * NS_PER_MS);
        uint64_t now_ns = env_now_ns();
        TAILQ_FOREACH (conn, &server->conns, link)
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
static void doorman_call(struct rpc_server *server)
{
    if (server->doorman_runs)
        return;
    HOLD(&server->mutex);
    if (!server->doorman_runs && has_work_locked(server))
        server->doorman_runs = fiber_start("rpc-doorman", doorman, server) == 0;
}

/* --- receiving a request ---------------------------------------------------------------------- */

static struct rpc_conn *conn_of(struct conn *conn)
{
    return container_of(conn, struct rpc_conn, conn);
}

static struct request *request_new(struct rpc_conn *conn)
{
    struct request *request = slab_get(&requests);
    if (!request)
        return NULL;
    struct rpc_request *pub = &request->pub;
    pub->conn = rpc_conn_ref(conn);
    pub->program = NULL;
    pub->payload.segs = pub->payload.bytes = 0;
    pub->body = reader_of(request->body_room, 0);
    request->next = NULL;
    request->procedure = NULL;
    request->cost = 0;
    request->gives_back = request->has_place = false;
    request->verdict = SERVE;
    request->reason = request->known_version = 0;
    request->is_answered = request->is_begun = request->is_kept = false;
    request->refs = 2;
    request->body_heap = NULL;
    conn_message_init(&request->reply, reply_done);
    return request;
}

static void refuse(struct request *request, enum verdict verdict, uint32_t reason)
{
    request->verdict = verdict;
    request->reason = reason;
}

/* Finds who serves it, or how it is refused (spec/wire.md 1.3). */
static void find_procedure(struct request *request, const struct rpc_header *header)
{
    const struct rpc_server *server = request->pub.conn->server;
    bool is_known = false;
    for (unsigned i = 0; i < server->program_count; i++) {
        const struct rpc_program *program = server->programs[i];
        is_known |= program->number == header->program;
        if (program->number == header->program && server->config.reports_versions)
            request->known_version = program->version;
        if (program->number == header->program && program->version == header->version)
            request->pub.program = program;
    }
    const struct rpc_program *program = request->pub.program;
    if (!program)
        return refuse(request, REFUSE, is_known ? RPC_PROG_MISMATCH : RPC_PROG_UNAVAIL);
    if (header->procedure >= program->count || !program->procedures[header->procedure].handler)
        return refuse(request, REFUSE, RPC_PROC_UNAVAIL);
    request->procedure = &program->procedures[header->procedure];
}

static void judge(struct request *request, const struct rpc_header *header, int ret)
{
    const struct rpc_conn *conn = request->pub.conn;
    if (header->rpc_version != RPC_VERSION)
        return refuse(request, IGNORE, 0);
    if (ret == -EACCES)
        return refuse(request, DENY, RPC_AUTH_BADCRED);
    find_procedure(request, header);
    if (request->verdict == SERVE && conn->port >= INSECURE_PORT_MIN &&
        atomic_load_explicit(&conn->server->refuse_insecure, memory_order_relaxed) &&
        !(request->procedure->flags & RPC_UNPRIVILEGED))
        refuse(request, DENY, RPC_AUTH_TOOWEAK);
}

/* Bytes of the body (rest is the bytes of body and payload together), from the begin of the body.
 * */
static uint32_t body_bytes(const struct rpc_procedure *procedure, struct reader begin,
                           uint32_t rest)
{
    uint32_t size;
    uint64_t bytes;
    if (!procedure->payload_fixed || reader_left(&begin) < (size_t)procedure->payload_size_at + 4)
        return rest;
    begin.pos += procedure->payload_size_at;
    if (reader_u32(&begin, &size) < 0)
        return rest;
    bytes = procedure->payload_fixed + (((uint64_t)size + 3) & ~3ull);
    return bytes > rest ? rest : (uint32_t)bytes; /* cut off: decoding will say so */
}

/* The word at `at` of the body, or 0. */
static uint32_t body_word(struct reader begin, uint32_t at)
{
    uint32_t word;
    if (at == 0 || reader_left(&begin) < (size_t)at + 4)
        return 0;
    begin.pos += at;
    return reader_u32(&begin, &word) < 0 ? 0 : word;
}

/* Such a request is never held up, by its client or by others, but for the next of a flood. */
static bool gives_back(const struct request *request, struct reader begin)
{
    const struct rpc_procedure *procedure = request->procedure;
    if (!(procedure->flags & RPC_GIVES_BACK) &&
        (procedure->gives_back_at == 0 ||
         body_word(begin, procedure->gives_back_at) != procedure->gives_back_if))
        return false;
    return request->pub.conn->giving_back < GIVING_BACK_MAX;
}

/* Waits until there is room for the request and its reply. */
static int request_enter(struct request *request, struct reader begin, uint32_t body,
                         uint32_t payload)
{
    struct rpc_conn *conn = request->pub.conn;
    struct door *door = &conn->server->door;
    uint64_t cost = REQUEST_COST + buf_room(payload);
    if (body > BODY_ROOM)
        cost += (uint64_t)body * BODY_COST;
    if (request->procedure) {
        uint32_t reply = request->procedure->reply_size
                             ? request->procedure->reply_size(begin)
                             : body_word(begin, request->procedure->reply_size_at);
        cost += buf_room(MIN(reply, (uint32_t)PAYLOAD_BYTES_MAX));
        request->gives_back = gives_back(request, begin);
    }
    if (door_is_crowded(door))
        doorman_call(conn->server);
    if (request->gives_back) {
        conn->giving_back++;
        door_pass(door, &conn->guest, cost);
    } else {
        int ret = door_enter(door, &conn->guest, cost);
        if (ret < 0)
            return ret;
    }
    request->cost = cost;
    return 0;
}

/* Memory for body and payload. */
static int request_land(struct request *request, struct reader begin, uint32_t rest,
                        struct conn_landing *landing)
{
    struct conn *conn = &request->pub.conn->conn;
    uint32_t bytes = body_bytes(request->procedure, begin, rest);
    if (bytes > REQUEST_BODY_BYTES_MAX || rest - bytes > PAYLOAD_BYTES_MAX) {
        conn->why = "a request is larger than we accept";
        return -E2BIG;
    }
    int ret = request_enter(request, begin, bytes, rest - bytes);
    if (ret < 0)
        return ret;
    if (bytes > BODY_ROOM)
        request->body_heap = malloc(bytes);
    if (bytes > BODY_ROOM && !request->body_heap)
        return -ENOMEM;
    if (rest > bytes)
        ret = payload_alloc(&request->pub.payload, rest - bytes);
    landing->body = request->body_heap ? request->body_heap : request->body_room;
    landing->body_bytes = bytes;
    landing->payload = rest > bytes ? &request->pub.payload : NULL;
    request->pub.body = reader_of(landing->body, bytes);
    return ret;
}

/* Who has not shaken hands has few questions to ask. */
static int check_stranger(struct rpc_conn *conn)
{
    unsigned limit = conn->server->config.stranger_requests_max;
    if (limit == 0 || !conn->is_stranger || conn->records < limit)
        return 0;
    conn->conn.why = "it goes on asking without a handshake";
    return -EACCES;
}

static int server_place(struct conn *base, uint8_t *prefix, uint32_t bytes, uint32_t record_bytes,
                        struct conn_landing *landing)
{
    struct reader r = reader_of(prefix, bytes);
    struct rpc_header header;
    int ret = check_stranger(conn_of(base));
    struct request *request = ret < 0 ? NULL : request_new(conn_of(base));
    if (!request)
        return ret < 0 ? ret : -ENOMEM;
    landing->token = request;
    request->pub.received_ns = atomic_load_explicit(&base->received_ns, memory_order_relaxed);
    ret = rpc_decode_call(&r, &header, &request->pub.cred);
    if (ret == -EBADMSG) {
        base->why = "a record is not an RPC call";
    } else {
        request->pub.xid = header.xid;
        request->pub.procedure = header.procedure;
        judge(request, &header, ret);
        landing->skip = (uint32_t)(r.pos - prefix);
        if (request->verdict == SERVE)
            ret = request_land(request, r, record_bytes - landing->skip, landing);
        else
            ret = request_enter(request, r, 0, 0);
    }
    if (ret < 0)
        base->ops->abandon(base, landing);
    else
        conn_of(base)->is_receiving = true;
    return ret;
}

static void server_abandon(struct conn *base, struct conn_landing *landing)
{
    struct request *request = landing->token;
    conn_of(base)->is_receiving = false;
    rpc_no_reply(&request->pub);
    request_unref(request);
}

/* --- running it ------------------------------------------------------------------------------- */

static void conn_live_drop(struct rpc_conn *conn)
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

/* false: it has no place (any more) that the next could have. */
static bool request_run(struct request *request)
{
    LIST_INSERT_HEAD(&request->pub.conn->begun, request, link);
    request->procedure->handler(&request->pub);
    assert(request->is_answered || request->is_kept); /* by rpc_reply_send, _error, _denied, or
                                                         rpc_no_reply */
    if (!request->is_kept) {
        LIST_REMOVE(request, link);
        input_free(request); /* the reply may have to wait for its reader */
    }
    bool has_place = request->has_place;
    request_unref(request);
    return has_place;
}

void rpc_request_keep(struct rpc_request *req)
{
    struct request *request = request_of(req);
    assert(!request->is_kept);
    request->is_kept = true;
    request->refs++;
    req->conn->live++;
    req->conn->blocking++;
    req->conn->server->blocking++;
}

void rpc_request_drop(struct rpc_request *req)
{
    struct request *request = request_of(req);
    struct rpc_conn *conn = req->conn; /* there while it is live */
    assert(request->is_kept && request->is_answered);
    LIST_REMOVE(request, link);
    request_unref(request);
    conn->blocking--;
    conn->server->blocking--;
    conn_live_drop(conn);
}

static struct request *backlog_take(struct rpc_conn *conn)
{
    struct request *request = conn->backlog;
    if (!request)
        return NULL;
    conn->backlog = request->next;
    if (!conn->backlog)
        conn->backlog_last = &conn->backlog;
    request->has_place = true;
    return request;
}

/* Serves one request, then those that waited for its place, unless it has left that. */
static void request_fiber(void *arg)
{
    struct request *request = arg;
    struct rpc_conn *conn = request->pub.conn; /* there while it is live */
    bool has_place = request_run(request);
    while (has_place && (request = backlog_take(conn))) {
        fiber_yield(); /* what is served without a wait would keep others from the lane */
        has_place = request_run(request);
    }
    *(has_place ? &conn->running : &conn->blocking) -= 1;
    *(has_place ? &conn->server->running : &conn->server->blocking) -= 1;
    conn_live_drop(conn);
}

static void blocking_fiber(void *arg)
{
    struct request *request = arg;
    struct rpc_conn *conn = request->pub.conn;
    request_run(request);
    conn->blocking--;
    conn->server->blocking--;
    conn_live_drop(conn);
}

static void giving_back_fiber(void *arg)
{
    struct request *request = arg;
    struct rpc_conn *conn = request->pub.conn;
    request_run(request);
    conn_live_drop(conn);
}

/* false: no fiber is left; the client hears it as a failure of the request. Limits make it rare.
 * What gives something back may not fail, or a lock would stay: its connection ends, and with it
 * what the client has; one that can come back says it again. */
static bool request_start(struct request *request, fiber_fn *fn)
{
    struct rpc_conn *conn = request->pub.conn;
    if (fiber_start(request->procedure->name, fn, request) == 0) {
        conn->live++;
        return true;
    }
    if (request->gives_back) {
        expel(conn, "no fiber is left to take back what it had");
        rpc_no_reply(&request->pub);
    } else {
        server_log(warn, conn->server, -ENOMEM, "refusing a %s of %s: no fiber is left",
                   request->procedure->name, conn->conn.peer);
        rpc_reply_error(&request->pub, RPC_SYSTEM_ERR);
    }
    request_unref(request);
    return false;
}

/* One of each connection always runs, so what waits for its place gets it. */
static bool below_limit(const struct rpc_conn *conn)
{
    const struct rpc_server *server = conn->server;
    unsigned limit = atomic_load_explicit(&server->outstanding_max, memory_order_relaxed);
    unsigned all = server->running;
    unsigned share = all < RPC_RUNNING_ALL_MAX ? (RPC_RUNNING_ALL_MAX - all) / RUNNING_SHARE : 0;
    return conn->running == 0 ||
           (conn->running < share && (limit == 0 || conn->running < limit));
}

static bool request_start_in_place(struct rpc_conn *conn, struct request *request)
{
    request->has_place = true;
    if (!request_start(request, request_fiber))
        return false;
    conn->running++;
    conn->server->running++;
    return true;
}

/* The backlog is as long as the door lets it grow: a ping may come behind it. */
static void request_admit(struct request *request)
{
    struct rpc_conn *conn = request->pub.conn;
    if (below_limit(conn)) {
        (void)request_start_in_place(conn, request); /* failed: it was answered */
        return;
    }
    *conn->backlog_last = request;
    conn->backlog_last = &request->next;
}

static bool may_block(const struct rpc_conn *conn)
{
    return conn->blocking < RPC_BLOCKING_MAX && conn->server->blocking < RPC_BLOCKING_ALL_MAX;
}

void rpc_request_step_aside(struct rpc_request *req)
{
    struct request *request = request_of(req), *next;
    struct rpc_conn *conn = req->conn;
    assert(lane_index(lane_self()) == conn->lane);
    if (!request->has_place || !may_block(conn))
        return;
    request->has_place = false;
    conn->running--;
    conn->server->running--;
    conn->blocking++;
    conn->server->blocking++;
    while ((next = backlog_take(conn)) && !request_start_in_place(conn, next))
        ; /* it was answered: the place is the next one's */
}

static void lock_refuse(struct request *request)
{
    struct rpc_conn *conn = request->pub.conn;
    if (!conn->was_refused_a_lock)
        conn_log(warn, conn, 0, "refusing locks of %s: too many wait already", conn->conn.peer);
    conn->was_refused_a_lock = true;
    if (conn->server->config.refuse)
        conn->server->config.refuse(&request->pub);
    else
        rpc_reply_error(&request->pub, RPC_SYSTEM_ERR);
    request_unref(request);
}

/* It may wait for an unlock that comes after it: so it never holds up its connection, and until it
 * is answered it is bounded by number, not by what the connection may hold. */
static void request_admit_blocking(struct request *request)
{
    struct rpc_conn *conn = request->pub.conn;
    if (!may_block(conn))
        return lock_refuse(request);
    if (!request->body_heap)
        request_charge(request, 0);
    if (request_start(request, blocking_fiber)) {
        conn->blocking++;
        conn->server->blocking++;
    }
}

static void request_refuse(struct request *request)
{
    if (request->verdict == IGNORE)
        rpc_no_reply(&request->pub);
    else if (request->verdict == DENY)
        rpc_reply_denied(&request->pub, request->reason);
    else
        rpc_reply_error(&request->pub, request->reason);
    request_unref(request);
}

static void server_deliver(struct conn *base, struct conn_landing *landing)
{
    struct request *request = landing->token;
    struct rpc_conn *conn = conn_of(base);
    conn->is_receiving = false;
    bool is_lock = request->verdict == SERVE && request->procedure->flags & RPC_BLOCKING;
    conn->records++;
    conn->records_of_turn += is_lock ? LOCK_RECORDS : 1;
    if (conn->records_of_turn >= RECORDS_PER_TURN) {
        conn->records_of_turn = 0;
        fiber_yield();
    }
    if (request->verdict != SERVE)
        request_refuse(request);
    else if (request->procedure->flags & RPC_INLINE)
        (void)request_run(request);
    else if (request->gives_back)
        (void)request_start(request, giving_back_fiber); /* failed: it was answered */
    else if (is_lock)
        request_admit_blocking(request);
    else
        request_admit(request);
}

/* The backlog of a connection that is gone: nobody waits for it. */
static void server_ended(struct conn *base)
{
    struct rpc_conn *conn = conn_of(base);
    struct request *request;
    while ((request = backlog_take(conn))) {
        rpc_no_reply(&request->pub);
        request_unref(request);
    }
    if (conn->server->config.disconnected)
        conn->server->config.disconnected(conn);
    conn_live_drop(conn);
}

static const struct conn_ops server_ops = { server_place, server_deliver, server_abandon,
                                            server_ended };

/* --- connections ------------------------------------------------------------------------------ */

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
    return conn->conn.tls ? tls_peer_name(conn->conn.tls) : NULL;
}

bool rpc_conn_was_named(const struct rpc_conn *conn)
{
    return conn->is_expelled || conn->conn.why;
}

int rpc_conn_creds(struct rpc_conn *conn, struct env_creds *ret_creds)
{
    HOLD(&conn->conn.mutex); /* the descriptor is not closed meanwhile */

    return conn->conn.fd < 0 ? -ENOTCONN : env_peer_creds(conn->conn.fd, ret_creds);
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
    int ret = conn->conn.fd < 0 ? -ENOTCONN : env_local_address(conn->conn.fd, &own);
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
    if (conn->conn.fd < 0)
        return false;
    if (env_transfer(conn->conn.fd, &transfer) < 0)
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
        (void)!rpc_callback(conn, RPC_CALLBACK_PROGRAM, RPC_CALLBACK_VERSION, CALLBACK_NULL, NULL,
                            0); /* without memory for it, the next second's must do */
}

static uint16_t port_of(const struct env_address *address)
{
    if (address->sockaddr.ss_family == AF_INET)
        return ntohs(((const struct sockaddr_in *)(const void *)&address->sockaddr)->sin_port);
    if (address->sockaddr.ss_family == AF_INET6)
        return ntohs(((const struct sockaddr_in6 *)(const void *)&address->sockaddr)->sin6_port);
    return 0;
}

static struct rpc_conn *conn_new(struct rpc_server *server, int fd, const struct env_address *peer)
{
    struct rpc_conn *conn = calloc(1, sizeof(*conn));
    if (!conn || conn_init(&conn->conn, fd, &server_ops, server->config.log,
                           server->config.name) < 0) {
        free(conn);
        (void)env_close(fd); /* nothing was sent */
        return NULL;
    }
    conn->server = server;
    conn->refs = 1;
    conn->live = 1;
    conn->address = *peer;
    conn->port = port_of(peer);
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
    return ret;
}

/* Its first steps, on its own lane: connected() before any request. */
static void conn_begin(void *arg)
{
    struct rpc_conn *conn = arg;
    struct rpc_server *server = conn->server;
    if (conn_shake_hands(conn) < 0) {
        conn_live_drop(conn);
        return;
    }
    if (server->config.connected)
        server->config.connected(conn);
    if (conn_start(&conn->conn, lane_self()) < 0) {
        server_log(warn, server, -ENOMEM, "cannot serve %s", conn->conn.peer);
        server_ended(&conn->conn);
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

static bool has_too_many_locked(const struct rpc_server *server, const struct env_address *address)
{
    const struct rpc_conn *conn;
    unsigned count = 0;
    if (server->conn_count < RPC_CONNECTIONS_PER_ADDRESS_MAX)
        return false;
    TAILQ_FOREACH (conn, &server->conns, link)
        count += same_host(&conn->address, address);
    return count >= RPC_CONNECTIONS_PER_ADDRESS_MAX;
}

/* Who has been silent for longest makes room for the next. */
static void expel_oldest_stranger_locked(struct rpc_server *server)
{
    struct rpc_conn *conn;
    TAILQ_FOREACH (conn, &server->conns, link)
        if (conn->is_stranger && conn_is_open(&conn->conn))
            return expel(conn, "too many others wait to shake hands, too");
}

static unsigned idlest_lane_locked(const struct rpc_server *server)
{
    unsigned lanes = lanes_count(), idlest = 0;
    if (server->lanes_max)
        lanes = MIN(lanes, server->lanes_max);
    for (unsigned i = 1; i < lanes; i++)
        if (server->lane_conns[i] < server->lane_conns[idlest])
            idlest = i;
    return idlest;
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
    conn->lane = idlest_lane_locked(server);
    server->lane_conns[conn->lane]++;
    TAILQ_INSERT_TAIL(&server->conns, conn, link);
    server->conn_count++;
    conn_tune(&conn->conn, &server->config.tcp);
    return 0;
}

static void grow_job(void *arg)
{
    lanes_grow(*(unsigned *)arg);
}

/* As many lanes as connections, up to lanes_max; asked for once, since they do not go away. */
static void grow_lanes(struct rpc_server *server)
{
    unsigned wanted;
    {
        HOLD(&server->mutex);
        wanted = MIN(server->lanes_max, server->conn_count + 1);
        if (wanted <= MAX(server->lanes_asked, 1u))
            return;
        server->lanes_asked = wanted;
    }
    if (wanted > lanes_count())
        hop(pool_default(), grow_job, &wanted);
}

struct rpc_conn *rpc_server_adopt(struct rpc_server *server, int fd, const struct env_address *peer)
{
    struct rpc_conn *conn = conn_new(server, fd, peer);
    if (!conn)
        return NULL;
    grow_lanes(server);
    int ret = conn_enlist(server, conn);
    if (ret < 0) {
        conn_log(warn, conn, ret, "refusing the connection from %s", conn->conn.peer);
        rpc_conn_unref(conn);
        return NULL;
    }
    doorman_call(server);
    rpc_conn_ref(conn);
    if (fiber_start_on(lane_get(conn->lane), "rpc-accepted", conn_begin, conn) < 0) {
        server_log(warn, server, -ENOMEM, "cannot serve %s", conn->conn.peer);
        conn_live_drop(conn);
    }
    return conn;
}

struct lane *rpc_conn_lane(const struct rpc_conn *conn)
{
    return lane_get(conn->lane);
}

/* --- the server ------------------------------------------------------------------------------- */

int rpc_server_new(const struct rpc_server_config *config, struct rpc_server **ret_server)
{
    struct rpc_server *server = calloc(1, sizeof(*server));
    if (!server)
        return -ENOMEM;
    server->config = *config;
    if (server->config.stranger_bytes_max == 0)
        server->config.stranger_bytes_max = RPC_STRANGER_BYTES_DEFAULT;
    server->outstanding_max = config->outstanding_max;
    server->refuse_insecure = config->refuse_insecure;
    server->lanes_max = config->lanes_max;
    door_init(&server->door, config->memory_max ? config->memory_max : DOOR_BYTES_DEFAULT);
    pthread_mutex_init(&server->mutex, NULL);
    TAILQ_INIT(&server->conns);
    fcond_init(&server->ended);
    fcond_init(&server->doorman);
    server->programs[server->program_count++] = &dump_program;
    *ret_server = server;
    return 0;
}

int rpc_server_register(struct rpc_server *server, const struct rpc_program *program)
{
    for (unsigned i = 0; i < server->program_count; i++)
        if (server->programs[i]->number == program->number &&
            server->programs[i]->version == program->version)
            return -EEXIST;
    if (server->program_count == PROGRAMS_MAX)
        return -E2BIG;
    server->programs[server->program_count++] = program;
    return 0;
}

static bool is_stopping(struct rpc_server *server)
{
    HOLD(&server->mutex);
    return server->stopping;
}

static void listen_end(struct listener *listener)
{
    struct rpc_server *server = listener->server;
    HOLD(&server->mutex);
    if (listener->fd >= 0)
        (void)env_close(TAKE_FD(listener->fd)); /* nothing was written to it */
    server->listeners_running--;
    fcond_wake_all(&server->ended);
}

static void accept_fiber(void *arg)
{
    struct listener *listener = arg;
    struct rpc_server *server = listener->server;
    while (!is_stopping(server)) {
        struct env_address peer;
        int fd = env_accept(listener->fd, &peer);
        if (fd >= 0) {
            rpc_conn_unref(rpc_server_adopt(server, fd, &peer));
            fiber_yield(); /* the next may be there already, and the next */
        } else if (!is_stopping(server)) {
            server_log(warn, server, fd, "cannot accept a connection: trying again");
            env_sleep(100 * NS_PER_MS); /* out of descriptors: others have to end first */
        }
    }
    listen_end(listener);
}

int rpc_server_listen(struct rpc_server *server, const struct env_address *address)
{
    AUTO_FD fd = env_listen(address, server->config.backlog ? server->config.backlog
                                                            : BACKLOG_DEFAULT);
    if (fd < 0)
        return fd;
    HOLD(&server->mutex);
    if (server->stopping || server->listener_count == LISTENERS_MAX)
        return server->stopping ? -ESHUTDOWN : -E2BIG;
    struct listener *listener = &server->listeners[server->listener_count];
    *listener = (struct listener){ .server = server, .fd = fd };
    int ret = fiber_start("rpc-accept", accept_fiber, listener);
    if (ret < 0)
        return ret;
    (void)TAKE_FD(fd);
    server->listener_count++;
    server->listeners_running++;
    return 0;
}

int rpc_server_address(struct rpc_server *server, struct env_address *ret_address)
{
    HOLD(&server->mutex);
    if (server->listener_count == 0)
        return -ENOENT;
    return env_local_address(server->listeners[0].fd, ret_address);
}

void rpc_server_stop(struct rpc_server *server)
{
    struct rpc_conn *conn;
    if (!server)
        return;
    HOLD(&server->mutex);
    server->stopping = true;
    for (unsigned i = 0; i < server->listener_count; i++)
        if (server->listeners[i].fd >= 0)
            (void)env_shutdown(server->listeners[i].fd); /* wakes its fiber */
    TAILQ_FOREACH(conn, &server->conns, link)
        conn_close(&conn->conn);
    fcond_wake_all(&server->doorman);
    while (server->listeners_running || server->conn_count || server->doorman_runs)
        fcond_wait(&server->ended, &server->mutex, "connections to end");
}

void rpc_server_free(struct rpc_server *server)
{
    if (!server)
        return;
    assert(!server->listeners_running && server->conn_count == 0); /* rpc_server_stop first */
    tls_config_unref(server->tls);
    door_fini(&server->door);
    pthread_mutex_destroy(&server->mutex);
    free(server);
}

void *rpc_server_arg(struct rpc_server *server)
{
    return server->config.arg;
}

void rpc_server_set_outstanding(struct rpc_server *server, unsigned outstanding_max)
{
    atomic_store(&server->outstanding_max, outstanding_max);
}

void rpc_server_set_insecure(struct rpc_server *server, bool refuse_insecure)
{
    atomic_store(&server->refuse_insecure, refuse_insecure);
}

void rpc_server_set_tls(struct rpc_server *server, struct tls_config *config)
{
    HOLD(&server->mutex);
    tls_config_unref(server->tls);
    server->tls = tls_config_ref(config);
}

void rpc_server_set_tcp(struct rpc_server *server, const struct env_tcp *tcp)
{
    struct rpc_conn *conn;
    HOLD(&server->mutex);
    server->config.tcp = *tcp;
    TAILQ_FOREACH (conn, &server->conns, link)
        conn_tune(&conn->conn, tcp);
}

void rpc_server_set_lanes(struct rpc_server *server, unsigned lanes_max)
{
    atomic_store(&server->lanes_max, lanes_max);
}

void rpc_server_get_stats(struct rpc_server *server, struct rpc_server_stats *ret_stats)
{
    HOLD(&server->mutex);
    *ret_stats = (struct rpc_server_stats){
        .connections = server->conn_count,
        .strangers = server->strangers,
        .running = server->running,
        .blocking = server->blocking,
        .held_bytes = server->door.held,
        .memory_max = server->door.bytes_max,
        .expelled = server->expelled,
    };
}

/* The connections are referenced first: fn may wait, or end one. */
void rpc_server_each(struct rpc_server *server, void (*fn)(struct rpc_conn *conn, void *arg),
                     void *arg)
{
    struct rpc_conn *conn, **conns;
    unsigned count = 0;
    hold_begin(&server->mutex);
    conns = calloc(server->conn_count + 1, sizeof(*conns));
    if (conns)
        TAILQ_FOREACH(conn, &server->conns, link)
            conns[count++] = rpc_conn_ref(conn);
    pthread_mutex_t *mutex = &server->mutex;
    hold_end(&mutex);
    for (unsigned i = 0; i < count; i++) {
        fn(conns[i], arg);
        rpc_conn_unref(conns[i]);
    }
    free(conns);
}

/* --- looking at what is a lane's own ---------------------------------------------------------- */

struct visit {
    struct rpc_server *server;
    void (*fn)(struct rpc_conn *conn, void *arg);
    void *arg;
    unsigned lane;
    bool is_done;
};

static void visit_lane(void *arg)
{
    struct visit *visit = arg;
    struct rpc_server *server = visit->server;
    struct rpc_conn *conn;
    HOLD(&server->mutex);
    TAILQ_FOREACH(conn, &server->conns, link)
        if (conn->lane == visit->lane)
            visit->fn(conn, visit->arg);
    visit->is_done = true;
    fcond_wake_all(&server->ended);
}

int rpc_server_visit(struct rpc_server *server, void (*fn)(struct rpc_conn *conn, void *arg),
                     void *arg)
{
    for (unsigned i = 0; i < lanes_count(); i++) {
        struct visit visit = { .server = server, .fn = fn, .arg = arg, .lane = i };
        int ret = fiber_start_on(lane_get(i), "rpc-visit", visit_lane, &visit);
        if (ret < 0)
            return ret;
        HOLD(&server->mutex);
        while (!visit.is_done)
            fcond_wait(&server->ended, &server->mutex, "a look at connections");
    }
    return 0;
}

void rpc_conn_each_request(struct rpc_conn *conn,
                           void (*fn)(const struct rpc_request *req, void *arg), void *arg)
{
    struct request *request;
    assert(lane_index(lane_self()) == conn->lane);
    LIST_FOREACH(request, &conn->begun, link)
        if (!request->is_answered)
            fn(&request->pub, arg);
}
