/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/conn.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>

#include "core/env_zero_copy.h"
#include "rpc/conn_flows.h"
#include "rpc/conn_offload.h"
#include "rpc/flood.h"

#define LAST_FRAGMENT 0x80000000u
#define TLS_HANDSHAKE 0x1603 /* its record's type and major version; a mark's would be 369 MB */
#define TLS_ALERT 0x1503     /* what a server says to who does not speak it */

enum { RECORD_MARK_BYTES = 4, LANDING_IOVS = PAYLOAD_SEGS_MAX + 1 };
enum {
    GUEST_SENDS_MAX = 4, /* that a thread makes for others */
    READS_AT_ONCE = 64,
    TURNS_AT_ONCE = 64,
    LARGE_BYTES = 128 << 10, /* such a record is worked on before the next one is received */
    LINGER_BYTES_MAX = 16 * CONN_MESSAGE_COST,
    FRAGMENTS_MAX = 256, /* of a record: empty ones would never end it */
    REST_MS = 20,        /* after this the reader looks whether threads still come */
};

/* --- the end ---------------------------------------------------------------------------------- */

/* The first reason counts. */
static void conn_end(struct conn *conn, int reason)
{
    HOLD(&conn->mutex);
    if (conn->closing)
        return;
    conn->closing = true;
    conn->reason = reason;
    if (conn->transport.ops)
        conn->transport.ops->shutdown(&conn->transport); /* wakes the reader */
    struct fiber *idle = TAKE(conn->sender), *resting = TAKE(conn->reader);
    if (idle)
        fiber_wake(idle);
    if (resting)
        fiber_wake(resting);
    fcond_wake_all(&conn->changed);
}

/* --- messages --------------------------------------------------------------------------------- */

void conn_message_init(struct conn_message *message, void (*done)(struct conn_message *message))
{
    message->next = NULL;
    message->done = done;
    message->may_linger = false;
    message->flow = message->finish = 0;
    message->payload.segs = 0;
    message->payload.bytes = 0;
    message->head = writer_into(message->room, sizeof(message->room));
    writer_u32(&message->head, 0);
}

void conn_message_fini(struct conn_message *message)
{
    writer_fini(&message->head);
    payload_fini(&message->payload);
}

static uint64_t message_bytes(const struct conn_message *message)
{
    return (uint64_t)message->head.used + message->payload.bytes;
}

/* What it holds while it waits: a peer that reads no answers would else queue millions of tiny
 * ones. */
static uint64_t message_cost(const struct conn_message *message)
{
    return message_bytes(message) + CONN_MESSAGE_COST;
}

static uint64_t queue_bytes_max(const struct conn *conn)
{
    return conn->record_bytes_max < CONN_RECORD_BYTES_MAX ? CONN_STRANGER_QUEUE_BYTES_MAX
                                                          : CONN_QUEUE_BYTES_MAX;
}

/* --- sending ---------------------------------------------------------------------------------- */

/* Moves messages from the queue to a list of their own, as many as one send takes. */
static struct conn_message *take_batch_locked(struct conn *conn)
{
    struct conn_message *first = conn->queue, *last = NULL;
    const uint64_t bytes_max = conn->is_fair ? conn->turn_bytes : CONN_SEND_BYTES_MAX;
    uint64_t bytes = 0;
    unsigned iovs = 0;
    for (struct conn_message *m = first; m; last = m, m = m->next) {
        iovs += 1 + m->payload.segs;
        bytes += message_bytes(m);
        if (last && (iovs > CONN_SEND_IOVS_MAX || bytes > bytes_max))
            break;
        conn_probe_locked(conn, m);
    }
    conn->finish = last->finish;
    conn->linger_until_ns = 0;
    conn->queue = last->next;
    if (!conn->queue)
        conn->queue_last = &conn->queue;
    last->next = NULL;
    return first;
}

static uint64_t gather(const struct conn_message *batch, struct iovec *iov, bool *is_bulk,
                       int *ret_count, uint64_t *ret_cost)
{
    uint64_t bytes = 0, cost = 0;
    int count = 0;
    for (const struct conn_message *m = batch; m; m = m->next) {
        is_bulk[count] = false;
        iov[count++] = (struct iovec){ m->head.data, m->head.used };
        for (uint32_t i = 0; i < m->payload.segs; i++) {
            is_bulk[count] = m->payload.bytes >= TRANSPORT_BULK_BYTES_MIN;
            iov[count++] = m->payload.iov[i];
        }
        bytes += message_bytes(m);
        cost += message_cost(m);
    }
    *ret_count = count;
    *ret_cost = cost;
    return bytes;
}

