/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/notify.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "core/env.h"
#include "xlators/mount/fuse/host/mount.h"
#include "xlators/mount/fuse/kernel/device.h"
#include "xlators/mount/fuse/kernel/traffic.h"
#include "xlators/mount/fuse/pages/pages.h"
#include "xlators/mount/fuse/state/inode_state.h"

enum {
    THREADS_MAX = 16,
    INODES_MAX = 512, /* in one message: as many as Linux takes at once */
};

/* --- threads that may wait for pages ------------------------------------------------------------
 * The kernel writes pages back before it drops them: who tells it to waits for WRITEs. These may
 * wait for a brick, and the way to a brick may need a thread of the default pool (to look its
 * address up), so there must be one left. */
static struct pool *forgetters;

static void forgetters_new(void)
{
    if (pool_new("forget", THREADS_MAX, &forgetters) < 0)
        forgetters = pool_default();
}

static struct pool *forgetters_get(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, forgetters_new);
    return forgetters;
}

/* --- what is old ------------------------------------------------------------------------------ */
/* offset: -1 for the attributes alone, which waits for nobody. */
static bool invalidate(struct fuse *fuse, struct inode *inode, int64_t offset, int64_t bytes)
{
    struct fuse_notify_inval_inode_out what = { .ino = inode_nodeid(inode),
                                                .off = offset,
                                                .len = bytes };
    struct fuse_out_header out = { .len = sizeof(out) + sizeof(what),
                                   .error = FUSE_NOTIFY_INVAL_INODE };
    struct iovec iov[] = { { &out, sizeof(out) }, { &what, sizeof(what) } };

    view_note_invalidation(inode, UINT64_MAX);
    const bool is_known = device_write(fuse, fuse->devices[0].fd, iov, 2) != -ENOENT;
    view_note_invalidation(inode, env_now_ns());
    return is_known;
}

bool kernel_forget_attributes_at_once(struct fuse *fuse, struct inode *inode)
{
    return invalidate(fuse, inode, -1, 0);
}

bool kernel_forget_attributes(struct fuse *fuse, struct inode *inode)
{
    struct pages *pages = pages_notify_begin(fuse, inode);
    const bool is_known = kernel_forget_attributes_at_once(fuse, inode);

    pages_notify_end(pages);
    return is_known;
}

struct old_name {
    struct fuse *fuse;
    uint64_t dir_nodeid;
    const char *name;
};

static void forget_name_hop(void *arg)
{
    const struct old_name *frame = arg;
    size_t bytes = strlen(frame->name) + 1;
    struct fuse_notify_inval_entry_out what = { .parent = frame->dir_nodeid,
                                                .namelen = (uint32_t)bytes - 1 };
    struct fuse_out_header out = { .len = (uint32_t)(sizeof(out) + sizeof(what) + bytes),
                                   .error = FUSE_NOTIFY_INVAL_ENTRY };
    struct iovec iov[] = { { &out, sizeof(out) },
                           { &what, sizeof(what) },
                           { (void *)(uintptr_t)frame->name, bytes } };

    (void)device_write(frame->fuse, frame->fuse->devices[0].fd, iov, 3); /* it may not know it */
}

void kernel_forget_name(struct fuse *fuse, uint64_t dir_nodeid, const char *name)
{
    struct old_name frame = { fuse, dir_nodeid, name };
    hop(forgetters_get(), forget_name_hop, &frame);
}

struct forgetting {
    struct fuse *fuse;
    struct inode *inode;
    uint64_t offset, bytes;
    _Atomic uint32_t *thread;
};

static void forget_hop(void *arg)
{
    struct forgetting *frame = arg;
    if (frame->thread)
        *frame->thread = (uint32_t)gettid();
    invalidate(frame->fuse, frame->inode, (int64_t)frame->offset, (int64_t)frame->bytes);
}

void kernel_forget_range(struct fuse *fuse, struct inode *inode, uint64_t offset,
                         uint64_t bytes)
{
    struct pages *pages = pages_notify_begin(fuse, inode);

    kernel_forget_range_at_once(fuse, inode, offset, bytes, NULL);
    pages_notify_end(pages);
}

