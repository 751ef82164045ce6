/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/lost.h"

#include <errno.h>

#include "core/guards.h"
#include "graph/fop_call.h"
#include "xlators/mount/fuse/pages/state.h"

/* With the write-back cache, write(2) looks the same as a mapping, and fsync reports its errors. */
static bool is_shared_memory(const struct fuse *fuse, const struct handle *handle)
{
    return handle->inode_state->was_locked && !(fuse->flags & FUSE_WRITEBACK_CACHE);
}

void lost_pages_write_begin(const struct fuse *fuse, const struct handle *handle)
{
    uint32_t none = 0;

    if (is_shared_memory(fuse, handle))
        atomic_compare_exchange_strong(&handle->pages.file->lost.stored_at, &none,
                                       fuse->xl->graph->brick_reboots + 1);
}

void lost_pages_write_failed(struct fuse *fuse, const struct handle *handle)
{
    char gfid[UUID_TEXT_SIZE];
    struct handle *other;

    if (!is_shared_memory(fuse, handle))
        return;
    if (!handle->pages.has_lost_pages) {
        guards_count(GUARD_MAPPING_LOST);
        log_error(fuse->xl, -EIO,
                  "changes to a shared mapping of gfid %s are lost: the programs that have it open "
                  "must close it",
                  gfid_format(fd_gfid(handle->fd), gfid));
    }
    HOLD(&fuse->handles_mutex);
    handle->pages.file->lost.has_happened = true;
    TAILQ_FOREACH(other, &fuse->handles, link)
    if (other->fd->inode == handle->fd->inode)
        other->pages.has_lost_pages = true;
}

/* Most reboots lose nothing, because other bricks have the data. An fsync tells. */
static void verify_after_reboot(struct fuse *fuse, const struct handle *handle)
{
    struct lost_pages *lost = &handle->pages.file->lost;
    struct fsync_reply out = { 0 };
    struct call call = { 0 };

    FLOCK(&lost->verifying);
    const uint32_t now = fuse->xl->graph->brick_reboots + 1;
    if (lost->stored_at == now)
        return;
    if (fop_fsync(fuse_child(fuse), &call, &(struct fsync_args){ .fd = handle->fd }, &out) < 0)
        lost_pages_write_failed(fuse, handle);
    fsync_reply_fini(&out);
    lost->stored_at = now;
}

int lost_pages_check(struct fuse *fuse, const struct handle *handle)
{
    const uint32_t stored_at = handle->pages.file ? handle->pages.file->lost.stored_at : 0;

    if (stored_at && stored_at != fuse->xl->graph->brick_reboots + 1)
        verify_after_reboot(fuse, handle);
    return handle->pages.has_lost_pages ? -EIO : 0;
}

int pages_lock_begin(struct fuse *fuse, const struct handle *handle)
{
    const int ret = lost_pages_check(fuse, handle);
    const struct handle *other;

    if (ret < 0 || !handle->pages.file || !handle->pages.file->lost.has_happened)
        return ret;
    HOLD(&fuse->handles_mutex);
    TAILQ_FOREACH(other, &fuse->handles, link)
    if (other->fd->inode == handle->fd->inode && other->pages.has_lost_pages)
        return -EIO;
    handle->pages.file->lost.has_happened = false;
    return 0;
}
