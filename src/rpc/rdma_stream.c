/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Three fibers share a stream: the connection's sender and reader, and a poller for completions.
 * The poller never waits for the other two, so credits flow while either is blocked.
 *
 *     the peer's frames   ... consumed | being read | cursor: not yet taken | received
 *     our frames          ... acked | unacknowledged; offers are registered | sent
 *
 * A caller's memory is registered only during its call: send returns when the peer has read all
 * offers, recv_all when all reads are complete. After a failure the queue pair is stopped first,
 * and then the regions are deregistered. The mutex protects everything in the stream. */
#include "rpc/rdma_stream.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/log.h"
#include "core/sync.h"
#include "rpc/flood.h"
#include "rpc/rdma_frame.h"

enum {
    RECEIVE_SLOTS = 2 * RDMA_WINDOW, /* a window of frames, and a credit frame for each of ours */
    SEND_QUEUE = RDMA_WINDOW + ENV_RDMA_READS_MAX + 2, /* with a credit frame and a probe */
    DATA_BYTES_MAX = RDMA_FRAME_BYTES_MAX - RDMA_HEADER_BYTES,
    OFFERED_BYTES_MAX = 4 << 20,
    BOUNCE_BYTES = 60 << 10,
};
#define PROBE_NS (20 * NS_PER_S) /* of silence; an unanswered probe ends the connection */

/* Ids of work requests. A receive has the number of its slot. */
enum {
    ID_FRAME = RECEIVE_SLOTS,
    ID_CREDIT,
    ID_READ,
    ID_PROBE,
};

/* Registered for the stream's whole life, without remote access. */
struct buffers {
    uint8_t receive[RECEIVE_SLOTS][RDMA_FRAME_BYTES_MAX];
    uint8_t send[RDMA_WINDOW][RDMA_FRAME_BYTES_MAX];
    uint8_t bounce[BOUNCE_BYTES];
    uint8_t credit[RDMA_HEADER_BYTES];
};

struct pin {
    struct env_rdma_region region;
    uint32_t pinned_bytes; /* whole pages */
};

struct outbound {
    struct pin pin; /* of an offer */
    uint32_t bytes;
};

struct inbound {
    struct rdma_frame frame; /* what is left of it */
    unsigned slot;
};

struct read {
    struct pin pin; /* none for the bounce buffer */
    uint32_t bytes, frame_number;
};

struct stream {
    struct env_rdma *rdma;
    char peer[112];
    struct buffers *buffers;
    struct pin buffers_pin;

    pthread_mutex_t mutex;
    int error; /* the first; 0 while it is connected */
    bool was_started, poller_runs, has_warned;
    struct fcond can_send, can_receive, poller_ended;
    struct rdma_window window;
    uint64_t moved_bytes, registered_bytes;
    bool credit_is_posted, credit_is_urgent, probe_is_posted, is_sending;

    struct outbound outbox[RDMA_WINDOW];
    uint32_t sends_done;   /* completions of frames; their slots may be reused */
    uint32_t filled_bytes; /* of the data frame that is not posted yet */
    uint32_t offered_bytes;

    struct inbound inbox[RDMA_WINDOW];
    uint32_t cursor;
    struct read reads[ENV_RDMA_READS_MAX];
    uint32_t reads_posted, reads_done;
};

static struct {
    _Atomic uint64_t connections, inline_bytes, direct_bytes, copied_bytes;
    _Atomic uint64_t registered_bytes, registered_bytes_max;
} totals;

static void stream_fail(struct stream *stream, int error)
{
    if (stream->error)
        return;
    stream->error = error;
    env_rdma_shutdown(stream->rdma);
    fcond_wake_all(&stream->can_send);
    fcond_wake_all(&stream->can_receive);
}

static void post(struct stream *stream, const struct env_rdma_work *work)
{
    int ret = stream->error ? 0 : env_rdma_post(stream->rdma, work);

    if (ret < 0)
        stream_fail(stream, ret);
}

/* --- registered memory ------------------------------------------------------------------------ */

static int pin_begin(struct stream *stream, struct pin *pin, void *data, uint32_t bytes,
                     enum env_rdma_access access)
{
    uintptr_t page = (uintptr_t)getpagesize();
    int ret = env_rdma_register(stream->rdma, data, bytes, access, &pin->region);

