/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* rdma-stream ADDRESS: both ends of the RDMA transport in one process, on the local device that has
 * ADDRESS. A "bare" end uses the device directly, to check what the transport lets a peer do. */
#include "../unit/core/backends.h"

#include <errno.h>

#include "core/sync.h"
#include "rpc/rdma_frame.h"
#include "rpc/rdma_stream.h"

enum {
    FIRST_PORT = 20000,
    SECRET_AT = 4096 + 100, /* so that the offered bytes share their pages with others */
    SECRET_BYTES = 70000,
    BARE_SLOTS = 4,
    PIECE_BYTES_MAX = 3 << 20,
    REGISTERED_BYTES_MAX = 16 << 20,
};
#define LIMIT_NS (120 * NS_PER_S)

static const char *host;

struct end {
    struct env_rdma *rdma;
    struct transport transport; /* closed for a bare end */
    struct env_rdma_region region;
    struct {
        uint8_t slots[BARE_SLOTS][RDMA_FRAME_BYTES_MAX], frame[64], data[SECRET_BYTES + 1];
    } memory;
};

struct pair {
    struct end ours, peer;
    struct env_rdma *listener;
};

static void end_prepare(struct end *end, const struct env_address *address, bool is_bare)
{
    if (!is_bare) {
        check_equal(rdma_stream_new(end->rdma, address, &end->transport), 0);
        return;
    }
    check_equal(env_rdma_create_queues(end->rdma, BARE_SLOTS, BARE_SLOTS), 0);
    check_equal(env_rdma_register(end->rdma, &end->memory, sizeof(end->memory), ENV_RDMA_LOCAL,
                                  &end->region),
                0);
    for (unsigned i = 0; i < BARE_SLOTS; i++) {
        const struct env_rdma_work work = { .op = ENV_RDMA_RECEIVE,
                                            .id = i,
                                            .data = end->memory.slots[i],
                                            .bytes = RDMA_FRAME_BYTES_MAX,
                                            .key = end->region.key };
        check_equal(env_rdma_post(end->rdma, &work), 0);
    }
}

static void accept_one(void *arg)
{
    uint8_t hello[ENV_RDMA_HELLO_BYTES];
    struct env_address address;
    struct pair *pair = arg;

    check_equal(env_rdma_next_request(pair->listener, &address, hello, &pair->ours.rdma), 0);
    check_equal(rdma_hello_decode(hello), RDMA_READY);
    end_prepare(&pair->ours, &address, false);
    check_equal(env_rdma_accept(pair->ours.rdma, hello), 0);
}

static struct pair *pair_new(bool peer_is_bare)
{
    static uint16_t port = FIRST_PORT;
    const struct env_rdma_deadline deadline = { env_now_ns() + LIMIT_NS, NULL };
    struct pair *pair = calloc(1, sizeof(*pair));
    uint8_t hello[ENV_RDMA_HELLO_BYTES];
    struct env_address address;
    struct fgroup group;

    check_equal(env_resolve(host, port++, AF_UNSPEC, &address, 1), 1);
    check_equal(env_rdma_listen(&address, &pair->listener), 0);
    fgroup_init(&group, 0);
    check_equal(fgroup_start(&group, "accept", accept_one, pair), 0);
    check_equal(env_rdma_resolve(&address, false, &deadline, &pair->peer.rdma), 0);
    end_prepare(&pair->peer, &address, peer_is_bare);
    rdma_hello_encode(RDMA_READY, hello);
    check_equal(env_rdma_connect(pair->peer.rdma, hello, &deadline), 0);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    env_rdma_close(pair->listener);
    check_equal(pair->ours.transport.ops->start(&pair->ours.transport, lane_self()), 0);
    if (!peer_is_bare)
        check_equal(pair->peer.transport.ops->start(&pair->peer.transport, lane_self()), 0);
    return pair;
}

static void pair_free(struct pair *pair)
{
    transport_close(&pair->ours.transport);
    transport_close(&pair->peer.transport);
    if (pair->peer.region.handle) {
        env_rdma_deregister(&pair->peer.region);
        env_rdma_close(pair->peer.rdma);
    }
    free(pair);
}

/* --- two transports --------------------------------------------------------------------------- */

