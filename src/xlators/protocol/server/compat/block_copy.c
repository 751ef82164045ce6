/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/compat/block_copy.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "fop/holes.h"
#include "graph/gate.h"
#include "xlators/protocol/server/session.h"

#define HELD_BYTES_MAX (UINT64_C(1) << 30)
#define WAIT_NS (20 * NS_PER_S)
#define POLL_NS (20 * NS_PER_MS)

enum {
    CHUNK_BYTES = 128 << 10
};

struct block_copy {
    uint64_t length;
    char data[] counted_by(length);
};

static _Atomic uint64_t held_bytes;

void block_copy_free(struct block_copy *copy)
{
    if (!copy)
        return;
    assert(held_bytes >= copy->length);
    held_bytes -= copy->length;
    free(copy);
}

static bool bytes_hold(uint64_t length)
{
    for (uint64_t held = held_bytes; held + length <= HELD_BYTES_MAX;)
        if (atomic_compare_exchange_weak(&held_bytes, &held, held + length))
            return true;
    return false;
}

/* The other copies end with their clients' next requests. */
static struct block_copy *block_copy_new(const struct call *waiter, uint64_t length)
{
    const uint64_t until_ns = env_now_ns() + WAIT_NS;

    while (!bytes_hold(length)) {
        if (length > HELD_BYTES_MAX || env_now_ns() >= until_ns)
            return NULL;
        call_step_aside(waiter);
        env_sleep(POLL_NS);
    }
    struct block_copy *copy = malloc(sizeof(*copy) + length);
    if (copy)
        copy->length = length;
    else
        held_bytes -= length;
    return copy;
}

static uint32_t chunk_at(const struct block_copy *copy, uint64_t offset)
{
    return (uint32_t)MIN(copy->length - offset, (uint64_t)CHUNK_BYTES);
}

struct block_copy *block_copy_take(struct session *session, const struct call *waiter,
                                   struct inode *inode, uint64_t length)
{
    AUTO(block_copy) copy = block_copy_new(waiter, length);
    AUTO(fd) fd = fd_anonymous(inode);
    struct call call = { .pid = PID_SELF_HEAL };
    bool is_whole = copy && fd;

    for (uint64_t offset = 0; is_whole && offset < length; offset += CHUNK_BYTES) {
        const struct readv_args args = { .fd = fd,
                                         .offset = offset,
                                         .size = chunk_at(copy, offset) };
        struct readv_reply reply = { 0 };
        is_whole = graph_call(session->server->graph, &session->export_, &call, FOP_READV, &args,
                              &reply) >= 0 &&
                   reply.payload.bytes == args.size;
        if (is_whole)
            payload_copy_out(&reply.payload, copy->data + offset);
        readv_reply_fini(&reply);
    }
    return is_whole ? TAKE(copy) : NULL;
}

/* Holes stay holes. The last chunk sets the length. */
static bool needs_write(const struct block_copy *copy, uint64_t offset)
{
    const uint32_t bytes = chunk_at(copy, offset);

    return offset + bytes == copy->length || !is_zeros(copy->data + offset, bytes);
}

int block_copy_restore(const struct block_copy *copy, struct session *session, struct call *call,
                       struct inode *inode)
{
    AUTO(fd) fd = fd_anonymous(inode);
    struct fsync_reply synced = { 0 };
    int ret = fd ? 0 : -ENOMEM;

    for (uint64_t offset = 0; ret >= 0 && offset < copy->length; offset += CHUNK_BYTES) {
        struct writev_args args = { .fd = fd, .offset = offset };
        struct writev_reply reply = { 0 };
        if (!needs_write(copy, offset))
            continue;
        payload_add_borrowed(&args.payload, (void *)(uintptr_t)(copy->data + offset),
                             chunk_at(copy, offset));
        ret = stage_next(STAGE_BLOCK_CUTS, session, call, FOP_WRITEV, &args, &reply);
        if (ret >= 0 && (uint32_t)ret < chunk_at(copy, offset))
            ret = -ENOSPC;
        payload_fini(&args.payload);
        writev_reply_fini(&reply);
    }
    if (ret >= 0)
        ret = stage_next(STAGE_BLOCK_CUTS, session, call, FOP_FSYNC,
                         &(struct fsync_args){ .fd = fd }, &synced);
    fsync_reply_fini(&synced);
    return MIN(ret, 0);
}
