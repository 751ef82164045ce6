/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/rdma_frame.h"

#include "rpc/xdr.h"

enum {
    MAGIC = 0x4d524d41, /* "MRMA" */
    VERSION = 1,
    OFFER_FRAME_BYTES = RDMA_HEADER_BYTES + 16,
};

/* The words that are read leave their input unchanged. */
static struct reader reader_of_const(const uint8_t *from, size_t bytes)
{
    union {
        const uint8_t *from;
        uint8_t *writable;
    } input = { from };

    return reader_of(input.writable, bytes);
}

void rdma_hello_encode(enum rdma_status status, uint8_t hello[ENV_RDMA_HELLO_BYTES])
{
    struct writer w = writer_into(hello, ENV_RDMA_HELLO_BYTES);

    WRITER_WORDS(&w, MAGIC, VERSION, status);
}

enum rdma_status rdma_hello_decode(const uint8_t hello[ENV_RDMA_HELLO_BYTES])
{
    struct reader r = reader_of_const(hello, ENV_RDMA_HELLO_BYTES);
    uint32_t magic, version, status;

    if (reader_u32(&r, &magic) < 0 || reader_u32(&r, &version) < 0 || reader_u32(&r, &status) < 0 ||
        magic != MAGIC || version != VERSION)
        return RDMA_BAD_VERSION;
    return status <= RDMA_BAD_VERSION ? (enum rdma_status)status : RDMA_FAILED;
}

uint32_t rdma_frame_encode(const struct rdma_frame *frame, uint8_t *to)
{
    struct writer w = writer_into(to, OFFER_FRAME_BYTES);

    writer_u32(&w, frame->type);
    writer_u32(&w, frame->consumed);
    if (frame->type == RDMA_OFFER) {
        writer_u32(&w, frame->bytes);
        writer_u32(&w, frame->key);
        writer_u64(&w, frame->address);
    }
    return (uint32_t)w.used + (frame->type == RDMA_DATA ? frame->bytes : 0);
}

static bool offer_decode(struct reader *r, struct rdma_frame *frame)
{
    return reader_u32(r, &frame->bytes) == 0 && reader_u32(r, &frame->key) == 0 &&
           reader_u64(r, &frame->address) == 0 && reader_left(r) == 0 && frame->bytes > 0 &&
           frame->bytes <= RDMA_OFFER_BYTES_MAX && frame->address <= UINT64_MAX - frame->bytes;
}

int rdma_frame_decode(const uint8_t *from, size_t bytes, struct rdma_frame *ret_frame)
{
    struct reader r = reader_of_const(from, bytes);
    struct rdma_frame frame = { 0 };
    uint32_t type;

    if (bytes > RDMA_FRAME_BYTES_MAX || reader_u32(&r, &type) < 0 ||
        reader_u32(&r, &frame.consumed) < 0)
        return -EBADMSG;
    if (type == RDMA_DATA && reader_left(&r) > 0) {
        frame.data = r.pos;
        frame.bytes = (uint32_t)reader_left(&r);
    } else if (!(type == RDMA_OFFER && offer_decode(&r, &frame)) &&
               !(type == RDMA_CREDIT && reader_left(&r) == 0)) {
        return -EBADMSG;
    }
    frame.type = (enum rdma_frame_type)type;
    *ret_frame = frame;
    return 0;
}

int rdma_window_receive(struct rdma_window *window, const struct rdma_frame *frame)
{
    uint32_t newly_acked = frame->consumed - window->acked;
    bool is_credit = frame->type == RDMA_CREDIT;

    if (newly_acked > window->sent - window->acked)
        return -EPROTO;
    if (is_credit ? newly_acked == 0 : window->received - window->reported >= RDMA_WINDOW)
        return -EPROTO;
    window->acked = frame->consumed;
    window->received += !is_credit;
    return 0;
}