struct flow {
    const struct transport *from, *to;
    uint64_t bytes;
    unsigned seed;
};

/* Its period is prime, so that a misplaced piece shows. */
static const uint8_t *pattern_at(uint64_t offset)
{
    enum {
        PERIOD = 65521
    };
    static uint8_t pattern[PERIOD + 2 * PIECE_BYTES_MAX];
    static bool is_made;

    for (unsigned i = 0, seed = 1; !is_made && i < sizeof(pattern); i++)
        pattern[i] = i < PERIOD ? (uint8_t)(rand_r(&seed) >> 8) : pattern[i - PERIOD];
    is_made = true;
    return pattern + offset % PERIOD;
}

/* From one byte to megabytes, each magnitude about equally often. */
static size_t piece_bytes(unsigned *seed, uint64_t left)
{
    uint64_t most = (uint64_t)PIECE_BYTES_MAX >> (unsigned)rand_r(seed) % 20;
    uint64_t bytes = 1 + (uint64_t)rand_r(seed) % most;

    return MIN(bytes, left);
}

static void flow_send(void *arg)
{
    const struct flow *flow = arg;
    unsigned seed = flow->seed;

    for (uint64_t done = 0; done < flow->bytes;) {
        struct iovec iov[8];
        bool is_bulk[ARRAY_SIZE(iov)];
        uint64_t begin = done;
        for (size_t i = 0; i < ARRAY_SIZE(iov); i++) {
            iov[i] = (struct iovec){ (void *)pattern_at(done),
                                     piece_bytes(&seed, flow->bytes - done) };
            is_bulk[i] = rand_r(&seed) % 3 != 0;
            done += iov[i].iov_len;
        }
        check_equal(flow->from->ops->send(flow->from, iov, is_bulk, ARRAY_SIZE(iov)), done - begin);
    }
}

static void flow_receive(void *arg)
{
    const struct flow *flow = arg;
    unsigned seed = ~flow->seed;
    AUTO_FREE uint8_t *buffer = malloc(PIECE_BYTES_MAX);

    for (uint64_t done = 0; done < flow->bytes;) {
        size_t wanted = piece_bytes(&seed, flow->bytes - done), first = wanted / 3;
        const struct iovec iov[] = { { buffer, first }, { buffer + first, wanted - first } };
        bool wants_all = rand_r(&seed) % 4 != 0;
        ssize_t bytes = wants_all ? flow->to->ops->recv_all(flow->to, iov, 2)
                                  : flow->to->ops->recv(flow->to, buffer, wanted);
        check(wants_all ? bytes == (ssize_t)wanted : bytes > 0 && bytes <= (ssize_t)wanted);
        check(memcmp(buffer, pattern_at(done), (size_t)bytes) == 0);
        done += (uint64_t)bytes;
    }
}