    if (ret < 0)
        return ret;
    pin->pinned_bytes = (uint32_t)(((uintptr_t)data % page + bytes + page - 1) / page * page);
    stream->registered_bytes += pin->pinned_bytes;
    totals.registered_bytes += pin->pinned_bytes;
    uint64_t most = totals.registered_bytes_max;
    while (most < stream->registered_bytes &&
           !atomic_compare_exchange_weak(&totals.registered_bytes_max, &most,
                                         stream->registered_bytes))
        ;
    return 0;
}

/* false: nothing was registered. */
static bool pin_end(struct stream *stream, struct pin *pin)
{
    if (!pin->region.handle)
        return false;
    env_rdma_deregister(&pin->region);
    stream->registered_bytes -= pin->pinned_bytes;
    totals.registered_bytes -= pin->pinned_bytes;
    return true;
}

static void warn_of_copying(struct stream *stream, int ret)
{
    if (!stream->has_warned && flood_admits(stream->peer))
        log_warn("rdma", ret, "cannot register a buffer for %s, so payloads are copied%s",
                 stream->peer, ret == -ENOMEM ? ": the memlock limit (ulimit -l) is too low" : "");
    stream->has_warned = true;
}

/* --- frames and credits ----------------------------------------------------------------------- */

static void frame_post(struct stream *stream, struct rdma_frame frame, uint8_t *slot, uint64_t id)
{
    frame.consumed = stream->window.reported = stream->window.consumed;
    stream->credit_is_urgent = false;
    post(stream, &(struct env_rdma_work){ .op = ENV_RDMA_SEND,
                                          .id = id,
                                          .data = slot,
                                          .bytes = rdma_frame_encode(&frame, slot),
                                          .key = stream->buffers_pin.region.key });
}

static void receive_post(struct stream *stream, unsigned slot)
{
    post(stream, &(struct env_rdma_work){ .op = ENV_RDMA_RECEIVE,
                                          .id = slot,
                                          .data = stream->buffers->receive[slot],
                                          .bytes = RDMA_FRAME_BYTES_MAX,
                                          .key = stream->buffers_pin.region.key });
}

static struct read *oldest_read(struct stream *stream)
{
    return stream->reads_done == stream->reads_posted
               ? NULL
               : &stream->reads[stream->reads_done % ENV_RDMA_READS_MAX];
}

/* Credits ride on our own frames. A credit frame is sent when the peer waits for the end of an
 * offer, or has used half of its window. */
static void credit_update(struct stream *stream)
{
    struct rdma_window *window = &stream->window;
    const struct read *read = oldest_read(stream);

    window->consumed = read ? read->frame_number : stream->cursor;
    uint32_t unreported = window->consumed - window->reported;
    if (stream->credit_is_posted || unreported < (stream->credit_is_urgent ? 1 : RDMA_WINDOW / 2))
        return;
    stream->credit_is_posted = true;
    frame_post(stream, (struct rdma_frame){ .type = RDMA_CREDIT }, stream->buffers->credit,
               ID_CREDIT);
}

/* --- sending ---------------------------------------------------------------------------------- */

static uint8_t *next_slot(struct stream *stream)
{
    return stream->buffers->send[stream->window.sent % RDMA_WINDOW];
}

static struct outbound *next_outbound(struct stream *stream)
{
    return &stream->outbox[stream->window.sent % RDMA_WINDOW];
}

/* Waits for a credit and a free slot, and until at most offered_max bytes are on offer. */
static int wait_to_send(struct stream *stream, uint32_t offered_max)
{
    const struct rdma_window *window = &stream->window;

    while (!stream->error && (window->sent - window->acked >= RDMA_WINDOW ||
                              window->sent - stream->sends_done >= RDMA_WINDOW ||
                              stream->offered_bytes > offered_max))
        fcond_wait(&stream->can_send, &stream->mutex, "RDMA credits");
    return stream->error;
}

static void frame_send(struct stream *stream, struct rdma_frame frame)
{
    next_outbound(stream)->bytes = frame.bytes;
    frame_post(stream, frame, next_slot(stream), ID_FRAME);
    stream->window.sent++;
}

static void data_flush(struct stream *stream)
{
    if (stream->filled_bytes)
        frame_send(stream, (struct rdma_frame){ .type = RDMA_DATA, .bytes = stream->filled_bytes });
    stream->filled_bytes = 0;
}

