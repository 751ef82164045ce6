/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/notify.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "core/env.h"
#include "xlators/mount/fuse/host/mount.h"
#include "xlators/mount/fuse/kernel/traffic.h"
#include "xlators/mount/fuse/pages/state.h"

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

/* --- messages --------------------------------------------------------------------------------- */

struct message {
    struct fuse *fuse;
    int32_t code;
    struct iovec what, more; /* more at NULL: one byte that the kernel cannot read */
    struct inode *invalidated;
    _Atomic uint32_t *thread;
    ssize_t ret;
};

static void message_send(void *arg)
{
    struct message *message = arg;
    const struct iovec what = message->what, more = message->more;
    struct fuse_out_header out = { .len = (uint32_t)(sizeof(out) + what.iov_len + more.iov_len),
                                   .error = message->code };
    const struct iovec iov[] = { { &out, sizeof(out) }, what, more };
    const struct iovec shown[] = { iov[0], what, { more.iov_base ?: "", more.iov_len } };
    const int count = 1 + (what.iov_len > 0) + (more.iov_len > 0);

    assert(more.iov_base || more.iov_len <= 1);
    if (message->thread)
        *message->thread = (uint32_t)gettid();
    if (message->invalidated)
        view_note_invalidation(message->invalidated, UINT64_MAX);
    traffic_copy(message->fuse, TRAFFIC_TO_KERNEL, shown, count);
    message->ret = env_writev(message->fuse->devices[0].fd, iov, count);
    if (message->invalidated)
        view_note_invalidation(message->invalidated, env_now_ns());
}

/* --- about a file ----------------------------------------------------------------------------- */

struct notice notice_begin(struct fuse *fuse, struct inode *inode, uint64_t limit_ns)
{
    const struct notice notice = { fuse, inode, pages_of(fuse, inode) };

    if (notice.pages)
        shortened_notify_begin(notice.pages, limit_ns);
    return notice;
}

void notice_end(const struct notice *notice)
{
    if (notice->pages)
        shortened_notify_end(notice->pages);
}

bool notice_would_wait(const struct fuse *fuse, struct inode *inode)
{
    const struct pages *pages = pages_of(fuse, inode);

    return pages && shortened_has_readers(pages);
}

/* offset: -1 for the attributes alone, which waits for nobody. */
static bool invalidate(const struct notice *notice, int64_t offset, int64_t bytes,
                       _Atomic uint32_t *ret_thread)
{
    struct fuse_notify_inval_inode_out what = { inode_nodeid(notice->inode), offset, bytes };
    struct message message = { notice->fuse, FUSE_NOTIFY_INVAL_INODE, { &what, sizeof(what) },
                               .invalidated = notice->inode, .thread = ret_thread };

    if (offset < 0)
        message_send(&message);
    else /* it waits for pages that are read or written */
        hop(forgetters_get(), message_send, &message);
    return message.ret != -ENOENT;
}

void notice_forget_range(const struct notice *notice, uint64_t offset, uint64_t bytes,
                         _Atomic uint32_t *ret_thread)
{
    invalidate(notice, (int64_t)offset, (int64_t)bytes, ret_thread);
    if (notice->pages && offset == 0 && bytes == 0)
        notice->pages->kept.filled_bytes = 0;
}

/* There is no notification of a size, but a store beyond the end raises it before Linux copies the
 * data. That copy is made to fail, because it could overwrite a newer byte of a mapping. */
void notice_raise_size(const struct notice *notice, uint64_t size)
{
    struct fuse_notify_store_out where = { inode_nodeid(notice->inode), size - 1, .size = 1 };
    struct message message = { notice->fuse, FUSE_NOTIFY_STORE, { &where, sizeof(where) },
                               .more = { NULL, 1 } };

    assert(size > 0 && notice->pages);
    hop(forgetters_get(), message_send, &message); /* it waits for the last page; -EFAULT */
}

bool kernel_forget_attributes(struct fuse *fuse, struct inode *inode)
{
    const struct notice notice = notice_begin(fuse, inode, NOTICE_WAIT_NS);
    const bool is_known = invalidate(&notice, -1, 0, NULL);

    notice_end(&notice);
    return is_known;
}

void kernel_forget_range(struct fuse *fuse, struct inode *inode, uint64_t offset, uint64_t bytes)
{
    const struct notice notice = notice_begin(fuse, inode, NOTICE_WAIT_NS);

    notice_forget_range(&notice, offset, bytes, NULL);
    notice_end(&notice);
}

/* --- those that void no reply about a file ---------------------------------------------------- */

void kernel_forget_name(struct fuse *fuse, uint64_t dir_nodeid, const char *name)
{
    struct fuse_notify_inval_entry_out what = { dir_nodeid, .namelen = (uint32_t)strlen(name) };
    struct message message = { fuse, FUSE_NOTIFY_INVAL_ENTRY, { &what, sizeof(what) },
                               .more = { (void *)(uintptr_t)name, what.namelen + 1 } };

    hop(forgetters_get(), message_send, &message); /* it may not know it */
}

/* It waits for pages that are written back. Without memory: at the next look. */
void kernel_forget_inodes(struct fuse *fuse, const uint64_t *nodeids, uint64_t count)
{
    uint64_t limit = (uint64_t)fuse->options.invalidate_limit;
    uint64_t batch = limit ? MIN(limit, (uint64_t)INODES_MAX) : INODES_MAX;

    for (uint64_t done = 0; done < count; done += batch) {
        struct wire_notify_prune_out what = { .count = (uint32_t)MIN(batch, count - done) };
        struct iovec more = { (void *)(uintptr_t)(nodeids + done), what.count * sizeof(*nodeids) };
        struct message message = { fuse, WIRE_NOTIFY_PRUNE, { &what, sizeof(what) }, .more = more };
        hop(forgetters_get(), message_send, &message);
    }
}

int kernel_resend(struct fuse *fuse)
{
    struct message message = { fuse, .code = WIRE_NOTIFY_RESEND };

    message_send(&message);
    return (int)MIN(message.ret, 0);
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