void kernel_forget_range_at_once(struct fuse *fuse, struct inode *inode, uint64_t offset,
                                 uint64_t bytes, _Atomic uint32_t *ret_thread)
{
    struct forgetting frame = { fuse, inode, offset, bytes, ret_thread };
    hop(forgetters_get(), forget_hop, &frame); /* it waits for pages that are read or written */
}

void kernel_forget_file(struct fuse *fuse, struct inode *inode, uint64_t offset)
{
    kernel_forget_range(fuse, inode, offset, 0);
}

struct pruning {
    struct fuse *fuse;
    const uint64_t *nodeids;
    uint64_t count;
};

static void prune(struct fuse *fuse, const uint64_t *nodeids, uint32_t count)
{
    struct wire_notify_prune_out what = { .count = count };
    size_t bytes = count * sizeof(*nodeids);
    struct fuse_out_header out = { .len = (uint32_t)(sizeof(out) + sizeof(what) + bytes),
                                   .error = WIRE_NOTIFY_PRUNE };
    struct iovec iov[] = { { &out, sizeof(out) },
                           { &what, sizeof(what) },
                           { (void *)(uintptr_t)nodeids, bytes } };

    (void)device_write(fuse, fuse->devices[0].fd, iov, 3); /* no memory: at the next look */
}

static void prune_hop(void *arg)
{
    const struct pruning *frame = arg;
    uint64_t limit = (uint64_t)frame->fuse->options.invalidate_limit;
    uint64_t batch = limit ? MIN(limit, (uint64_t)INODES_MAX) : INODES_MAX;

    for (uint64_t done = 0; done < frame->count; done += batch)
        prune(frame->fuse, frame->nodeids + done, (uint32_t)MIN(batch, frame->count - done));
}

void kernel_forget_inodes(struct fuse *fuse, const uint64_t *nodeids, uint64_t count)
{
    struct pruning frame = { fuse, nodeids, count };
    hop(forgetters_get(), prune_hop, &frame); /* it waits for pages that are written back */
}

struct forgetting_all {
    const struct fuse *fuse;
    int ret;
};

static void forget_all_hop(void *arg)
{
    struct forgetting_all *frame = arg;
    const struct own_mount own = fuse_own_mount(frame->fuse);
    frame->ret = mount_forget_unused(&own);
}

int kernel_forget_unused(struct fuse *fuse)
{
    struct forgetting_all frame = { .fuse = fuse };
    hop(forgetters_get(), forget_all_hop, &frame);
    return frame.ret;
}

/* --- what is new ------------------------------------------------------------------------------ */
struct raising {
    struct fuse *fuse;
    struct fuse_notify_store_out where;
};

static void raise_hop(void *arg)
{
    struct raising *frame = arg;
    struct fuse_out_header out = { .len = sizeof(out) + sizeof(frame->where) + 1,
                                   .error = FUSE_NOTIFY_STORE };
    struct iovec iov[] = { { &out, sizeof(out) },
                           { &frame->where, sizeof(frame->where) },
                           { NULL, 1 } };

    traffic_copy(frame->fuse, TRAFFIC_TO_KERNEL,
                 (struct iovec[]){ iov[0], iov[1], { &(char){ 0 }, 1 } }, 3);
    (void)env_writev(frame->fuse->devices[0].fd, iov, 3); /* -EFAULT */
}

/* There is no notification of a size, but a store beyond the end raises it before Linux copies the
 * data. That copy is made to fail, because it could overwrite a newer byte of a mapping. */
void kernel_raise_size(struct fuse *fuse, struct inode *inode, uint64_t size)
{
    struct raising frame = { fuse,
                             { .nodeid = inode_nodeid(inode), .offset = size - 1, .size = 1 } };

    assert(size > 0);
    hop(forgetters_get(), raise_hop, &frame); /* it waits for the last page */
}
