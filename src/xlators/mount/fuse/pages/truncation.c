/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/truncation.h"

#include <fcntl.h>

#include "core/env.h"
#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/pages/filling.h"

/* The truncating thread lowers the size after the reply, and gives no sign. This is the time for
 * the reply to reach it, and all that a thread gets which /proc does not show. */
#define GRACE_NS (5 * NS_PER_MS)
/* The truncation may wait for a change of the graph, which waits for the READ. */
#define WAIT_LIMIT_NS NS_PER_S
#define PROGRESS_LIMIT_NS (10 * NS_PER_S)

/* After a failed direct write Linux truncates the file to the size that it knows, although others
 * may have written beyond. That looks like ftruncate(2). Some writes fail before they reach us, and
 * fcntl(2) sets O_DIRECT without a request. */
enum truncation_origin pages_truncation_origin(const struct request *req)
{
    const struct fuse_setattr_in *in = request_in(req);
    struct handle *handle = in->valid & FATTR_FH ? handle_of(in->fh) : NULL;

    if (!handle || !handle->pages.file)
        return BY_PROGRAM;
    if (!atomic_exchange(&handle->pages.has_failed, false) &&
        (handle->inode_state->pages.backing_id || !size_may_be(handle->pages.file->size, in->size)))
        return BY_PROGRAM;
    switch (caller_syscall(req)) {
    case CALLER_TRUNCATES:
        return BY_PROGRAM;
    case CALLER_WRITES:
        return BY_KERNEL;
    default:
        return BY_EITHER;
    }
}

void pages_truncation_refused(struct request *req, const struct handle *handle, uint64_t bytes)
{
    size_note_attributes(handle->pages.file->size, bytes);
    size_note_change(handle->pages.file->size, 0, watch_send_size(req, handle));
}

struct pages *pages_truncate_begin(const struct request *req)
{
    struct inode_state *state = slot_get(&request_inode(req)->slots, req->fuse->xl);
    struct pages *pages = state ? state->pages.file : NULL;

    if (state && req->in.opcode == FUSE_OPEN)
        size_note_end(&state->pages.size, 0);
    if (!pages)
        return NULL;
    const uint64_t limit_ns = env_now_ns() + WAIT_LIMIT_NS;
    pages->size->truncations_begun++;
    while (pages->size->raises > 0 && env_now_ns() < limit_ns)
        env_sleep(NS_PER_MS);
    pages->truncations++;
    if (req->in.opcode == FUSE_OPEN)
        kept_note_truncated(pages, 0);
    return pages;
}

void pages_note_truncated(const struct request *req, uint64_t bytes)
{
    struct inode_state *state = slot_get(&request_inode(req)->slots, req->fuse->xl);

    if (!state)
        return;
    if (state->pages.file) {
        kept_note_truncated(state->pages.file, bytes);
        filling_note_zeros(state->pages.file, bytes, UINT64_MAX);
    }
    size_note_truncated(&state->pages.size, bytes);
    size_note_extender(&state->pages.size, bytes, req->in.pid);
}

void pages_truncate_end(const struct request *req, struct pages *pages)
{
    if (!pages)
        return;
    assert(pages->truncations > 0);
    pages->truncator = req->in.pid;
    pages->truncated_ns = env_now_ns();
    pages->truncations--;
    pages->size->truncations_ended++;
}

void truncations_note_write(struct pages *pages)
{
    if (pages->truncated_ns)
        pages->truncated_ns = 0;
}

void truncations_await(struct pages *pages)
{
    const uint64_t limit_ns = env_now_ns() + WAIT_LIMIT_NS;

    while ((pages->truncations > 0 || pages->truncated_ns) && env_now_ns() < limit_ns) {
        uint64_t truncated_ns = pages->truncated_ns;
        if (pages->truncations > 0 || env_now_ns() < truncated_ns + GRACE_NS) {
            env_sleep(NS_PER_MS);
            continue;
        }
        caller_await_progress(pages->truncator, env_now_ns() + PROGRESS_LIMIT_NS);
        atomic_compare_exchange_strong(&pages->truncated_ns, &truncated_ns, 0);
    }
}
