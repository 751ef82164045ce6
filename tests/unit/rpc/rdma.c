/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What needs no device: the bytes of docs/spec/mortar-rdma.md, the credit rules, and RPC on a
 * transport that shortens prefixes or buffers nothing. tests/rdma/stream.c has the rest. */
#include "../core/backends.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/sync.h"
#include "rpc/client.h"
#include "rpc/rdma_frame.h"
#include "rpc/server.h"

static void frames_have_the_documented_bytes(void)
{
    static const uint8_t offer[] = "\0\0\0\2\0\0\0\5\0\1\0\0\0\0\x12\x34\0\0\0\0\0\0\0\x80";
    uint8_t bytes[sizeof(offer) - 1], hello[ENV_RDMA_HELLO_BYTES];
    struct rdma_frame frame;

    check_equal(rdma_frame_decode(offer, sizeof(bytes), &frame), 0);
    check(frame.type == RDMA_OFFER && frame.consumed == 5 && frame.bytes == 65536);
    check(frame.key == 0x1234 && frame.address == 0x80);
    check_equal(rdma_frame_encode(&frame, bytes), sizeof(bytes));
    check(memcmp(bytes, offer, sizeof(bytes)) == 0);
    rdma_hello_encode(RDMA_USES_TLS, hello);
    check(memcmp(hello, "MRMA\0\0\0\1\0\0\0\5", sizeof(hello)) == 0);
    hello[7] = 2;
    check_equal(rdma_hello_decode(hello), RDMA_BAD_VERSION);
}

static void malformed_frames_are_refused(void)
{
    static const struct {
        const char *data;
        size_t bytes;
    } rows[] = {
        { "\0\0\0\3\0\0\0", 7 },                                      /* short */
        { "\0\0\0\1\0\0\0\0", 8 },                                    /* no data */
        { "\0\0\0\3\0\0\0\0x", 9 },                                   /* a credit with data */
        { "\0\0\0\4\0\0\0\0", 8 },                                    /* unknown */
        { "\0\0\0\2\0\0\0\0\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\0", 24 },   /* an empty offer */
        { "\0\0\0\2\0\0\0\0\0\x10\0\1\0\0\0\1\0\0\0\0\0\0\0\0", 24 }, /* over 1 MiB */
        { "\0\0\0\2\0\0\0\0\0\0\0\2\0\0\0\1\377\377\377\377\377\377\377\377", 24 }, /* wraps */
    };
    struct rdma_frame frame;

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        check_equal(rdma_frame_decode((const uint8_t *)rows[i].data, rows[i].bytes, &frame),
                    -EBADMSG);
}

static void a_peer_is_held_to_its_credits(void)
{
    const uint32_t start = UINT32_MAX - 1;
    struct rdma_window window = { start + 3, start, start, start, start };
    struct rdma_frame data = { .type = RDMA_DATA, .consumed = start };
    struct rdma_frame credit = { .type = RDMA_CREDIT, .consumed = start };

    for (unsigned i = 0; i < RDMA_WINDOW; i++)
        check_equal(rdma_window_receive(&window, &data), 0);
    check_equal(rdma_window_receive(&window, &data), -EPROTO);
    check_equal(rdma_window_receive(&window, &credit), -EPROTO); /* reports nothing */
    credit.consumed = start + 4;
    check_equal(rdma_window_receive(&window, &credit), -EPROTO); /* more than we sent */
    credit.consumed = start + 3;
    check_equal(rdma_window_receive(&window, &credit), 0);
    window.reported++;
    check_equal(rdma_window_receive(&window, &data), -EPROTO); /* takes a report back */
    data.consumed = start + 3;
    check_equal(rdma_window_receive(&window, &data), 0);
}

static _Atomic uint64_t held_bytes;

static void note_held(struct rpc_request *req)
{
    struct rpc_server_stats stats;

    rpc_server_get_stats(rpc_conn_server(req->conn), &stats);
    held_bytes = stats.held_bytes;
    rpc_no_reply(req);
}

static bool always_at_bulk(const struct transport *transport)
{
    (void)transport;
    return true;
}

