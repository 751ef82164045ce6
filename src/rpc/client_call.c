/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A call is referenced by its caller, by the table of outstanding calls (or by the reader, while
 * its answer lands), and by its message until that was sent. The client's mutex protects the table,
 * the current link and every call's state; it is held for a few lines, and before a connection's
 * mutex.
 *
 *   NEW --enter--> PENDING --place--> LANDING --deliver--> DONE
 *                     |                  `--- abandon ------^ -ENOTCONN
 *                     `--- disconnect, timeout, cancel -----^
 *
 * Whoever makes a call DONE takes its waiter and wakes it, both under the mutex; so a caller whose
 * own time came first and that finds its waiter gone has a wake to consume. A cancelled call with a
 * `late` hook stays in the table, without a waiter.
 *
 * A thread (a program's, with the library) has no waiter while it reads the connection itself, for
 * all; others are in line to go on when it has its answer. */
#include "rpc/client_parts.h"
#include "rpc/path/mtu.h"

#include <stdio.h>

#include "core/offload.h"
#include "core/slab.h"

enum {
    CALLBACK_BYTES_MAX = 1 << 20,
    CALLBACKS_WAITING_MAX = 8192,
};

static struct slab calls = SLAB_OF(struct call);
/* Deep: more than two writes to three replicas, or than one read from 4+2. */
static struct offload_transfers writes = { .deep_count = 7 }, reads = { .deep_count = 5 };

/* --- calls ------------------------------------------------------------------------------------ */

static void call_unref(struct call *call)
{
    if (!call || atomic_fetch_sub_explicit(&call->refs, 1, memory_order_acq_rel) != 1)
        return;
    conn_message_fini(&call->message);
    payload_fini(&call->pub.bulk);
    free(call->answer_heap);
    slab_put(&calls, call);
}

static void call_ref(struct call *call)
{
    atomic_fetch_add_explicit(&call->refs, 1, memory_order_relaxed);
}

static void message_done(struct conn_message *message)
{
    struct call *call = container_of(message, struct call, message);
    payload_fini(&message->payload); /* buffers go back now, the answer may take a while */
    if (call->has_borrowed) {
        HOLD(&call->pub.client->mutex);
        call->is_sent = true;
        if (call->sent_waiter)
            fiber_wake(TAKE(call->sent_waiter));
    }
    call_unref(call);
}

struct rpc_call *rpc_call_new(struct rpc_client *client, uint32_t program, uint32_t version,
                              uint32_t procedure, const struct rpc_cred *cred)
{
    struct call *call = slab_get(&calls);
    if (!call)
        return NULL;
    memset(&call->pub, 0, offsetof(struct rpc_call, bulk));
    call->pub.bulk.segs = call->pub.bulk.bytes = 0;
    call->pub.accept = 0;
    call->pub.client = client;
    memset((char *)call + offsetof(struct call, next), 0,
           offsetof(struct call, message) - offsetof(struct call, next));
    call->refs = 1;
    conn_message_init(&call->message, message_done);
    rpc_encode_call(&call->message.head, 0, program, version, procedure, cred);
    return &call->pub;
}

struct writer *rpc_call_writer(struct rpc_call *call)
{
    return &call_of(call)->message.head;
}

void rpc_call_add_payload(struct rpc_call *pub, const struct payload *payload)
{
    struct call *call = call_of(pub);
    assert(call->state == CALL_NEW && call->message.payload.segs == 0);
    payload_ref(&call->message.payload, payload);
    for (uint32_t i = 0; i < payload->segs; i++)
        call->has_borrowed |= !payload->buf[i];
}

void rpc_call_set_flow(struct rpc_call *pub, uint64_t flow)
{
    call_of(pub)->message.flow = flow;
}

void rpc_call_land(struct rpc_call *pub, const struct payload *landing)
{
    assert(!pub->until_ns && !pub->late && landing->bytes >= pub->bulk_max);
    payload_ref(&pub->bulk, landing);
    payload_truncate(&pub->bulk, pub->bulk_max);
}

void rpc_call_free(struct rpc_call *call)
{
    if (call)
        call_unref(call_of(call));
}

/* --- the table -------------------------------------------------------------------------------- */

static struct call **bucket_of(struct rpc_client *client, uint32_t xid)
{
    return &client->buckets[xid & (BUCKETS - 1)];
}

/* Into the table, which references it; gives it its xid. */
void rpc_table_add_locked(struct rpc_client *client, struct link *link, struct call *call)
{
    call->xid = client->next_xid++;
    call->link = link;
    call->state = CALL_PENDING;
    call->started_ns = env_now_ns();
    call->next = *bucket_of(client, call->xid);
    *bucket_of(client, call->xid) = call;
    call_ref(call);
    client->outstanding++;
    client->frames += !call->is_ping;
    if (!call->is_ping && link->is_unwatched)
        fcond_wake_all(&link->watch);
}

/* Out of the table; its reference is the caller's now. */
void rpc_table_remove_locked(struct rpc_client *client, struct call *call)
{
    struct call **at = bucket_of(client, call->xid);
    while (*at != call)
        at = &(*at)->next;
    *at = call->next;
    client->outstanding--;
    client->frames -= !call->is_ping;
    if (client->is_resting && client->outstanding == 0 && client->link)
        fcond_wake_all(&client->link->watch); /* it drops its timer */
}

static struct call *table_find_locked(struct rpc_client *client, const struct link *link,
                                      uint32_t xid)
{
    struct call *call = *bucket_of(client, xid);
    while (call && (call->xid != xid || call->link != link))
        call = call->next;
    return call;
}

static void late_fiber(void *arg)
{
    struct call *call = arg;
    struct rpc_client *client = call->pub.client;
    call->pub.late(&call->pub, call->late_result);
    call_unref(call);
    HOLD(&client->mutex);
    client->lates--;
    fcond_wake_all(&client->link_ended);
}

static void ping_done_locked(struct call *call)
{
    struct rpc_client *client = call->pub.client;
    uint64_t now = env_now_ns();
    call->link->ping_in_flight = false;
    call->link->ping_due_ns = now + client->ping_timeout_ns;
    client->last_ping_ns = now - call->started_ns;
}

static void line_leave_locked(struct call *call)
{
    if (call->is_in_line)
        TAILQ_REMOVE(&call->pub.client->line, call, in_line);
    call->is_in_line = false;
}

/* The call, out of the table, is through. Takes over the reference that the table had. */
void rpc_call_finish_locked(struct call *call, int result)
{
    call->state = CALL_DONE;
    if (call->is_ping)
        ping_done_locked(call);
    call->link = NULL;
    line_leave_locked(call);
    if (call->waiter || call->is_guest) {
        call->result = result;
        if (call->waiter)
            fiber_wake(TAKE(call->waiter));
    } else if (call->is_late) {
        call->late_result = result;
        if (fiber_start("rpc-late", late_fiber, call) == 0) {
            call->pub.client->lates++;
            return; /* with the reference */
        }
        client_log(warn, call->pub.client, -ENOMEM, "cannot process a late reply");
    }
    call_unref(call);
}

/* The caller gives up: an answer is dropped, or goes to late (when there may be one). */
static void call_abandon_locked(struct call *call, bool is_answer_possible)
{
    call->waiter = NULL;
    call->is_late = call->pub.late && is_answer_possible;
    if (call->state != CALL_PENDING || call->is_late)
        return;
    rpc_table_remove_locked(call->pub.client, call);
    call->state = CALL_DONE;
    call_unref(call);
}

/* --- a call's run ----------------------------------------------------------------------------- */

static int call_enter(struct call *call, struct link *link)
{
    struct rpc_client *client = call->pub.client;
    HOLD(&client->mutex);
    if (client->link != link || link->ended)
        return -ENOTCONN;
    if (call->is_cancelled)
        return -EINTR;
    if (!call->is_alone && !call->is_guest)
        call->waiter = fiber_here();
    call->is_late = call->is_alone && call->pub.late;
    rpc_table_add_locked(client, link, call);
    writer_patch_u32(&call->message.head, XID_OFFSET, call->xid);
    return 0;
}

/* What the waiter has to do when it stops waiting on its own account. */
static int call_give_up(struct call *call, int ret)
{
    bool was_woken;
    hold_begin(&call->pub.client->mutex);
    was_woken = !call->waiter;
    if (!was_woken)
        call_abandon_locked(call, ret == -ETIMEDOUT);
    client_unhold(call->pub.client);
    if (!was_woken)
        return ret;
    fiber_park("rpc answer"); /* the wake is there already */
    return call->result;
}

static int call_wait(struct call *call)
{
    if (!call->pub.until_ns) {
        fiber_park("rpc answer");
        return call->result;
    }
    int ret = fiber_park_until("rpc answer", call->pub.until_ns);
    return ret < 0 ? call_give_up(call, ret) : call->result;
}

/* The caller's borrowed memory must not be read after it has its answer. */
static void wait_sent(struct call *call, struct link *link)
{
    if (!call->has_borrowed || conn_unsend(&link->conn, &call->message))
        return;
    hold_begin(&call->pub.client->mutex);
    bool is_sent = call->is_sent;
    if (!is_sent)
        call->sent_waiter = fiber_here();
    client_unhold(call->pub.client);
    if (!is_sent)
        fiber_park("rpc send");
}

/* --- threads ---------------------------------------------------------------------------------- */

/* Into the line, unless the answer has come. */
static bool line_enter(struct call *call)
{
    struct rpc_client *client = call->pub.client;
    HOLD(&client->mutex);
    if (call->state == CALL_DONE)
        return false;
    call->may_read = false;
    TAILQ_INSERT_TAIL(&client->line, call, in_line);
    call->is_in_line = true;
    call->waiter = fiber_here();
    return true;
}

/* Out of it, to read. A wake that came meanwhile is consumed. */
static void line_leave(struct call *call)
{
    hold_begin(&call->pub.client->mutex);
    bool was_woken = !TAKE(call->waiter);
    line_leave_locked(call);
    client_unhold(call->pub.client);
    if (was_woken)
        fiber_park("rpc answer");
}

static bool call_is_done(struct call *call)
{
    HOLD(&call->pub.client->mutex);
    return call->state == CALL_DONE;
}

/* Who has read, or was asked to, and leaves: the next thread goes on, or the reader's fiber. */
static void reading_pass_on(struct rpc_client *client, struct link *link)
{
    hold_begin(&client->mutex);
    struct call *next = TAILQ_FIRST(&client->line);
    bool is_awaited = client->outstanding > 0;
    if (next) {
        line_leave_locked(next);
        next->may_read = true;
        fiber_wake(TAKE(next->waiter));
    }
    client_unhold(client);
    if (!next && is_awaited)
        conn_read_resume(&link->conn);
}

static void guest_read(struct call *call, struct link *link)
{
    int ret = 0;
    call->may_read = false; /* taken */
    while (ret == 0 && !call_is_done(call))
        ret = conn_read(&link->conn);
    conn_read_end(&link->conn);
    reading_pass_on(call->pub.client, link);
}

/* Reads until the answer is there, or waits while somebody else does. */
static int guest_wait(struct call *call, struct link *link)
{
    while (line_enter(call)) {
        if (conn_read_begin(&link->conn)) {
            line_leave(call);
            guest_read(call, link);
        } else {
            fiber_park("rpc answer");
        }
    }
    if (call->may_read) /* which the answer made needless */
        reading_pass_on(call->pub.client, link);
    return call->result;
}

/* Who may give up must be woken, and cannot read meanwhile. */
static bool may_read(const struct call *call, struct link *link)
{
    return !lane_self() && !call->pub.until_ns && !call->pub.late && conn_share(&link->conn);
}

/* Sends the entered call and waits for its end. */
static int call_exchange(struct call *call, struct link *link)
{
    const uint32_t bytes = MAX(call->message.payload.bytes, call->pub.bulk_max);
    struct offload_transfers *transfers = call->pub.bulk_max ? &reads : &writes;
    offload_transfer_begin(transfers, bytes);
    call_ref(call); /* the message's */
    int ret = call->is_guest ? conn_send_here(&link->conn, &call->message)
                             : conn_send(&link->conn, &call->message);
    if (call->is_guest)
        ret = guest_wait(call, link); /* a closing link fails it */
    else
        ret = ret < 0 ? call_give_up(call, ret) : call_wait(call);
    wait_sent(call, link);
    offload_transfer_end(transfers, bytes);
    return ret;
}

int rpc_call_run(struct rpc_call *pub)
{
    struct call *call = call_of(pub);
    AUTO(link) link = client_link(pub->client);
    assert(call->state == CALL_NEW);
    if (!link || (pub->generation && pub->generation != link->generation))
        return -ENOTCONN;
    if (!writer_ok(&call->message.head))
        return -ENOMEM;
    int ret = pub->bulk_max && !pub->bulk.bytes ? payload_alloc(&pub->bulk, pub->bulk_max) : 0;
    call->is_guest = may_read(call, link);
    if (ret == 0)
        ret = conn_wait_room(&link->conn);
    if (ret == 0)
        ret = call_enter(call, link);
    return ret == 0 ? call_exchange(call, link) : ret;
}

int rpc_call_send(struct rpc_call *pub)
{
    struct call *call = call_of(pub);
    AUTO(link) link = client_link(pub->client);
    int ret = -ENOTCONN;
    assert(!call->has_borrowed && !pub->bulk_max); /* nobody waits for these */
    call->is_alone = true;
    call->message.may_linger = pub->may_linger;
    if (link && (!pub->generation || pub->generation == link->generation))
        ret = writer_ok(&call->message.head) ? call_enter(call, link) : -ENOMEM;
    if (ret == 0) {
        call_ref(call);                               /* the message's */
        (void)conn_send(&link->conn, &call->message); /* closing: its end fails the call */
    }
    call_unref(call);
    return ret;
}

bool rpc_call_was_sent(const struct rpc_call *pub)
{
    return container_of(pub, const struct call, pub)->state != CALL_NEW;
}

uint32_t rpc_call_xid(const struct rpc_call *pub)
{
    return container_of(pub, const struct call, pub)->xid;
}

bool rpc_call_is_late(const struct rpc_call *pub)
{
    return container_of(pub, const struct call, pub)->is_late;
}

void rpc_call_cancel(struct rpc_call *pub)
{
    struct call *call = call_of(pub);
    HOLD(&pub->client->mutex);
    call->is_cancelled = true;
    if (!call->waiter)
        return;
    struct fiber *waiter = call->waiter;
    line_leave_locked(call);
    call->result = -EINTR;
    call_abandon_locked(call, true);
    fiber_wake(waiter);
}

/* --- receiving -------------------------------------------------------------------------------- */

static struct link *link_of(struct conn *conn)
{
    return container_of(conn, struct link, conn);
}

/* Which of rest bytes are the body's; the others are bulk. */
static uint32_t answer_body_bytes(const struct rpc_call *call, struct reader begin, uint32_t rest)
{
    uint32_t size;
    uint64_t bytes;
    if (!call->bulk_fixed || reader_left(&begin) < (size_t)call->bulk_size_at + 4)
        return rest;
    begin.pos += call->bulk_size_at;
    if (reader_u32(&begin, &size) < 0)
        return rest;
    bytes = call->bulk_fixed + (((uint64_t)size + 3) & ~3ull);
    return bytes > rest ? rest : (uint32_t)bytes;
}

static int answer_land(struct call *call, struct reader begin, uint32_t rest, struct conn *conn,
                       struct conn_landing *landing)
{
    uint32_t bytes = answer_body_bytes(&call->pub, begin, rest);
    if (bytes > CONN_BODY_BYTES_MAX || rest - bytes > call->pub.bulk_max) {
        conn->why = "a reply is larger than requested";
        return -E2BIG;
    }
    if (bytes > ANSWER_ROOM)
        call->answer_heap = malloc(bytes);
    if (bytes > ANSWER_ROOM && !call->answer_heap)
        return -ENOMEM;
    if (call->pub.bulk_max)
        payload_truncate(&call->pub.bulk, rest - bytes);
    landing->body = call->answer_heap ? call->answer_heap : call->answer_room;
    landing->body_bytes = bytes;
    landing->payload = rest > bytes ? &call->pub.bulk : NULL;
    call->pub.body = reader_of(landing->body, bytes);
    return 0;
}

/* The call that an answer is for, marked as landing; NULL: nobody waits for it any more. */
static struct call *answer_claim(struct link *link, uint32_t xid)
{
    HOLD(&link->client->mutex);
    struct call *call = table_find_locked(link->client, link, xid);
    if (!call)
        return NULL;
    rpc_table_remove_locked(link->client, call);
    call->state = CALL_LANDING;
    return call;
}

static void answer_finish(struct call *call, int result)
{
    struct rpc_client *client = call->pub.client;
    HOLD(&client->mutex);
    rpc_call_finish_locked(call, result);
}

static int answer_place(struct link *link, struct reader r, uint32_t record_bytes,
                        struct conn_landing *landing)
{
    uint8_t *begin = r.pos;
    uint32_t xid;
    int accept = 0, ret = rpc_decode_reply(&r, &xid, &accept);
    if (ret == -EBADMSG) {
        link->conn.why = "a record is not an RPC reply";
        return ret;
    }
    struct call *call = answer_claim(link, xid);
    landing->token = call;
    if (!call)
        return link->client->config.is_bulk ? -EBADMSG : 0;
    if (ret < 0) {
        call->pub.accept = accept;
        return 0; /* no body: deliver says -EREMOTEIO */
    }
    landing->skip = (uint32_t)(r.pos - begin);
    ret = answer_land(call, r, record_bytes - landing->skip, &link->conn, landing);
    if (ret < 0)
        answer_finish(call, -ENOTCONN);
    return ret;
}

static int callback_place(struct link *link, struct reader r, uint32_t record_bytes,
                          struct conn_landing *landing)
{
    uint8_t *begin = r.pos;
    struct rpc_header header;
    struct rpc_cred cred;
    int ret = rpc_decode_call(&r, &header, &cred);
    if (ret == -EACCES || link->client->config.is_bulk)
        ret = -EBADMSG;
    uint32_t skip = (uint32_t)(r.pos - begin), bytes = record_bytes - skip;
    if (ret == 0 && (bytes > CALLBACK_BYTES_MAX || link->callback_count >= CALLBACKS_WAITING_MAX))
        ret = -E2BIG;
    if (ret < 0) {
        link->conn.why = ret == -E2BIG ? "too many or too large callbacks" : "an invalid callback";
        return ret;
    }
    struct callback *callback = malloc(sizeof(*callback) + bytes);
    if (!callback)
        return -ENOMEM;
    *callback = (struct callback){ .header = header, .bytes = bytes };
    *landing = (struct conn_landing){
        .skip = skip, .body = callback->body, .body_bytes = bytes, .token = callback
    };
    return 0;
}

static bool is_callback(const struct conn_landing *landing)
{
    const struct callback *callback = landing->token;
    return landing->body && landing->body == callback->body;
}

static int client_place(struct conn *conn, uint8_t *prefix, uint32_t bytes, uint32_t record_bytes,
                        struct conn_landing *landing)
{
    struct reader r = reader_of(prefix, bytes), peek = r;
    uint32_t xid, type;
    if (reader_u32(&peek, &xid) < 0 || reader_u32(&peek, &type) < 0) {
        conn->why = "a record without a header";
        return -EBADMSG;
    }
    int ret = type == 0 ? callback_place(link_of(conn), r, record_bytes, landing)
                        : answer_place(link_of(conn), r, record_bytes, landing);
    link_of(conn)->is_receiving = ret == 0;
    return ret;
}

/* NULL: there is none, and nobody looks any more. */
static struct callback *callback_take(struct link *link)
{
    HOLD(&link->client->mutex);
    struct callback *callback = link->callbacks;
    link->callbacks_run = callback != NULL;
    if (!callback)
        return NULL;
    link->callbacks = callback->next;
    if (!link->callbacks)
        link->callbacks_last = &link->callbacks;
    link->callback_count--;
    return callback;
}

static void callbacks_fiber(void *arg)
{
    struct link *link = arg;
    struct rpc_client *client = link->client;
    struct callback *callback;
    while ((callback = callback_take(link))) {
        struct reader body = reader_of(callback->body, callback->bytes);
        if (client->config.callback)
            client->config.callback(client, &callback->header, &body);
        free(callback);
    }
    rpc_link_unref(link);
}

static void callback_deliver(struct link *link, struct callback *callback)
{
    HOLD(&link->client->mutex);
    *link->callbacks_last = callback;
    link->callbacks_last = &callback->next;
    link->callback_count++;
    if (link->callbacks_run ||
        fiber_start_on(link->conn.lane, "rpc-callbacks", callbacks_fiber, link) < 0)
        return; /* the next one tries again */
    link->callbacks_run = true;
    link_ref(link);
}

static void client_deliver(struct conn *conn, struct conn_landing *landing)
{
    link_of(conn)->is_receiving = false;
    if (is_callback(landing))
        callback_deliver(link_of(conn), landing->token);
    else if (landing->token)
        answer_finish(landing->token, landing->body ? 0 : -EREMOTEIO);
}

static void client_abandon(struct conn *conn, struct conn_landing *landing)
{
    (void)conn;
    if (is_callback(landing))
        free(landing->token);
    else if (landing->token)
        answer_finish(landing->token, -ENOTCONN);
}

void rpc_table_fail_locked(struct rpc_client *client, const struct link *link)
{
    for (unsigned i = 0; i < BUCKETS; i++) {
        for (struct call *next, *call = client->buckets[i]; call; call = next) {
            next = call->next;
            if (call->link != link)
                continue;
            rpc_table_remove_locked(client, call);
            rpc_call_finish_locked(call, -ENOTCONN);
        }
    }
}

/* Whether this end has given up on a silent peer, or the peer has closed without seeing a ping. */
static bool has_stalled(struct conn *conn)
{
    const struct link *link = link_of(conn);
    const int reason = conn_reason(conn);
    const uint64_t received_ns = conn->received_ns;

    HOLD(&link->client->mutex);
    return (reason == -ECANCELED || reason == -ETIMEDOUT || link->ping_in_flight) &&
           env_now_ns() >= received_ns + LINK_STALL_NS;
}

static void client_ended(struct conn *conn)
{
    struct link *link = link_of(conn);
    struct rpc_client *client = link->client;
    if (has_stalled(conn)) {
        const struct env_address address = rpc_client_address(client);
        mtu_suspect(&address);
    }
    hold_begin(&client->mutex);
    link->ended = true;
    if (conn->why)
        snprintf(client->why, sizeof(client->why), "%s", conn->why);
    if (client->link == link)
        client->link = NULL;
    rpc_table_fail_locked(client, link);
    fcond_wake_all(&link->watch);
    client_unhold(client);
    if (client->config.disconnected)
        client->config.disconnected(client);
    rpc_link_unref(link);
}

const struct conn_ops rpc_client_conn_ops = { client_place, client_deliver, client_abandon,
                                              client_ended };