static int send_inline(struct stream *stream, const uint8_t *data, size_t bytes)
{
    while (bytes) {
        int ret = wait_to_send(stream, UINT32_MAX);
        if (ret < 0)
            return ret;
        uint32_t part = (uint32_t)MIN(bytes, (size_t)DATA_BYTES_MAX - stream->filled_bytes);
        memcpy(next_slot(stream) + RDMA_HEADER_BYTES + stream->filled_bytes, data, part);
        totals.inline_bytes += part;
        stream->filled_bytes += part;
        if (stream->filled_bytes == DATA_BYTES_MAX)
            data_flush(stream);
        data += part;
        bytes -= part;
    }
    return 0;
}

static int send_offer(struct stream *stream, uint8_t *data, uint32_t bytes)
{
    data_flush(stream);
    struct pin *pin = &next_outbound(stream)->pin;
    if (wait_to_send(stream, OFFERED_BYTES_MAX - bytes) < 0)
        return stream->error;
    int ret = pin_begin(stream, pin, data, bytes, ENV_RDMA_PEER_READ);
    if (ret == -ENOMEM && stream->offered_bytes) { /* earlier offers may use up the limit */
        if (wait_to_send(stream, 0) < 0)
            return stream->error;
        ret = pin_begin(stream, pin, data, bytes, ENV_RDMA_PEER_READ);
    }
    if (ret < 0) {
        warn_of_copying(stream, ret);
        totals.copied_bytes += bytes;
        return send_inline(stream, data, bytes);
    }
    stream->offered_bytes += bytes;
    frame_send(stream, (struct rdma_frame){ .type = RDMA_OFFER,
                                            .bytes = bytes,
                                            .key = pin->region.key,
                                            .address = pin->region.address });
    return 0;
}

static int send_bulk(struct stream *stream, uint8_t *data, size_t bytes)
{
    int ret = 0;

    for (size_t done = 0; done < bytes && ret == 0; done += RDMA_OFFER_BYTES_MAX)
        ret = send_offer(stream, data + done,
                         (uint32_t)MIN(bytes - done, (size_t)RDMA_OFFER_BYTES_MAX));
    return ret;
}

static ssize_t stream_send(const struct transport *transport, const struct iovec *iov,
                           const bool *is_bulk, int count)
{
    struct stream *stream = transport->state;
    size_t bytes = 0;
    int ret = 0;

    HOLD(&stream->mutex);
    stream->is_sending = true;
    for (int i = 0; i < count && ret == 0; i++) {
        ret = is_bulk[i] ? send_bulk(stream, iov[i].iov_base, iov[i].iov_len)
                         : send_inline(stream, iov[i].iov_base, iov[i].iov_len);
        bytes += iov[i].iov_len;
    }
    data_flush(stream);
    while (!stream->error && stream->offered_bytes)
        fcond_wait(&stream->can_send, &stream->mutex, "the peer's RDMA reads");
    stream->is_sending = false;
    if (!stream->error)
        return (ssize_t)bytes;
    for (unsigned i = 0; i < RDMA_WINDOW; i++)
        pin_end(stream, &stream->outbox[i].pin);
    return stream->error;
}

/* --- receiving -------------------------------------------------------------------------------- */

/* NULL: none has arrived. */
static struct rdma_frame *next_frame(struct stream *stream)
{
    return stream->cursor == stream->window.received
               ? NULL
               : &stream->inbox[stream->cursor % RDMA_WINDOW].frame;
}

/* NULL: the stream has ended. What arrived before the peer disconnected is still delivered. */
static struct rdma_frame *wait_for_frame(struct stream *stream)
{
    while (!stream->error && !next_frame(stream))
        fcond_wait(&stream->can_receive, &stream->mutex, "an RDMA frame");
    return !stream->error || stream->error == -ENOTCONN ? next_frame(stream) : NULL;
}

static int wait_for_reads(struct stream *stream, uint32_t pending_max)
{
    while (!stream->error && stream->reads_posted - stream->reads_done > pending_max)
        fcond_wait(&stream->can_receive, &stream->mutex, "RDMA reads");
    return stream->error;
}

static void frame_advance(struct stream *stream, uint32_t bytes)
{
    struct inbound *inbound = &stream->inbox[stream->cursor % RDMA_WINDOW];

    if (inbound->frame.type == RDMA_DATA)
        inbound->frame.data += bytes;
    else
        inbound->frame.address += bytes;
    inbound->frame.bytes -= bytes;
    if (inbound->frame.bytes)
        return;
    receive_post(stream, inbound->slot);
    stream->cursor++;
    credit_update(stream);
}

