/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A mount cannot see mappings. Without a holder, it can have pages written only by having them
 * dropped, which Linux does one by one. */
#include "xlators/mount/fuse/sync/mappings.h"

#include <fcntl.h>

#include "core/env.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/state/inode_state.h"
#include "xlators/mount/fuse/sync/bell.h"

#define QUIET_NS (10 * NS_PER_MS)
#define SETTLE_LIMIT_NS (30 * NS_PER_S) /* a program may call msync again and again */

static bool may_have_dirty_pages(struct inode *inode)
{
    HOLD(&inode->slots.mutex);
    for (const struct fd *fd = LIST_FIRST(&inode->fds); fd; fd = LIST_NEXT(fd, of_inode))
        if ((fd->flags & O_ACCMODE) == O_RDWR)
            return true;
    return false;
}

static void inode_write_back(struct inode *inode, void *arg)
{
    struct fuse *fuse = arg;
    const struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    if (state && state->pages.opens && !state->pages.backing_id && may_have_dirty_pages(inode) &&
        bell_write_back(fuse, inode) < 0)
        kernel_forget_range(fuse, inode, 0, 0);
}

/* Before Linux 6.16, dropping a page does not wait for a write-back that had begun. The kernel
 * sends the next of those as soon as one ends. */
void mappings_write_back(struct fuse *fuse)
{
    const struct bell *bell = &fuse->bell;

    inode_table_each(fuse->xl->graph->inodes, inode_write_back, fuse);
    const uint64_t until_ns = env_now_ns() + SETTLE_LIMIT_NS;
    while ((bell->write_backs > 0 || env_now_ns() < bell->written_back_ns + QUIET_NS) &&
           env_now_ns() < until_ns)
        env_sleep(NS_PER_MS);
}
