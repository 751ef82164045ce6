/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The input is a series of steps: a byte that says how many frames we send and consume, a length
 * byte, and a frame of the peer. A frame that is accepted encodes to the same bytes, and no series
 * takes a window beyond its bounds. */
#include "rpc/rdma_frame.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void receive(struct rdma_window *window, const uint8_t *data, size_t bytes)
{
    uint8_t again[RDMA_FRAME_BYTES_MAX];
    struct rdma_frame frame;

    if (rdma_frame_decode(data, bytes, &frame) < 0)
        return;
    assert((frame.bytes == 0) == (frame.type == RDMA_CREDIT));
    assert(frame.bytes <= RDMA_OFFER_BYTES_MAX);
    if (frame.type == RDMA_DATA)
        memcpy(again + RDMA_HEADER_BYTES, frame.data, frame.bytes);
    assert(rdma_frame_encode(&frame, again) == bytes && memcmp(again, data, bytes) == 0);

    struct rdma_window before = *window;
    if (rdma_window_receive(window, &frame) < 0)
        assert(memcmp(&before, window, sizeof(before)) == 0);
    assert(window->sent - window->acked <= before.sent - before.acked);
    assert(window->received - window->reported <= RDMA_WINDOW);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint32_t start = UINT32_MAX - 2; /* the counters wrap soon */
    struct rdma_window window = { start, start, start, start, start };

    if (size >= ENV_RDMA_HELLO_BYTES)
        assert(rdma_hello_decode(data) <= RDMA_BAD_VERSION);
    receive(&window, data, size);
    for (size_t at = 0; at + 2 <= size && at + 2 + data[at + 1] <= size; at += 2 + data[at + 1]) {
        window.sent += MIN(data[at] & 15u, RDMA_WINDOW - (window.sent - window.acked));
        window.reported += MIN((uint32_t)data[at] >> 4, window.received - window.reported);
        receive(&window, data + at + 2, data[at + 1]);
    }
    return 0;
}