/* The take_ functions take up to `bytes` from the next frame, and return how many. */
static ssize_t take_inline(struct stream *stream, uint8_t *to, size_t bytes)
{
    const struct rdma_frame *frame = next_frame(stream);
    uint32_t part = (uint32_t)MIN(bytes, (size_t)frame->bytes);

    memcpy(to, frame->data, part);
    totals.inline_bytes += part;
    stream->moved_bytes += part;
    frame_advance(stream, part);
    return part;
}

static void read_post(struct stream *stream, struct pin pin, void *to, uint32_t bytes)
{
    const struct rdma_frame *frame = next_frame(stream);
    const struct pin *local = pin.region.handle ? &pin : &stream->buffers_pin;

    stream->reads[stream->reads_posted++ % ENV_RDMA_READS_MAX] = (struct read){
        .pin = pin, .bytes = bytes, .frame_number = stream->cursor
    };
    post(stream, &(struct env_rdma_work){ .op = ENV_RDMA_READ,
                                          .id = ID_READ,
                                          .data = to,
                                          .bytes = bytes,
                                          .key = local->region.key,
                                          .remote_address = frame->address,
                                          .remote_key = frame->key });
    frame_advance(stream, bytes);
}

static ssize_t take_bounced(struct stream *stream, uint8_t *to, size_t bytes)
{
    uint32_t part = MIN(next_frame(stream)->bytes, (uint32_t)BOUNCE_BYTES);

    part = (uint32_t)MIN(bytes, (size_t)part);
    if (wait_for_reads(stream, ENV_RDMA_READS_MAX - 1) < 0)
        return stream->error;
    read_post(stream, (struct pin){ 0 }, stream->buffers->bounce, part);
    if (wait_for_reads(stream, 0) < 0)
        return stream->error;
    memcpy(to, stream->buffers->bounce, part);
    totals.copied_bytes += part;
    return part;
}

/* Only starts the read. */
static ssize_t take_direct(struct stream *stream, uint8_t *to, size_t bytes)
{
    uint32_t part = (uint32_t)MIN(bytes, (size_t)next_frame(stream)->bytes);
    struct pin pin = { 0 };

    if (wait_for_reads(stream, ENV_RDMA_READS_MAX - 1) < 0)
        return stream->error;
    int ret = pin_begin(stream, &pin, to, part, ENV_RDMA_LOCAL);
    if (ret == -ENOMEM && oldest_read(stream)) { /* earlier reads may use up the limit */
        if (wait_for_reads(stream, 0) < 0)
            return stream->error;
        ret = pin_begin(stream, &pin, to, part, ENV_RDMA_LOCAL);
    }
    if (ret < 0) {
        warn_of_copying(stream, ret);
        return take_bounced(stream, to, part);
    }
    read_post(stream, pin, to, part);
    return part;
}

/* Stops before an offer unless that comes first. */
static ssize_t stream_recv(const struct transport *transport, void *buffer, size_t bytes)
{
    struct stream *stream = transport->state;
    size_t done = 0;

    HOLD(&stream->mutex);
    const struct rdma_frame *frame = wait_for_frame(stream);
    if (!frame)
        return stream->error;
    if (frame->type == RDMA_OFFER)
        return take_bounced(stream, buffer, bytes);
    for (; done < bytes && frame && frame->type == RDMA_DATA; frame = next_frame(stream))
        done += (size_t)take_inline(stream, (uint8_t *)buffer + done, bytes - done);
    return (ssize_t)done;
}

static int receive_into(struct stream *stream, uint8_t *to, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        const struct rdma_frame *frame = wait_for_frame(stream);
        if (!frame)
            return stream->error;
        ssize_t ret = frame->type == RDMA_DATA ? take_inline(stream, to + done, bytes - done)
                                               : take_direct(stream, to + done, bytes - done);
        if (ret < 0)
            return (int)ret;
        done += (size_t)ret;
    }
    return 0;
}

static ssize_t stream_recv_all(const struct transport *transport, const struct iovec *iov,
                               int count)
{
    struct stream *stream = transport->state;
    size_t bytes = 0;
    int ret = 0;

    HOLD(&stream->mutex);
    for (int i = 0; i < count && ret == 0; i++) {
        ret = receive_into(stream, iov[i].iov_base, iov[i].iov_len);
        bytes += iov[i].iov_len;
    }
    if (ret == 0 && oldest_read(stream))
        ret = wait_for_reads(stream, 0);
    if (ret == 0)
        return (ssize_t)bytes;
    for (unsigned i = 0; i < ENV_RDMA_READS_MAX; i++)
        pin_end(stream, &stream->reads[i].pin);
    return ret;
}