/* The encryption makes a copy: payload buffers are shared, by readers of the same page too. */
static ssize_t send_encrypted(struct conn *conn, const struct conn_message *batch)
{
    struct iovec iov[1 + PAYLOAD_SEGS_MAX];
    int ret = 0;
    for (const struct conn_message *m = batch; m && ret == 0; m = m->next) {
        iov[0] = (struct iovec){ m->head.data, m->head.used };
        memcpy(iov + 1, m->payload.iov, m->payload.segs * sizeof(iov[0]));
        ret = tls_write(conn->tls, iov, 1 + (int)m->payload.segs);
    }
    return ret < 0 ? ret : tls_flush(conn->tls);
}

static void finish_batch(struct conn_message *batch)
{
    for (struct conn_message *next; batch; batch = next) {
        next = batch->next;
        batch->done(batch);
    }
}

struct transfer {
    struct conn *conn;
    const struct iovec *iov;
    int count;
    const bool *is_bulk;              /* of a send, as the next */
    const struct conn_message *batch;
    ssize_t ret;
};

static void send_job(void *arg)
{
    struct transfer *job = arg;
    const struct transport *transport = &job->conn->transport;
    job->ret = job->conn->tls ? send_encrypted(job->conn, job->batch)
                              : transport->ops->send(transport, job->iov, job->is_bulk, job->count);
}

/* 0: it must be copied. */
static ssize_t send_zero_copy(const struct transfer *job)
{
    struct conn *conn = job->conn;
    struct buf *bufs[CONN_SEND_IOVS_MAX];
    bool has_bulk = false;
    int count = 0;
    if (conn->tls || conn->transport.fd < 0)
        return 0;
    for (const struct conn_message *m = job->batch; m; m = m->next) {
        has_bulk |= m->payload.bytes >= TRANSPORT_BULK_BYTES_MIN;
        bufs[count++] = NULL;
        for (uint32_t i = 0; i < m->payload.segs; i++)
            bufs[count++] = m->payload.buf[i];
    }
    assert(count == job->count);
    if (!has_bulk)
        return 0;
    return env_send_zero_copy(&conn->zero_copy, conn->transport.fd, job->iov, bufs, count);
}

static void send_batch(struct conn *conn, struct conn_message *batch)
{
    struct iovec iov[CONN_SEND_IOVS_MAX];
    bool is_bulk[CONN_SEND_IOVS_MAX];
    int count;
    uint64_t cost, bytes = gather(batch, iov, is_bulk, &count, &cost);
    const uint64_t began_ns = conn_wait_begin(conn, bytes);
    struct transfer job = { conn, iov, count, is_bulk, batch, 0 };
    job.ret = bytes >= TRANSPORT_BULK_BYTES_MIN ? send_zero_copy(&job) : 0;
    if (job.ret == 0)
        conn_run_send(conn, bytes, count, send_job, &job);
    const ssize_t ret = job.ret;
    conn_wait_end(began_ns);
    if (ret < 0) {
        conn_end(conn, (int)ret);
    } else {
        atomic_store_explicit(&conn->sent_ns, env_now_ns(), memory_order_relaxed);
        count_add(&conn->sent_bytes, bytes);
    }
    finish_batch(batch);

    HOLD(&conn->mutex);
    if (ret >= 0 && conn->queue_bytes > queue_bytes_max(conn)) /* we do not listen, but it does */
        atomic_store_explicit(&conn->received_ns, env_now_ns(), memory_order_relaxed);
    if (ret >= 0 && conn->is_fair)
        conn_fair_note_sent_locked(conn, bytes);
    conn->queue_bytes -= cost;
    if (conn->queue_bytes <= queue_bytes_max(conn))
        fcond_wake_all(&conn->changed); /* the limit may have risen since they began to wait */
}

static void sender_rest_until(struct conn *conn, uint64_t until_ns)
{
    if (fiber_park_until("send queue", until_ns) == 0)
        return;
    hold_begin(&conn->mutex);
    bool is_taken = !TAKE(conn->sender);
    conn->linger_until_ns = 0;
    pthread_mutex_t *mutex = &conn->mutex;
    hold_end(&mutex);
    if (is_taken)
        fiber_park("send queue"); /* whoever took it has woken it, or sends in its place */
}