static void a_request_that_hides_its_reply_size_is_charged_the_maximum(void)
{
    static const struct rpc_procedure procedure = { "READ", note_held, .reply_size_at = 4 };
    static const struct rpc_program program = { 77, 1, "test", &procedure, 1 };
    static const struct rpc_cred nobody = { .flavor = RPC_AUTH_NONE };
    AUTO(rpc_server) server = NULL;
    uint8_t room[256];
    struct writer w = writer_into(room, sizeof(room));
    int fds[2];

    writer_u32(&w, 0);
    rpc_encode_call(&w, 2, 77, 1, 0, &nobody);
    size_t header_bytes = w.used;
    writer_u64(&w, PAYLOAD_BYTES_MAX);
    writer_patch_u32(&w, 0, (uint32_t)(w.used - 4) | 0x80000000u);
    check_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    struct transport transport = transport_of_socket(fds[0]);
    struct transport_ops ops = *transport.ops;
    ops.is_at_bulk = always_at_bulk;
    transport.ops = &ops;
    check_equal(rpc_server_new(&(struct rpc_server_config){ .name = "test" }, &server), 0);
    check_equal(rpc_server_register(server, &program), 0);
    AUTO(rpc_conn) conn = rpc_server_adopt_transport(server, transport, &(struct env_address){ 0 });

    held_bytes = 0;
    check_equal(write(fds[1], room, header_bytes), header_bytes);
    for (uint64_t received = 0, sent; received == 0; env_sleep(NS_PER_MS))
        rpc_conn_counts(conn, &received, &sent);
    check_equal(write(fds[1], room + header_bytes, 8), 8);
    while (!held_bytes)
        env_sleep(NS_PER_MS);
    check(held_bytes >= PAYLOAD_BYTES_MAX);
    rpc_server_stop(server);
    close(fds[1]);
}

static void call_with_payload(void *arg)
{
    static const struct rpc_cred nobody = { .flavor = RPC_AUTH_NONE };
    AUTO(rpc_call) call = rpc_call_new(arg, 77, 1, 0, &nobody);
    struct payload payload = { 0 };

    check_equal(payload_alloc(&payload, PAYLOAD_BYTES_MAX), 0);
    rpc_call_add_payload(call, &payload);
    payload_fini(&payload);
    call->until_ns = env_now_ns() + 60 * NS_PER_S;
    check_equal(rpc_call_run(call), 0);
}

/* A server admits no more requests until its replies were taken. */
static void a_client_with_a_full_send_queue_still_reads_replies(void)
{
    enum {
        CALLS = 2,
        FIRST_XID = 2,
    };
    AUTO(rpc_client) client = NULL;
    struct rpc_client_stats stats = { 0 };
    struct fgroup group;
    int fds[2];

    check_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    check_equal(rpc_client_new(&(struct rpc_client_config){ .name = "test" }, &client), 0);
    check_equal(rpc_client_switch(client, fds[0]), 0);
    fgroup_init(&group, 0);
    for (unsigned i = 0; i < CALLS; i++)
        check_equal(fgroup_start(&group, "call", call_with_payload, client), 0);
    for (; stats.outstanding < CALLS; env_sleep(NS_PER_MS))
        rpc_client_get_stats(client, &stats);
    for (unsigned i = 0; i < CALLS; i++) {
        uint8_t room[64];
        struct writer w = writer_into(room, sizeof(room));
        writer_u32(&w, 0);
        rpc_encode_reply(&w, FIRST_XID + i, RPC_SUCCESS);
        writer_patch_u32(&w, 0, (uint32_t)(w.used - 4) | 0x80000000u);
        check_equal(write(fds[1], room, w.used), w.used);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    close(fds[1]);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(frames_have_the_documented_bytes, PLAIN_ONLY),
    FIBER_CASE(malformed_frames_are_refused, PLAIN_ONLY),
    FIBER_CASE(a_peer_is_held_to_its_credits, PLAIN_ONLY),
    FIBER_CASE(a_request_that_hides_its_reply_size_is_charged_the_maximum, REAL),
    FIBER_CASE(a_client_with_a_full_send_queue_still_reads_replies, REAL),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
