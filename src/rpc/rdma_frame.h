/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The RDMA transport's wire format and its credit rules (docs/spec/mortar-rdma.md).
 *
 *     ret = rdma_frame_decode(slot, bytes, &frame);
 *     if (ret == 0)
 *         ret = rdma_window_receive(&window, &frame); */
#pragma once

#include "core/env_rdma.h"

enum {
    RDMA_WINDOW = 32, /* data and offer frames that a peer has not reported as consumed */
    RDMA_FRAME_BYTES_MAX = 8192,
    RDMA_HEADER_BYTES = 8,
    RDMA_OFFER_BYTES_MAX = 1 << 20,
};

/* Why a brick does not accept RDMA connections. */
enum rdma_status {
    RDMA_READY,
    RDMA_FAILED,
    RDMA_NOT_BUILT,
    RDMA_NO_DEVICE,
    RDMA_NO_MEMORY,
    RDMA_USES_TLS,
    RDMA_BAD_VERSION,
};

void rdma_hello_encode(enum rdma_status status, uint8_t hello[ENV_RDMA_HELLO_BYTES]) nowait;
/* RDMA_BAD_VERSION also for what is no hello; RDMA_FAILED for an unknown status. */
enum rdma_status rdma_hello_decode(const uint8_t hello[ENV_RDMA_HELLO_BYTES]) nowait;

enum rdma_frame_type {
    RDMA_DATA = 1,   /* carries the next bytes of the stream */
    RDMA_OFFER = 2,  /* says where to read them */
    RDMA_CREDIT = 3, /* only reports `consumed` */
};

struct rdma_frame {
    enum rdma_frame_type type;
    uint32_t consumed;
    uint32_t bytes;      /* of the stream */
    const uint8_t *data; /* RDMA_DATA */
    uint32_t key;        /* RDMA_OFFER */
    uint64_t address;
};

/* Returns the frame's size. The bytes of RDMA_DATA must be at to + RDMA_HEADER_BYTES already. */
uint32_t rdma_frame_encode(const struct rdma_frame *frame, uint8_t *to) nowait;
/* -EBADMSG. ret_frame->data points into the input. */
must_check int rdma_frame_decode(const uint8_t *from, size_t bytes, struct rdma_frame *ret_frame)
    nowait;

/* Counts of data and offer frames, modulo 2^32. */
struct rdma_window {
    uint32_t sent, acked;                  /* ours */
    uint32_t received, consumed, reported; /* the peer's */
};

/* Counts the frame. -EPROTO, and nothing changes: it breaks the credit rules. */
must_check int rdma_window_receive(struct rdma_window *window, const struct rdma_frame *frame)
    nowait;