/* The next batch, or NULL when the connection closes. */
static struct conn_message *next_batch(struct conn *conn)
{
    for (;;) {
        hold_begin(&conn->mutex);
        struct conn_message *batch = NULL;
        bool closing = conn->closing;
        uint64_t until_ns = conn->queue ? conn->linger_until_ns : 0;
        if (!closing && conn->queue && !until_ns)
            batch = take_batch_locked(conn);
        else if (!closing)
            conn->sender = fiber_self();
        pthread_mutex_t *mutex = &conn->mutex;
        hold_end(&mutex);
        if (batch || closing)
            return batch;
        if (until_ns)
            sender_rest_until(conn, until_ns);
        else
            fiber_park("send queue");
    }
}

static void sender(void *arg)
{
    struct conn *conn = arg;
    struct conn_message *batch;
    while ((batch = next_batch(conn))) {
        send_batch(conn, batch);
        struct lane *lane = conn->lane;
        if (lane != lane_self() && fiber_start_on(lane, "rpc-sender", sender, conn) == 0)
            return;
    }

    HOLD(&conn->mutex);
    conn->sender_ended = true;
    fcond_wake_all(&conn->changed);
}

/* A reader that rests while threads read is needed when none of them does. */
static void reader_wake_locked(struct conn *conn)
{
    struct fiber *resting = conn->is_read ? NULL : TAKE(conn->reader);
    if (resting)
        fiber_wake(resting);
}

static void message_close(struct conn_message *message)
{
    uint64_t bytes = message_bytes(message) - RECORD_MARK_BYTES;
    assert(writer_ok(&message->head) && bytes < LAST_FRAGMENT);
    writer_patch_u32(&message->head, 0, (uint32_t)bytes | LAST_FRAGMENT);
    message->next = NULL;
}

/* false: it is closing. */
static bool enqueue_locked(struct conn *conn, struct conn_message *message)
{
    if (conn->closing)
        return false;
    if (!message->may_linger || conn->queue_bytes > LINGER_BYTES_MAX)
        conn->linger_until_ns = 0;
    else if (!conn->queue)
        conn->linger_until_ns = env_now_ns() + CONN_LINGER_MS * NS_PER_MS;
    struct conn_message **position =
        conn->is_fair ? conn_fair_position_locked(conn, message, message_bytes(message))
                      : conn->queue_last;
    message->next = *position;
    *position = message;
    if (!message->next)
        conn->queue_last = &message->next;
    conn->queue_bytes += message_cost(message);
    return true;
}

int conn_send(struct conn *conn, struct conn_message *message)
{
    message_close(message);
    hold_begin(&conn->mutex);
    bool is_queued = enqueue_locked(conn, message);
    struct fiber *idle = is_queued ? TAKE(conn->sender) : NULL;
    if (idle)
        fiber_wake(idle); /* under the mutex: the sender is there until it was told to end */
    if (is_queued)
        reader_wake_locked(conn);
    pthread_mutex_t *mutex = &conn->mutex;
    hold_end(&mutex);
    if (is_queued)
        return 0;
    message->done(message);
    return -ENOTCONN;
}

/* In the place of the sender's fiber, which rests: what others queue meanwhile goes along, but a
 * thread has its own affairs, too. */
static void send_for_all(struct conn *conn, struct conn_message *batch, struct fiber *resting)
{
    for (unsigned sends = 1; batch; sends++) {
        send_batch(conn, batch);
        HOLD(&conn->mutex);
        bool goes_on = !conn->closing && conn->queue;
        batch = goes_on && sends < GUEST_SENDS_MAX ? take_batch_locked(conn) : NULL;
        if (!batch && (goes_on || conn->closing))
            fiber_wake(resting);
        else if (!batch)
            conn->sender = resting;
    }
}

int conn_send_here(struct conn *conn, struct conn_message *message)
{
    message_close(message);
    hold_begin(&conn->mutex);
    bool is_queued = enqueue_locked(conn, message);
    struct fiber *resting = is_queued ? TAKE(conn->sender) : NULL;
    struct conn_message *batch = resting ? take_batch_locked(conn) : NULL;
    pthread_mutex_t *mutex = &conn->mutex;
    hold_end(&mutex);
    if (batch)
        send_for_all(conn, batch, resting);
    if (is_queued)
        return 0;
    message->done(message);
    return -ENOTCONN;
}