static bool stream_is_at_bulk(const struct transport *transport)
{
    struct stream *stream = transport->state;

    HOLD(&stream->mutex);
    const struct rdma_frame *frame = wait_for_frame(stream);
    return frame && frame->type == RDMA_OFFER;
}

/* --- completions ------------------------------------------------------------------------------ */

static void frames_acked(struct stream *stream, uint32_t first)
{
    for (uint32_t number = first; number != stream->window.acked; number++) {
        struct outbound *outbound = &stream->outbox[number % RDMA_WINDOW];
        stream->moved_bytes += outbound->bytes;
        if (pin_end(stream, &outbound->pin)) {
            stream->offered_bytes -= outbound->bytes;
            totals.direct_bytes += outbound->bytes;
        }
    }
    fcond_wake_all(&stream->can_send);
}

static void frame_received(struct stream *stream, unsigned slot, uint32_t bytes)
{
    struct rdma_window before = stream->window;
    struct rdma_frame frame;
    int ret = rdma_frame_decode(stream->buffers->receive[slot], bytes, &frame);

    if (ret == 0)
        ret = rdma_window_receive(&stream->window, &frame);
    if (ret < 0) {
        if (flood_admits(stream->peer))
            log_warn("rdma", 0, "closing the connection with %s: %s", stream->peer,
                     ret == -EBADMSG ? "it sent a malformed frame" : "it broke the credit rules");
        return stream_fail(stream, ret);
    }
    if (frame.type == RDMA_CREDIT) {
        receive_post(stream, slot);
    } else {
        stream->inbox[before.received % RDMA_WINDOW] = (struct inbound){ frame, slot };
        fcond_wake_all(&stream->can_receive);
    }
    if (stream->window.acked != before.acked)
        frames_acked(stream, before.acked);
}

static void read_completed(struct stream *stream)
{
    struct read *read = oldest_read(stream);

    assert(read);
    if (pin_end(stream, &read->pin))
        totals.direct_bytes += read->bytes;
    stream->moved_bytes += read->bytes;
    stream->reads_done++;
    stream->credit_is_urgent = true;
    credit_update(stream);
    fcond_wake_all(&stream->can_receive);
}

static void complete(struct stream *stream, const struct env_rdma_completion *completion)
{
    if (completion->ret < 0)
        return stream_fail(stream, completion->ret);
    switch (completion->id) {
    case ID_FRAME:
        stream->sends_done++;
        return fcond_wake_all(&stream->can_send);
    case ID_CREDIT:
        stream->credit_is_posted = false;
        return credit_update(stream);
    case ID_READ:
        return read_completed(stream);
    case ID_PROBE:
        stream->probe_is_posted = false;
        return;
    default:
        assert(completion->id < RECEIVE_SLOTS);
        return frame_received(stream, (unsigned)completion->id, completion->bytes);
    }
}

/* A write of no bytes needs no key and no credit, and the peer's device acknowledges it. */
static void probe_post(struct stream *stream)
{
    if (!stream->probe_is_posted)
        post(stream, &(struct env_rdma_work){ .op = ENV_RDMA_WRITE, .id = ID_PROBE });
    stream->probe_is_posted = true;
}

static void poller(void *arg)
{
    struct env_rdma_completion completions[ENV_RDMA_COMPLETIONS_MAX];
    struct stream *stream = arg;

    for (;;) {
        int count = env_rdma_wait(stream->rdma, env_now_ns() + PROBE_NS, completions);
        HOLD(&stream->mutex);
        if (count == -ETIMEDOUT)
            probe_post(stream);
        else if (count < 0)
            stream_fail(stream, count);
        for (int i = 0; i < count && !stream->error; i++)
            complete(stream, &completions[i]);
        if (stream->error) {
            stream->poller_runs = false;
            fcond_wake_all(&stream->poller_ended);
            return;
        }
    }
}

/* --- life ------------------------------------------------------------------------------------- */

static int stream_start(const struct transport *transport, struct lane *lane)
{
    struct stream *stream = transport->state;

    HOLD(&stream->mutex);
    int ret = fiber_start_on(lane, "rdma-poller", poller, stream);
    stream->was_started = stream->poller_runs = ret == 0;
    return ret;
}

