/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/sync/idle_files.h"

#include "core/env.h"
#include "graph/gate.h"
#include "xlators/mount/fuse/host/ledger.h"
#include "xlators/mount/fuse/sync/syncfs.h"

#define ROUND_NS (5 * NS_PER_S)
#define SYNC_LIMIT_NS (10 * NS_PER_S)

enum {
    BATCH_MAX = 16
};

/* It has no reference to the handle, which may be closed meanwhile. */
struct idle_file {
    uint64_t handle_id;
    struct fd *fd;
    uint32_t unsynced; /* taken on, as by an fsync */
    int ret;
};

#define for_each_handle(at, fuse)                                                                  \
    for (struct handle *at = TAILQ_FIRST(&(fuse)->handles); (at); (at) = TAILQ_NEXT(at, link))

static void idle_mark(struct fuse *fuse)
{
    HOLD(&fuse->handles_mutex);
    for_each_handle(at, fuse)
    {
        const uint32_t count = at->crash.record ? at->crash.record->open.unsynced : 0;
        at->crash.is_idle = count && count == at->crash.unsynced_before && !at->crash.is_lost &&
                            !at->fd->is_dir && !at->fd->is_void && !fd_has_loss(at->fd);
        at->crash.unsynced_before = count;
    }
}

static unsigned batch_take(struct fuse *fuse, struct idle_file batch[BATCH_MAX])
{
    unsigned count = 0;

    HOLD(&fuse->handles_mutex);
    for_each_handle(at, fuse)
    {
        const uint32_t unsynced = at->crash.is_idle ? atomic_exchange(&at->crash.unsynced, 0) : 0;
        at->crash.is_idle = false;
        if (unsynced)
            batch[count++] = (struct idle_file){ at->id, fd_ref(at->fd), unsynced, 0 };
        if (count == BATCH_MAX)
            break;
    }
    return count;
}

static void batch_settle(struct fuse *fuse, const struct idle_file *batch, unsigned count)
{
    HOLD(&fuse->handles_mutex);
    for_each_handle(at, fuse)
    {
        for (const struct idle_file *file = batch; file < batch + count; file++) {
            if (file->handle_id != at->id || file->fd != at->fd)
                continue;
            if (file->ret == 0 && !fd_has_loss(at->fd) && at->crash.record)
                at->crash.record->open.unsynced -= file->unsynced;
            else
                at->crash.unsynced += file->unsynced;
            at->crash.unsynced_before = 0;
        }
    }
}

/* Returns whether to go on with another batch. */
static bool batch_sync(struct fuse *fuse)
{
    const uint64_t deadline_ns = env_now_ns() + SYNC_LIMIT_NS;
    struct idle_file batch[BATCH_MAX];
    const unsigned count = batch_take(fuse, batch);

    for (unsigned i = 0; i < count; i++)
        batch[i].ret = env_now_ns() < deadline_ns ? syncfs_file(fuse, batch[i].fd, deadline_ns)
                                                  : -ETIMEDOUT;
    batch_settle(fuse, batch, count);
    for (unsigned i = 0; i < count; i++)
        fd_unref(batch[i].fd);
    return count == BATCH_MAX && env_now_ns() < deadline_ns;
}

static bool may_sync(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    return fuse->child_up && !fuse->stopping;
}

uint64_t idle_files_sync(struct fuse *fuse)
{
    if (!fuse->crash.ledger)
        return ROUND_NS;
    idle_mark(fuse);
    for (bool has_more = true; has_more && may_sync(fuse);) {
        graph_enter(fuse->xl->graph);
        has_more = batch_sync(fuse);
        graph_leave(fuse->xl->graph);
    }
    return ROUND_NS;
}
