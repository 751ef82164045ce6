/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the vhost-user targets do with a queue: its requests must stay within memory and image. */
#pragma once

#include <string.h>

#include "core/log.h"
#include "vhost/blk.h"

enum {
    GUEST_REQUESTS_MAX = 32
};

static const struct blk guest_disk = { .bytes = 1 << 20, .serial = "serial" };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static inline bool is_guests(const struct memory *memory, struct iovec piece)
{
    for (unsigned i = 0; i < memory->count; i++) {
        const struct mapping *mapping = &memory->regions[i].mapping;
        const uintptr_t start = (uintptr_t)piece.iov_base, base = (uintptr_t)mapping->data;
        if (start >= base && start + piece.iov_len <= base + mapping->bytes)
            return true;
    }
    return false;
}

static inline void check_request(const struct memory *memory, const struct blk_request *request)
{
    uint64_t bytes = 0;

    assert(request->offset <= guest_disk.bytes);
    assert(request->bytes <= guest_disk.bytes - request->offset);
    assert(is_guests(memory, (struct iovec){ request->status, 1 }));
    for (unsigned i = 0; i < request->data_count; i++) {
        assert(is_guests(memory, request->data[i]));
        bytes += request->data[i].iov_len;
        if (request->type == VIRTIO_BLK_T_IN) /* may overwrite the rings */
            memset(request->data[i].iov_base, 1, request->data[i].iov_len);
    }
    assert(!request->data || request->type == VIRTIO_BLK_T_GET_ID || bytes == request->bytes);
}

static inline void serve_queue(struct virtqueue *queue)
{
    static struct chain chain;
    struct blk_request request;

    for (unsigned i = 0;
         i < GUEST_REQUESTS_MAX && virtqueue_is_running(queue) && virtqueue_take(queue, &chain);
         i++) {
        const uint8_t status = blk_parse(&guest_disk, &chain, &request);
        if (status == VIRTIO_BLK_S_OK)
            check_request(queue->memory, &request);
        blk_complete(queue, &chain, &request, status);
    }
    virtqueue_notify(queue);
}