static int stream_progress(const struct transport *transport, struct env_transfer *ret_transfer)
{
    struct stream *stream = transport->state;

    HOLD(&stream->mutex);
    *ret_transfer = (struct env_transfer){
        .moved_bytes = stream->moved_bytes,
        .unread_bytes = next_frame(stream) && !oldest_read(stream), /* only zero or not matters */
        .unsent_bytes = stream->is_sending,
    };
    return 0;
}

static void stream_shutdown(const struct transport *transport)
{
    struct stream *stream = transport->state;

    HOLD(&stream->mutex);
    stream_fail(stream, -ECANCELED);
}

static void stream_free(void *arg)
{
    struct stream *stream = arg;

    pin_end(stream, &stream->buffers_pin);
    assert(stream->registered_bytes == 0);
    env_rdma_close(stream->rdma);
    if (stream->buffers)
        munmap(stream->buffers, sizeof(*stream->buffers));
    pthread_mutex_destroy(&stream->mutex);
    free(stream);
}

static void stream_close(const struct transport *transport)
{
    struct stream *stream = transport->state;

    {
        HOLD(&stream->mutex);
        stream_fail(stream, -ECANCELED);
        while (stream->poller_runs)
            fcond_wait(&stream->poller_ended, &stream->mutex, "the RDMA poller's end");
    }
    if (stream->was_started)
        hop(pool_closing(), stream_free, stream); /* device commands take milliseconds */
    else
        stream_free(stream);
    totals.connections--;
}

static const struct transport_ops stream_ops = {
    .start = stream_start,
    .send = stream_send,
    .recv = stream_recv,
    .recv_all = stream_recv_all,
    .is_at_bulk = stream_is_at_bulk,
    .progress = stream_progress,
    .shutdown = stream_shutdown,
    .close = stream_close,
};

static void stream_set_up(void *arg)
{
    struct stream *stream = arg;
    void *map = mmap(NULL, sizeof(*stream->buffers), PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    stream->buffers = map == MAP_FAILED ? NULL : map;
    if (stream
            ->buffers) /* before Linux 5.12, a fork would leave the device with the child's copy */
        (void)madvise(map, sizeof(*stream->buffers), MADV_DONTFORK);
    stream->error = stream->buffers
                        ? env_rdma_create_queues(stream->rdma, SEND_QUEUE, RECEIVE_SLOTS)
                        : -ENOMEM;
    if (!stream->error)
        stream->error = pin_begin(stream, &stream->buffers_pin, stream->buffers,
                                  sizeof(*stream->buffers), ENV_RDMA_LOCAL);
    for (unsigned slot = 0; slot < RECEIVE_SLOTS && !stream->error; slot++)
        receive_post(stream, slot);
}

int rdma_stream_new(struct env_rdma *rdma, const struct env_address *peer,
                    struct transport *ret_transport)
{
    struct stream *stream = calloc(1, sizeof(*stream));

    if (!stream)
        return -ENOMEM;
    stream->rdma = rdma;
    env_address_format(peer, stream->peer, sizeof(stream->peer));
    pthread_mutex_init(&stream->mutex, NULL);
    fcond_init(&stream->can_send);
    fcond_init(&stream->can_receive);
    fcond_init(&stream->poller_ended);
    hop(pool_default(), stream_set_up, stream);
    int ret = stream->error;
    if (ret < 0) {
        stream->rdma = NULL;
        stream_free(stream);
        return ret;
    }
    totals.connections++;
    *ret_transport = (struct transport){ .ops = &stream_ops, .fd = -1, .state = stream };
    return 0;
}

struct rdma_stats rdma_stats_get(void)
{
    return (struct rdma_stats){
        .connections = totals.connections,
        .inline_bytes = totals.inline_bytes,
        .direct_bytes = totals.direct_bytes,
        .copied_bytes = totals.copied_bytes,
        .registered_bytes = totals.registered_bytes,
        .registered_bytes_max = totals.registered_bytes_max,
    };
}

void rdma_stats_each(void (*fn)(void *arg, const char *key, uint64_t value), void *arg)
{
    struct rdma_stats stats = rdma_stats_get();

    fn(arg, "rdma-connections", stats.connections);
    fn(arg, "rdma-inline-bytes", stats.inline_bytes);
    fn(arg, "rdma-direct-bytes", stats.direct_bytes);
    fn(arg, "rdma-copied-bytes", stats.copied_bytes);
    fn(arg, "rdma-registered-bytes", stats.registered_bytes);
    fn(arg, "rdma-registered-bytes-max", stats.registered_bytes_max);
}