bool conn_unsend(struct conn *conn, struct conn_message *message)
{
    bool found = false;
    hold_begin(&conn->mutex);
    for (struct conn_message **link = &conn->queue; *link && !found; link = &(*link)->next) {
        if (*link != message)
            continue;
        found = true;
        *link = message->next;
        conn->queue_bytes -= message_cost(message);
        if (!*link) {
            conn->queue_last = link;
            break;
        }
    }
    pthread_mutex_t *mutex = &conn->mutex;
    hold_end(&mutex);
    if (found)
        message->done(message);
    return found;
}

int conn_wait_room(struct conn *conn)
{
    HOLD(&conn->mutex);
    while (!conn->closing && conn->queue_bytes > queue_bytes_max(conn))
        fcond_wait(&conn->changed, &conn->mutex, "room to send");
    return conn->closing ? -ENOTCONN : 0;
}

uint64_t conn_queue_bytes(struct conn *conn)
{
    HOLD(&conn->mutex);
    return conn->queue_bytes;
}

/* --- receiving -------------------------------------------------------------------------------- */

static void read_job(void *arg)
{
    struct transfer *job = arg;
    const struct conn *conn = job->conn;
    const struct iovec to = *job->iov;
    job->ret = conn->tls ? tls_recv(conn->tls, to.iov_base, to.iov_len)
                         : conn->transport.ops->recv(&conn->transport, to.iov_base, to.iov_len);
}

static ssize_t stream_read(struct conn *conn, void *buffer, size_t bytes)
{
    struct transfer job = { .conn = conn, .iov = &(struct iovec){ buffer, bytes } };
    conn_run_receive(conn, 0, read_job, &job);
    return job.ret;
}

static void read_all_job(void *arg)
{
    struct transfer *job = arg;
    const struct conn *conn = job->conn;
    job->ret = conn->tls ? tls_recv_all(conn->tls, job->iov, job->count)
                         : conn->transport.ops->recv_all(&conn->transport, job->iov, job->count);
}

/* The input has taken the payload's first bytes, which must not make it count as a smaller one. */
static ssize_t stream_read_all(struct conn *conn, const struct iovec *iov, int count,
                               uint64_t bytes)
{
    struct transfer job = { .conn = conn, .iov = iov, .count = count };
    conn_run_receive(conn, bytes + CONN_INPUT_BYTES, read_all_job, &job);
    return job.ret;
}

static uint32_t input_bytes(const struct conn *conn)
{
    return conn->input_end - conn->input_start;
}

static void note_received(struct conn *conn, uint64_t bytes)
{
    atomic_store_explicit(&conn->received_ns, env_now_ns(), memory_order_relaxed);
    count_add(&conn->received_bytes, bytes);
}

/* Until the input holds at least `bytes` (<= CONN_INPUT_BYTES). -ENOTCONN: the stream ended. */
static int input_fill(struct conn *conn, uint32_t bytes)
{
    if (input_bytes(conn) >= bytes)
        return 0;
    if (conn->input_start + bytes > CONN_INPUT_BYTES || input_bytes(conn) == 0) {
        memmove(conn->input, conn->input + conn->input_start, input_bytes(conn));
        conn->input_end = input_bytes(conn);
        conn->input_start = 0;
    }
    while (input_bytes(conn) < bytes) {
        ssize_t ret = stream_read(conn, conn->input + conn->input_end,
                                  CONN_INPUT_BYTES - conn->input_end);
        if (ret <= 0)
            return ret < 0 ? (int)ret : -ENOTCONN;
        conn->input_end += (uint32_t)ret;
        note_received(conn, (uint64_t)ret);
    }
    return 0;
}

static uint32_t input_copy(struct conn *conn, void *to, uint32_t bytes)
{
    uint32_t taken = MIN(bytes, input_bytes(conn));
    if (taken)
        memcpy(to, conn->input + conn->input_start, taken);
    conn->input_start += taken;
    return taken;
}

/* Exactly these bytes: what the input holds is copied, the rest received in place. */
static int receive(struct conn *conn, struct iovec *iov, int count)
{
    uint64_t missing = 0;
    for (int i = 0; i < count; i++) {
        uint32_t taken = input_copy(conn, iov[i].iov_base, (uint32_t)iov[i].iov_len);
        iov[i].iov_base = (uint8_t *)iov[i].iov_base + taken;
        iov[i].iov_len -= taken;
        missing += iov[i].iov_len;
    }
    while (count && iov->iov_len == 0) {
        iov++;
        count--;
    }
    if (missing == 0)
        return 0;
    ssize_t ret = stream_read_all(conn, iov, count, missing);
    if (ret > 0)
        note_received(conn, (uint64_t)ret);
    if (ret < 0)
        return (int)ret;
    return (uint64_t)ret < missing ? -ENOTCONN : 0;
}

