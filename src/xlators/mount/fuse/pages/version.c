/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/version.h"

#include <math.h>
#include <xxhash.h>

#include "core/env.h"
#include "fop/lease_message.h"
#include "xlators/mount/fuse/pages/notify.h"

/* Two changes within one tick of a file system's clock can have the same ctime. */
#define CLOCK_TICK_S 0.02

uint64_t attr_digest(const struct iatt *stat)
{
    const uint64_t facts[] = { stat->size, (uint64_t)stat->mtime.sec, stat->mtime.nsec,
                               (uint64_t)stat->ctime.sec, stat->ctime.nsec };
    return XXH64(facts, sizeof(facts), gfid_ino(&stat->gfid));
}

uint64_t pages_version(const struct stat_reply *reply)
{
    const struct iatt_time *ctime = &reply->stat.ctime;
    struct timespec now = env_wallclock();
    double age_s = (double)now.tv_sec - (double)ctime->sec +
                   ((double)now.tv_nsec - ctime->nsec) / NS_PER_S;

    if (fabs(age_s) < CLOCK_TICK_S || dict_get(reply->xdata, WRITE_LEASED_KEY))
        return 0;
    return attr_digest(&reply->stat);
}

/* A power cut can take back an overwrite and keep its mtime, so no attribute shows it. */
static bool take_reboot(const struct fuse *fuse, struct pages *pages)
{
    const uint32_t reboots = fuse->xl->graph->brick_reboots;

    return atomic_exchange(&pages->brick_reboots, reboots) != reboots;
}

void version_drop_after_reboot(struct fuse *fuse, struct inode *inode)
{
    struct pages *pages = pages_of(fuse, inode);

    if (pages && take_reboot(fuse, pages))
        kernel_forget_range(fuse, inode, 0, 0);
}

uint32_t version_open(struct fuse *fuse, struct handle *handle, struct opened_file *file)
{
    const uint64_t version = file->version;
    const bool has_rebooted = take_reboot(fuse, handle->pages.file);

    if (!fuse->options.keep_cache)
        return 0;
    handle->pages.version = version;
    if (has_rebooted || handle->pages.file->has_unstored_pages) {
        handle->pages.file->cached_version = 0;
        return 0;
    }
    if (version && version == handle->pages.file->cached_version)
        return FOPEN_KEEP_CACHE;
    handle->pages.file->cached_version = 0;
    if (file->look && watch_keep(fuse, handle->fd->inode, file->look)) {
        handle->pages.version = file->version = 0;
        return FOPEN_KEEP_CACHE;
    }
    return fuse->pages.is_sole_writer ? FOPEN_KEEP_CACHE : 0;
}

void version_note_read(struct handle *handle)
{
    /* Only once: a long-lived reader must not bring back its old version after a later open. */
    uint64_t version = atomic_exchange(&handle->pages.version, 0);

    if (version)
        handle->pages.file->cached_version = version;
    /* The kernel has completed that open by now. */
    if (handle->pages.dropped_ns > handle->pages.file->dropped_ns)
        handle->pages.file->dropped_ns = handle->pages.dropped_ns;
}

void version_note_failed_write(struct fuse *fuse, const struct handle *handle)
{
    if (!handle->pages.file || handle->inode_state->pages.backing_id)
        return;
    handle->pages.file->has_unstored_pages = true;
    kept_doubt(handle->pages.file, 0);
    kernel_forget_attributes(fuse, handle->fd->inode);
    watch_note_false_pages(fuse, handle);
}

void version_drop_unstored(struct fuse *fuse, struct inode *inode)
{
    struct pages *pages = pages_of(fuse, inode);
    const bool has_rebooted = pages && take_reboot(fuse, pages);

    if (!pages || (!atomic_exchange(&pages->has_unstored_pages, false) && !has_rebooted))
        return;
    kernel_forget_range(fuse, inode, 0, 0);
    pages->watch.owes_size = true; /* the kernel will ignore the reply */
}
