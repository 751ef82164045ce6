/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick refuses a descriptor whose locks went to another client, but sees only the base file.
 * So a descriptor that has taken a lock is verified there before it changes other blocks. Once a
 * second is enough: a client keeps its locks through several seconds of silence. */
#include <errno.h>
#include <stdlib.h>

#include "xlators/features/shard/shard.h"

struct fence { /* the slot of an fd */
    _Atomic uint64_t valid_until_ns;
};

int shard_lk(struct xlator *xl, struct call *call, const struct lk_args *in, struct lk_reply *out)
{
    if (!slot_get(&in->fd->slots, xl)) {
        struct fence *fence = calloc(1, sizeof(*fence));
        const struct fence *stored = fence ? slot_add(&in->fd->slots, xl, fence) : NULL;
        if (stored != fence)
            free(fence);
        if (!stored)
            return -ENOLCK;
    }
    return fop_lk(first_child(xl), call, in, out);
}

void shard_release(struct xlator *xl, struct fd *fd, void *state)
{
    (void)xl;
    (void)fd;
    free(state);
}

int shard_fence_check(struct shard_op *op, struct fd *fd)
{
    struct fence *fence = slot_get(&fd->slots, op->xl);
    /* With xdata the request is never answered from a leased descriptor. */
    const struct fstat_args in = { .fd = fd, .xdata = op->shard->layout_request };

    if (!fence)
        return 0;
    uint64_t now_ns = env_now_ns();
    if (now_ns < fence->valid_until_ns)
        return 0;
    int ret = shard_call(op, FOP_FSTAT, &in, NULL);
    if (ret >= 0)
        fence->valid_until_ns = now_ns + NS_PER_S;
    return ret;
}
