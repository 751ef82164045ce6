/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A request's way from its first bytes to its reply.
 *
 *   reader: place -> deliver -> [inline: handler] [error: reply] [below the limit: a new fiber]
 *                               [at the limit: backlog, which the fibers that finish take from]
 *
 * The reader waits in `place` alone, at the door, and keeps up the connection meanwhile. */
#include "rpc/server_parts.h"

#include <stdatomic.h>

#include "core/offload.h"
#include "core/slab.h"

enum {
    BODY_ROOM = 1024,
    REQUEST_BODY_BYTES_MAX = (4 << 20) + (64 << 10), /* a dict at its limit and more */
    REQUEST_COST = 16 * 1024, /* of memory: the struct, and the stack that is used meanwhile */
    BODY_COST = 3,            /* times a body's bytes: itself, and what is made of it */
    COST_STEP = 16 * 1024,    /* less than this is not worth correcting */
    GIVING_BACK_MAX = 64,     /* of such requests of a connection pass every limit at a time */
    RECORDS_PER_YIELD = 64,   /* then others run, however fast a peer sends */
    LOCK_RECORDS = 8,         /* a lock is worth so many: it may have to look at all waiters */
    RUNNING_SHARE = 4,
    INSECURE_PORT_MIN = 1024,
};

enum verdict {
    SERVE,
    REFUSE,
    DENY,
    IGNORE
};

struct request {
    struct rpc_request pub; /* first */
    struct request *next;   /* in the backlog */
    const struct rpc_procedure *procedure;
    enum verdict verdict;
    uint32_t reason;        /* enum rpc_accept or rpc_auth_stat, by verdict */
    uint32_t known_version; /* reported with RPC_PROG_MISMATCH */
    bool is_answered, is_begun, is_kept, gives_back, has_short_prefix;
    bool has_place;          /* among those of its connection that run */
    _Atomic unsigned refs;   /* the handler's and the reply's; the keeper's */
    uint64_t cost;           /* counted by the door */
    uint32_t transfer_bytes; /* of its payload or its reply's */
    uint8_t *body_heap;
    struct conn_message reply;
    LIST_ENTRY(request) link; /* its handler runs, or it is kept */
    uint8_t body_room[BODY_ROOM];
};
static struct slab requests = SLAB_OF(struct request);
static struct offload_transfers transfers = { .deep_count = 7, .is_server = true };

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
    offload_transfer_end(&transfers, request->transfer_bytes);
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
    request->reply.may_linger = request->procedure && (request->procedure->flags & RPC_LINGERS);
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

void rpc_reply_set_flow(struct rpc_request *req, uint64_t flow)
{
    request_of(req)->reply.flow = flow;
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
    request->cost = request->transfer_bytes = 0;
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

/* The most payload that the reply can have. A transport may show less than the usual prefix: a peer
 * that hides the size that way is charged the maximum. */
static uint32_t reply_bytes_max(const struct request *request, struct reader begin, uint32_t body)
{
    const struct rpc_procedure *procedure = request->procedure;
    if (!procedure->reply_size && !procedure->reply_size_at)
        return 0;
    if (request->has_short_prefix && reader_left(&begin) < body)
        return PAYLOAD_BYTES_MAX;
    uint32_t bytes = procedure->reply_size ? procedure->reply_size(begin)
                                           : body_word(begin, procedure->reply_size_at);
    return MIN(bytes, (uint32_t)PAYLOAD_BYTES_MAX);
}

/* Waits until there is room for the request and its reply. */
static int request_enter(struct request *request, struct reader begin, uint32_t body,
                         uint32_t payload)
{
    struct rpc_conn *conn = request->pub.conn;
    struct door *door = &conn->server->door;
    uint64_t cost = REQUEST_COST + buf_room(payload);
    uint32_t reply = 0;
    if (body > BODY_ROOM)
        cost += (uint64_t)body * BODY_COST;
    if (request->procedure) {
        reply = reply_bytes_max(request, begin, body);
        cost += buf_room(reply);
        request->gives_back = gives_back(request, begin);
    }
    if (door_is_crowded(door))
        rpc_reaper_start(conn->server);
    if (request->gives_back) {
        conn->giving_back++;
        door_pass(door, &conn->guest, cost);
    } else {
        int ret = door_enter(door, &conn->guest, cost);
        if (ret < 0)
            return ret;
    }
    request->cost = cost;
    request->transfer_bytes = MAX(payload, reply);
    offload_transfer_begin(&transfers, request->transfer_bytes);
    return 0;
}

/* Memory for body and payload. */
static int request_land(struct request *request, struct reader begin, uint32_t rest,
                        struct conn_landing *landing)
{
    struct conn *conn = &request->pub.conn->conn;
    uint32_t bytes = body_bytes(request->procedure, begin, rest);
    if (bytes > REQUEST_BODY_BYTES_MAX || rest - bytes > PAYLOAD_BYTES_MAX) {
        conn->why = "a request exceeds the size limit";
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
    conn->conn.why = "it sent too many requests without a handshake";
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
    request->has_short_prefix = bytes < MIN(record_bytes, (uint32_t)CONN_PREFIX_BYTES);
    request->pub.received_ns = atomic_load_explicit(&base->received_ns, memory_order_relaxed);
    ret = rpc_decode_call(&r, &header, &request->pub.cred);
    if (ret == -EBADMSG) {
        base->why = "a record is not an RPC call";
    } else {
        request->pub.xid = header.xid;
        request->pub.procedure = header.procedure;
        judge(request, &header, ret);
        landing->skip = (uint32_t)(r.pos - prefix);
        if (conn_of(base)->only_program && request->pub.program != conn_of(base)->only_program)
            ret = -EACCES;
        else if (request->verdict == SERVE)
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
    rpc_conn_live_drop(conn);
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
    rpc_conn_live_drop(conn);
}

static void blocking_fiber(void *arg)
{
    struct request *request = arg;
    struct rpc_conn *conn = request->pub.conn;
    request_run(request);
    conn->blocking--;
    conn->server->blocking--;
    rpc_conn_live_drop(conn);
}

static void giving_back_fiber(void *arg)
{
    struct request *request = arg;
    struct rpc_conn *conn = request->pub.conn;
    request_run(request);
    rpc_conn_live_drop(conn);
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
        rpc_conn_expel(conn, "no fiber is available to release its resources");
        rpc_no_reply(&request->pub);
    } else {
        server_log(warn, conn->server, -ENOMEM, "refusing a %s from %s: no fiber is available",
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
    return conn->running == 0 || (conn->running < share && (limit == 0 || conn->running < limit));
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
        conn_log(warn, conn, 0, "refusing locks from %s: too many are blocked already",
                 conn->conn.peer);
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
    conn->records_since_yield += is_lock ? LOCK_RECORDS : 1;
    if (conn->records_since_yield >= RECORDS_PER_YIELD) {
        conn->records_since_yield = 0;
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
    rpc_lanes_balance(conn);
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
    rpc_conn_live_drop(conn);
}

const struct conn_ops rpc_server_conn_ops = { server_place, server_deliver, server_abandon,
                                              server_ended };

void rpc_conn_each_request(struct rpc_conn *conn,
                           void (*fn)(const struct rpc_request *req, void *arg), void *arg)
{
    struct request *request;
    assert(lane_index(lane_self()) == conn->lane);
    LIST_FOREACH(request, &conn->begun, link)
    if (!request->is_answered)
        fn(&request->pub, arg);
}