static int input_skip(struct conn *conn, uint32_t bytes)
{
    while (bytes) {
        int ret = input_fill(conn, 1);
        if (ret < 0)
            return ret;
        uint32_t taken = MIN(bytes, input_bytes(conn));
        conn->input_start += taken;
        bytes -= taken;
    }
    return 0;
}

static int landing_iov(const struct conn_landing *landing, struct iovec iov[LANDING_IOVS])
{
    int count = 0;
    if (landing->body_bytes)
        iov[count++] = (struct iovec){ landing->body, landing->body_bytes };
    if (landing->payload)
        for (uint32_t i = 0; i < landing->payload->segs; i++)
            iov[count++] = landing->payload->iov[i];
    return count;
}

static void check_landing(const struct conn_landing *landing, uint32_t record_bytes)
{
    uint32_t payload_bytes = landing->payload ? landing->payload->bytes : 0;
    assert(!landing->body ||
           (uint64_t)landing->skip + landing->body_bytes + payload_bytes == record_bytes);
}

/* Fills the input with *prefix bytes, or lowers *prefix to where the transport's bulk bytes begin:
 * those would have to be copied out of the input again. */
static int prefix_fill(struct conn *conn, uint32_t *prefix)
{
    const struct transport *transport = &conn->transport;
    int ret = 0;
    if (!transport->ops->is_at_bulk)
        return input_fill(conn, *prefix);
    while (ret == 0 && input_bytes(conn) < *prefix && !transport->ops->is_at_bulk(transport))
        ret = input_fill(conn, input_bytes(conn) + 1);
    *prefix = MIN(*prefix, input_bytes(conn));
    return ret;
}

/* One record whose bytes are in the stream, its mark taken off. */
static int receive_record(struct conn *conn, uint32_t bytes)
{
    struct conn_landing landing = { 0 };
    struct iovec iov[LANDING_IOVS];
    uint32_t prefix = MIN(bytes, (uint32_t)CONN_PREFIX_BYTES);
    int ret = prefix_fill(conn, &prefix);
    if (ret == 0)
        ret = conn->ops->place(conn, conn->input + conn->input_start, prefix, bytes, &landing);
    if (ret < 0)
        return ret;

    check_landing(&landing, bytes);
    if (!landing.body)
        ret = input_skip(conn, bytes);
    else if (!landing.payload && bytes <= CONN_INPUT_BYTES)
        ret = input_fill(conn, bytes); /* with what follows it */
    if (ret == 0 && landing.body)
        ret = input_skip(conn, landing.skip);
    const uint64_t began_ns = conn_wait_begin(conn, bytes);
    if (ret == 0 && landing.body)
        ret = receive(conn, iov, landing_iov(&landing, iov));
    conn_wait_end(began_ns);
    if (ret < 0)
        conn->ops->abandon(conn, &landing);
    else
        conn->ops->deliver(conn, &landing);
    return ret;
}

static int malformed(struct conn *conn, const char *why)
{
    conn->why = why;
    return -EBADMSG;
}

static int next_mark(struct conn *conn, uint32_t *ret_mark)
{
    int ret = input_fill(conn, RECORD_MARK_BYTES);
    if (ret < 0)
        return ret;
    struct reader r = reader_of(conn->input + conn->input_start, RECORD_MARK_BYTES);
    conn->input_start += RECORD_MARK_BYTES;
    return reader_u32(&r, ret_mark);
}

struct pieces { /* of a record in several fragments, put together on the heap */
    uint8_t *data;
    uint32_t bytes;
};

/* Fragments are collected before admission control sees their record. What exceeds the usual limit
 * comes from a budget that all connections share. */
enum { FRAGMENTS_EXCESS_BYTES_MAX = 16 << 20 };
static _Atomic uint32_t fragments_excess_bytes;

static uint32_t excess_of(uint32_t bytes)
{
    return bytes > CONN_FRAGMENTS_BYTES_MAX ? bytes - CONN_FRAGMENTS_BYTES_MAX : 0;
}

