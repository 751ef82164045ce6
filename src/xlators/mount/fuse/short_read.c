/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/short_read.h"

#include "core/env.h"
#include "xlators/mount/fuse/caller_syscall.h"

/* The truncating thread lowers the size after the reply, and gives no sign. This is the time for
 * the reply to reach it, and all that a thread gets which /proc does not show. */
#define GRACE_NS (5 * NS_PER_MS)
/* The truncation may wait for a change of the graph, which waits for the READ. */
#define WAIT_LIMIT_NS NS_PER_S

int short_read_exclude(struct request *req, int (*handler)(struct request *req))
{
    AUTO(inode) inode = inode_ref(request_inode(req));
    struct inode_state *state = slot_get(&inode->slots, req->fuse->xl);

    if (!state) /* it was never opened */
        return handler(req);
    const uint64_t limit_ns = env_now_ns() + WAIT_LIMIT_NS;
    state->truncations_begun++;
    while (state->size_stores > 0 && env_now_ns() < limit_ns)
        env_sleep(NS_PER_MS);
    state->truncations++;
    const int ret = handler(req);
    state->truncator = req->in.pid;
    state->truncated_ns = env_now_ns();
    state->truncations--;
    state->truncations_ended++;
    return ret;
}

bool short_read_store_begin(struct inode_state *state, unsigned truncations_ended)
{
    state->size_stores++;
    if (state->truncations_begun == truncations_ended)
        return true;
    state->size_stores--;
    return false;
}

void short_read_store_end(struct inode_state *state)
{
    state->size_stores--;
}

void short_read_note_write(struct inode_state *state)
{
    if (state->truncated_ns)
        state->truncated_ns = 0;
}

bool short_read_is_outdated(struct inode_state *state, uint64_t end, uint64_t size_before)
{
    const uint64_t limit_ns = env_now_ns() + WAIT_LIMIT_NS;

    while ((state->truncations > 0 || state->truncated_ns) && env_now_ns() < limit_ns) {
        uint64_t truncated_ns = state->truncated_ns;
        if (state->truncations > 0 || env_now_ns() < truncated_ns + GRACE_NS) {
            env_sleep(NS_PER_MS);
            continue;
        }
        caller_await_progress(state->truncator);
        atomic_compare_exchange_strong(&state->truncated_ns, &truncated_ns, 0);
    }
    const uint64_t size = state->watch.size;
    return size != size_before && size > end;
}