static void any_mix_of_sizes_arrives_in_order_in_both_directions(void)
{
    const char *rounds = getenv("MORTAR_ROUNDS");
    uint64_t bytes = rounds && strcmp(rounds, "soak") == 0 ? 100 << 20 : 8 << 20;
    struct pair *pair = pair_new(false);
    struct flow flows[] = { { &pair->ours.transport, &pair->peer.transport, bytes, 1 },
                            { &pair->peer.transport, &pair->ours.transport, bytes, 2 } };
    struct fgroup group;

    fgroup_init(&group, 0);
    for (size_t i = 0; i < ARRAY_SIZE(flows); i++) {
        check_equal(fgroup_start(&group, "send", flow_send, &flows[i]), 0);
        check_equal(fgroup_start(&group, "receive", flow_receive, &flows[i]), 0);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    pair_free(pair);
    check(rdma_stats_get().registered_bytes_max <= REGISTERED_BYTES_MAX);
    check_equal(rdma_stats_get().registered_bytes, 0);
}

/* One send on a fiber of its own. */
struct sending {
    const struct transport *transport;
    struct iovec iov;
    bool is_bulk, is_done;
    ssize_t ret;
    struct fgroup group;
};

static void sending_run(void *arg)
{
    struct sending *sending = arg;

    sending->ret = sending->transport->ops->send(sending->transport, &sending->iov,
                                                 &sending->is_bulk, 1);
    sending->is_done = true;
}

static void sending_begin(struct sending *sending, const struct end *end, const uint8_t *data,
                          size_t bytes, bool is_bulk)
{
    *sending = (struct sending){ .transport = &end->transport,
                                 .iov = { (void *)data, bytes },
                                 .is_bulk = is_bulk };
    fgroup_init(&sending->group, 0);
    check_equal(fgroup_start(&sending->group, "send", sending_run, sending), 0);
}

static ssize_t sending_end(struct sending *sending)
{
    fgroup_wait(&sending->group, NULL, NULL);
    fgroup_fini(&sending->group);
    return sending->ret;
}

static void expect_bytes(const struct end *end, size_t bytes)
{
    AUTO_FREE uint8_t *buffer = malloc(bytes);

    check_equal(end->transport.ops->recv_all(&end->transport, &(struct iovec){ buffer, bytes }, 1),
                bytes);
    check(memcmp(buffer, pattern_at(0), bytes) == 0);
}

static void a_sender_without_credits_waits_and_still_receives(void)
{
    enum {
        BYTES = 2 * RDMA_WINDOW * RDMA_FRAME_BYTES_MAX
    };
    struct pair *pair = pair_new(false);
    struct sending stalled, reverse;

    sending_begin(&stalled, &pair->ours, pattern_at(0), BYTES, false);
    sending_begin(&reverse, &pair->peer, pattern_at(0), BYTES, true);
    expect_bytes(&pair->ours, BYTES);
    check_equal(sending_end(&reverse), BYTES);
    check(!stalled.is_done);
    expect_bytes(&pair->peer, BYTES);
    check_equal(sending_end(&stalled), BYTES);
    pair_free(pair);
}

static void a_disconnect_ends_a_send_and_its_registrations(void)
{
    struct pair *pair = pair_new(false);
    uint64_t idle = rdma_stats_get().registered_bytes;
    struct sending sending;

    sending_begin(&sending, &pair->ours, pattern_at(0), 2 * PIECE_BYTES_MAX, true);
    check(pair->peer.transport.ops->is_at_bulk(&pair->peer.transport));
    check(rdma_stats_get().registered_bytes > idle);
    pair->peer.transport.ops->shutdown(&pair->peer.transport);
    check_equal(sending_end(&sending), -ENOTCONN);
    check_equal(rdma_stats_get().registered_bytes, idle);
    pair_free(pair);
}

/* --- a bare peer ------------------------------------------------------------------------------ */

static struct env_rdma_completion bare_wait(struct end *end, uint64_t id)
{
    struct env_rdma_completion completions[ENV_RDMA_COMPLETIONS_MAX];

    for (;;) {
        int count = env_rdma_wait(end->rdma, env_now_ns() + LIMIT_NS, completions);
        if (count == -ENOTCONN)
            return (struct env_rdma_completion){ .ret = count };
        check(count > 0);
        for (int i = 0; i < count; i++)
            if (completions[i].id == id)
                return completions[i];
    }
}

static int bare_run(struct end *end, struct env_rdma_work work)
{
    work.id = BARE_SLOTS;
    work.key = end->region.key;
    check_equal(env_rdma_post(end->rdma, &work), 0);
    return bare_wait(end, work.id).ret;
}

static int bare_send(struct end *end, struct rdma_frame frame)
{
    return bare_run(end, (struct env_rdma_work){
                             .op = ENV_RDMA_SEND,
                             .data = end->memory.frame,
                             .bytes = rdma_frame_encode(&frame, end->memory.frame) });
}

static int bare_access(struct end *end, enum env_rdma_op op, const struct rdma_frame *offer,
                       int offset, uint32_t bytes)
{
    return bare_run(end, (struct env_rdma_work){ .op = op,
                                                 .data = end->memory.data,
                                                 .bytes = bytes,
                                                 .remote_address = offer->address + offset,
                                                 .remote_key = offer->key });
}

/* Our end offers some bytes, and the peer has read them once. */
struct offered {
    struct pair *pair;
    struct sending sending;
    struct rdma_frame offer;
};

static struct end *offered_begin(struct offered *offered)
{
    offered->pair = pair_new(true);
    struct end *peer = &offered->pair->peer;
    sending_begin(&offered->sending, &offered->pair->ours, pattern_at(SECRET_AT), SECRET_BYTES,
                  true);
    check_equal(rdma_frame_decode(peer->memory.slots[0], bare_wait(peer, 0).bytes, &offered->offer),
                0);
    check_equal(offered->offer.type, RDMA_OFFER);
    check_equal(bare_access(peer, ENV_RDMA_READ, &offered->offer, 0, SECRET_BYTES), 0);
    check(memcmp(peer->memory.data, pattern_at(SECRET_AT), SECRET_BYTES) == 0);
    return peer;
}

static void offered_abort(struct offered *offered)
{
    offered->pair->ours.transport.ops->shutdown(&offered->pair->ours.transport);
    check(sending_end(&offered->sending) < 0);
    pair_free(offered->pair);
}

static void a_peer_cannot_read_beside_an_offer_or_write_to_it(void)
{
    static const struct {
        enum env_rdma_op op;
        int offset;
        uint32_t bytes;
    } rows[] = {
        { ENV_RDMA_READ, -1, 1 },
        { ENV_RDMA_READ, SECRET_BYTES, 1 },
        { ENV_RDMA_READ, 0, SECRET_BYTES + 1 },
        { ENV_RDMA_WRITE, 0, 1 },
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct offered offered;
        struct end *peer = offered_begin(&offered);
        check_equal(bare_access(peer, rows[i].op, &offered.offer, rows[i].offset, rows[i].bytes),
                    -EACCES);
        offered_abort(&offered);
    }
}

static void a_peer_cannot_read_an_offer_after_the_send_has_returned(void)
{
    struct offered offered;
    struct end *peer = offered_begin(&offered);

    check_equal(bare_send(peer, (struct rdma_frame){ .type = RDMA_CREDIT, .consumed = 1 }), 0);
    check_equal(sending_end(&offered.sending), SECRET_BYTES);
    check_equal(bare_access(peer, ENV_RDMA_READ, &offered.offer, 0, 1), -EACCES);
    pair_free(offered.pair);
}

static void a_peer_cannot_read_an_offer_of_another_connection(void)
{
    struct offered offered;
    struct end *peer = offered_begin(&offered);
    struct pair *other = pair_new(true);

    check_equal(bare_access(&other->peer, ENV_RDMA_READ, &offered.offer, 0, 1), -EACCES);
    check_equal(bare_access(peer, ENV_RDMA_READ, &offered.offer, 0, 1), 0);
    pair_free(other);
    offered_abort(&offered);
}

static void an_invalid_frame_ends_the_connection(void)
{
    static const struct {
        struct rdma_frame frame;
        int ret;
    } rows[] = {
        { { .type = RDMA_DATA }, -EBADMSG },
        { { .type = RDMA_CREDIT, .consumed = 1 }, -EPROTO },
        { { .type = RDMA_OFFER, .bytes = 1, .key = 0x12345 }, -EACCES },
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct pair *pair = pair_new(true);
        uint8_t byte;
        (void)bare_send(&pair->peer, rows[i].frame); /* the disconnect may overtake its result */
        check_equal(pair->ours.transport.ops->recv(&pair->ours.transport, &byte, 1), rows[i].ret);
        pair_free(pair);
    }
}

static const struct fiber_case cases[] = {
    FIBER_CASE(any_mix_of_sizes_arrives_in_order_in_both_directions, REAL),
    FIBER_CASE(a_sender_without_credits_waits_and_still_receives, REAL),
    FIBER_CASE(a_disconnect_ends_a_send_and_its_registrations, REAL),
    FIBER_CASE(a_peer_cannot_read_beside_an_offer_or_write_to_it, REAL),
    FIBER_CASE(a_peer_cannot_read_an_offer_after_the_send_has_returned, REAL),
    FIBER_CASE(a_peer_cannot_read_an_offer_of_another_connection, REAL),
    FIBER_CASE(an_invalid_frame_ends_the_connection, REAL),
};

int main(int argc, char **argv)
{
    check(argc == 2);
    host = argv[1];
    return on_backends(cases, ARRAY_SIZE(cases));
}