static int append_fragment(struct conn *conn, struct pieces *pieces, uint32_t bytes)
{
    uint32_t limit = MAX(conn->fragments_bytes_max, (uint32_t)CONN_FRAGMENTS_BYTES_MAX);
    if (bytes > limit || bytes + pieces->bytes > limit)
        return malformed(conn, "a record exceeds the size limit");
    if (bytes == 0)
        return 0;
    uint8_t *data = realloc(pieces->data, pieces->bytes + bytes);
    if (!data)
        return -ENOMEM;
    pieces->data = data;
    struct iovec iov = { data + pieces->bytes, bytes };
    uint32_t excess = excess_of(pieces->bytes + bytes) - excess_of(pieces->bytes);
    pieces->bytes += bytes;
    if (excess &&
        atomic_fetch_add(&fragments_excess_bytes, excess) + excess > FRAGMENTS_EXCESS_BYTES_MAX)
        return malformed(conn, "too many large records are arriving in fragments");
    return receive(conn, &iov, 1);
}

static void copy_to_landing(const struct conn_landing *landing, const uint8_t *from)
{
    from += landing->skip;
    memcpy(landing->body, from, landing->body_bytes);
    if (landing->payload)
        payload_copy_in(landing->payload, from + landing->body_bytes);
}

static int deliver_pieces(struct conn *conn, const struct pieces *pieces)
{
    struct conn_landing landing = { 0 };
    uint32_t prefix = MIN(pieces->bytes, (uint32_t)CONN_PREFIX_BYTES);
    int ret = conn->ops->place(conn, pieces->data, prefix, pieces->bytes, &landing);
    if (ret < 0)
        return ret;
    check_landing(&landing, pieces->bytes);
    if (landing.body)
        copy_to_landing(&landing, pieces->data); /* copy: its size was not known in advance */
    conn->ops->deliver(conn, &landing);
    return 0;
}

static int receive_fragments(struct conn *conn, uint32_t mark)
{
    struct pieces pieces = { 0 };
    if (mark >> 16 == TLS_HANDSHAKE)
        return malformed(conn, "the peer uses TLS, which is not enabled here");
    if (mark >> 16 == TLS_ALERT)
        return malformed(conn, "the peer requests TLS, which is not enabled here");
    int ret = append_fragment(conn, &pieces, mark & ~LAST_FRAGMENT);
    for (unsigned count = 1; ret == 0 && !(mark & LAST_FRAGMENT); count++) {
        ret = count < FRAGMENTS_MAX ? next_mark(conn, &mark)
                                    : malformed(conn, "a record has too many fragments");
        if (ret == 0)
            ret = append_fragment(conn, &pieces, mark & ~LAST_FRAGMENT);
    }
    if (ret == 0)
        ret = deliver_pieces(conn, &pieces);
    fragments_excess_bytes -= excess_of(pieces.bytes);
    free(pieces.data);
    return ret;
}

static int receive_next(struct conn *conn)
{
    uint32_t mark;
    int ret = next_mark(conn, &mark);
    if (ret < 0)
        return ret;
    if (!(mark & LAST_FRAGMENT))
        return receive_fragments(conn, mark);
    mark &= ~LAST_FRAGMENT;
    if (mark > conn->record_bytes_max)
        return malformed(conn, "a record exceeds the size limit");
    return receive_record(conn, mark);
}

/* --- reading by threads ----------------------------------------------------------------------- */

bool conn_share(struct conn *conn)
{
    HOLD(&conn->mutex);
    if (conn->tls || conn->transport.fd < 0 || env_kind() != ENV_PLAIN || conn->closing)
        return false;
    if (!conn->is_shared)
        env_let_block(conn->transport.fd);
    conn->is_shared = true;
    return true;
}

bool conn_read_begin(struct conn *conn)
{
    HOLD(&conn->mutex);
    if (conn->is_read || conn->closing)
        return false;
    conn->guest_reads += !fiber_self();
    return conn->is_read = true;
}

void conn_read_end(struct conn *conn)
{
    HOLD(&conn->mutex);
    conn->is_read = false;
    if (conn->closing)
        fcond_wake_all(&conn->changed);
}

void conn_read_resume(struct conn *conn)
{
    HOLD(&conn->mutex);
    reader_wake_locked(conn);
}

