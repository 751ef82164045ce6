/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/refilled_pages.h"

#include <stdlib.h>
#include <unistd.h>

#include "core/env.h"
#include "xlators/mount/fuse/inode_state.h"
#include "xlators/mount/fuse/notify.h"

/* The writer keeps a partly written last page locked if it was not cached, and no request says so.
 * Dropping that page waits for our reply, and other drops may queue behind it. */
#define LAST_PAGE_LIMIT_NS (20 * NS_PER_MS)
#define LIMIT_NS NS_PER_S

enum {
    UNLOCKING_MINOR = 34 /* earlier kernels may keep all of the pages locked */
};

struct drop {
    struct fuse *fuse;
    struct inode *inode;
    uint64_t offset, bytes;
    struct fcond done;
    bool is_done, is_abandoned; /* under fuse.mutex; whoever comes second frees it */
};

static void drop_run(void *arg)
{
    struct drop *drop = arg;
    struct fuse *fuse = drop->fuse;

    kernel_forget_range(fuse, drop->inode, drop->offset, drop->bytes);
    inode_unref(drop->inode);
    {
        HOLD(&fuse->mutex);
        drop->is_done = true;
        fcond_wake_all(&drop->done);
        if (drop->is_abandoned)
            free(drop);
    }
    fuse_fiber_leave(fuse);
}

/* After the limit, the drop goes on in the background. */
static void drop_within(struct fuse *fuse, struct inode *inode, uint64_t start, uint64_t end,
                        uint64_t limit_ns)
{
    const uint64_t until_ns = env_now_ns() + limit_ns;
    struct drop *drop = start < end ? malloc(sizeof(*drop)) : NULL;

    if (!drop || fiber_start("fuse drop", drop_run, drop) < 0) { /* runs once we wait */
        free(drop);
        return;
    }
    *drop = (struct drop){
        .fuse = fuse, .inode = inode_ref(inode), .offset = start, .bytes = end - start
    };
    fcond_init(&drop->done);
    fuse_fiber_enter(fuse);
    HOLD(&fuse->mutex);
    while (!drop->is_done && !drop->is_abandoned)
        drop->is_abandoned = fcond_wait_until(&drop->done, &fuse->mutex, "pages", until_ns) < 0 &&
                             !drop->is_done;
    if (drop->is_done)
        free(drop);
}

void refilled_pages_drop(struct fuse *fuse, const struct handle *handle, uint64_t offset,
                         uint64_t bytes)
{
    struct inode_state *state = handle->inode_state;
    const uint64_t end = offset + bytes;

    if (!state->was_locked || !atomic_exchange(&state->was_filled, false) || state->opens < 2 ||
        fuse->minor < UNLOCKING_MINOR)
        return;
    const uint64_t last_page = end - end % (uint64_t)getpagesize();
    drop_within(fuse, handle->fd->inode, offset, last_page, LIMIT_NS);
    drop_within(fuse, handle->fd->inode, last_page, end, LAST_PAGE_LIMIT_NS);
}