/* What needs no more of the stream than the input has. */
static bool has_record(const struct conn *conn)
{
    uint32_t mark;
    struct reader r = reader_of(conn->input + conn->input_start, input_bytes(conn));
    return reader_u32(&r, &mark) == 0 && (mark & ~LAST_FRAGMENT) <= reader_left(&r);
}

static int read_failed(struct conn *conn, int ret);

int conn_read(struct conn *conn)
{
    int ret = receive_next(conn);
    while (ret == 0 && has_record(conn))
        ret = receive_next(conn);
    return ret < 0 ? read_failed(conn, ret) : 0;
}

/* Until no thread reads any more, or one has said that it is time. */
static void reader_rest(struct conn *conn)
{
    for (uint32_t seen = 0;;) {
        {
            HOLD(&conn->mutex);
            if (conn->closing || (!conn->is_read && conn->guest_reads == seen))
                return;
            seen = conn->guest_reads;
            conn->reader = fiber_self();
        }
        if (fiber_park_until("threads that read", env_now_ns() + REST_MS * NS_PER_MS) == 0)
            return;
        hold_begin(&conn->mutex);
        bool was_woken = !TAKE(conn->reader);
        pthread_mutex_t *mutex = &conn->mutex;
        hold_end(&mutex);
        if (was_woken) {
            fiber_park("threads that read"); /* the wake is there already */
            return;
        }
    }
}

/* All that is there already; -EAGAIN: the next record has not begun to come. */
static int receive_ready(struct conn *conn)
{
    if (input_bytes(conn) == 0) {
        conn->input_start = conn->input_end = 0;
        ssize_t ret = env_recv_ready(conn->transport.fd, conn->input, CONN_INPUT_BYTES);
        if (ret <= 0)
            return ret < 0 ? (int)ret : -ENOTCONN;
        conn->input_end = (uint32_t)ret;
        note_received(conn, (uint64_t)ret);
    }
    return receive_next(conn);
}

/* The reader's turn on a connection that threads read, too: it waits without keeping them off. */
static int receive_shared(struct conn *conn)
{
    int ret = 0;
    if (!conn_read_begin(conn)) {
        reader_rest(conn);
        return 0;
    }
    for (unsigned i = 1; ret == 0; i++) {
        ret = receive_ready(conn);
        if (ret == 0 && input_bytes(conn) == 0 && conn->input_end < CONN_INPUT_BYTES)
            ret = -EAGAIN; /* a short read has emptied the socket */
        if (i % READS_AT_ONCE == 0)
            fiber_yield(); /* those who got their answers have something to do */
    }
    conn_read_end(conn);
    if (ret == -EAGAIN)
        ret = MIN(env_poll(conn->transport.fd, POLLIN, 0), 0);
    return ret;
}

/* --- life ------------------------------------------------------------------------------------- */

static void drop_queue(struct conn *conn)
{
    hold_begin(&conn->mutex);
    struct conn_message *queue = TAKE(conn->queue);
    conn->queue_last = &conn->queue;
    conn->queue_bytes = 0;
    pthread_mutex_t *mutex = &conn->mutex;
    hold_end(&mutex);
    finish_batch(queue);
}

/* Who still sends or reads for all, a thread perhaps, knows the descriptor by a number that is
 * another's as soon as we close it. */
static void wait_for_users(struct conn *conn)
{
    HOLD(&conn->mutex);
    while (!conn->sender_ended || conn->is_probing || (conn->is_read && !conn->is_readers))
        fcond_wait(&conn->changed, &conn->mutex, "who sends and who reads");
}

static void close_descriptor(struct conn *conn)
{
    hold_begin(&conn->mutex);
    struct transport transport = transport_take(&conn->transport);
    pthread_mutex_t *mutex = &conn->mutex;
    hold_end(&mutex);
    transport_close(&transport);
}

static void log_malformed(struct conn *conn, int ret)
{
    if (!flood_admits(conn->peer))
        return;
    if (conn->log)
        log_warn(conn->log, ret, "closing the connection with %s: %s", conn->peer, conn->why);
    else
        log_warn(conn->log_name, ret, "closing the connection with %s: %s", conn->peer, conn->why);
}

/* Ends the connection, and says why where that is news. */
static int read_failed(struct conn *conn, int ret)
{
    if (ret == -ENOMEM && !conn->why)
        conn->why = "out of memory for a record";
    if (conn->tls && !conn->why)
        conn->why = tls_why(conn->tls);
    if (conn->why)
        log_malformed(conn, ret);
    conn_end(conn, ret);
    return ret;
}

/* The stream is the reader's alone until threads have a part in it. */
static int reader_turn(struct conn *conn)
{
    bool is_shared = conn->is_shared;
    if (is_shared && conn->is_readers)
        conn_read_end(conn);
    conn->is_readers = !is_shared;
    if (is_shared)
        return receive_shared(conn);
    int ret = receive_next(conn);
    if (ret == 0 && !conn->always_reads && conn_queue_bytes(conn) > queue_bytes_max(conn))
        ret = conn_wait_room(conn);
    return ret;
}

static void reader(void *arg)
{
    struct conn *conn = arg;
    int ret = 0;
    for (unsigned turns = 1; ret == 0 && conn_is_open(conn); turns++) {
        uint64_t before = conn->received_bytes;
        ret = reader_turn(conn);
        if (ret == 0 && conn->lane != lane_self()) {
            ret = fiber_start_on(conn->lane, "rpc-reader", reader, conn);
            if (ret == 0)
                return;
        }
        if (turns % TURNS_AT_ONCE == 0 || conn->received_bytes - before >= LARGE_BYTES)
            fiber_yield(); /* to those who work on what came */
    }
    if (ret < 0)
        (void)read_failed(conn, ret);
    conn_end(conn, ret);
    wait_for_users(conn);
    close_descriptor(conn);
    drop_queue(conn);
    conn->ops->ended(conn);
}

int conn_init(struct conn *conn, struct transport transport, const struct conn_ops *ops,
              const struct log_source *log, const char *log_name)
{
    *conn = (struct conn){ .ops = ops, .log = log, .log_name = log_name, .transport = transport };
    conn->input = malloc(CONN_INPUT_BYTES);
    if (!conn->input)
        return -ENOMEM;
    conn->is_read = conn->is_readers = true;
    conn->record_bytes_max = CONN_RECORD_BYTES_MAX;
    conn->queue_last = &conn->queue;
    pthread_mutex_init(&conn->mutex, NULL);
    fcond_init(&conn->changed);
    conn->received_ns = conn->sent_ns = env_now_ns();
    return 0;
}

void conn_fini(struct conn *conn)
{
    if (!conn->input)
        return;
    drop_queue(conn); /* of one that did not start */
    close_descriptor(conn);
    tls_free(TAKE(conn->tls));
    env_zero_copy_unref(TAKE(conn->zero_copy));
    pthread_mutex_destroy(&conn->mutex);
    free(TAKE(conn->input));
}

int conn_secure(struct conn *conn, struct tls_config *config, enum tls_role role,
                char why[TLS_WHY_SIZE])
{
    if (conn->transport.fd < 0) {
        snprintf(why, TLS_WHY_SIZE, "TLS needs a socket, and cannot be used over RDMA");
        return -EPROTONOSUPPORT;
    }
    return tls_open(config, conn->transport.fd, role, why, &conn->tls);
}

int conn_start(struct conn *conn, struct lane *lane)
{
    conn->lane = lane;
    const struct transport *transport = &conn->transport;
    int ret = transport->ops->start ? transport->ops->start(transport, lane) : 0;
    if (ret == 0)
        ret = fiber_start_on(lane, "rpc-sender", sender, conn);
    if (ret < 0) {
        close_descriptor(conn);
        return ret;
    }
    ret = fiber_start_on(lane, "rpc-reader", reader, conn);
    if (ret == 0)
        return 0;
    conn_close(conn);
    wait_for_users(conn);
    close_descriptor(conn);
    return ret;
}

void conn_move(struct conn *conn, struct lane *lane)
{
    assert(!conn->tls && !conn->transport.ops->start && !conn->is_shared);
    conn->lane = lane;
}

void conn_close(struct conn *conn)
{
    conn_end(conn, -ECANCELED);
}

void conn_tune(struct conn *conn, const struct env_tcp *tcp)
{
    HOLD(&conn->mutex);
    if (conn->transport.fd >= 0)
        (void)env_tcp_options(conn->transport.fd, tcp);
}

int conn_progress_locked(struct conn *conn, struct env_transfer *ret_transfer)
{
    const struct transport *transport = &conn->transport;
    return transport->ops ? transport->ops->progress(transport, ret_transfer) : -ENOTCONN;
}

bool conn_is_open(struct conn *conn)
{
    return !conn->closing;
}

int conn_reason(struct conn *conn)
{
    HOLD(&conn->mutex);
    return conn->reason;
}
