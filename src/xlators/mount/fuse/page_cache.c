/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/page_cache.h"

#include <math.h>

#include "core/env.h"
#include "fop/lease_message.h"
#include "xlators/mount/fuse/attr.h"
#include "xlators/mount/fuse/notify.h"

/* Two changes within one tick of a file system's clock can have the same ctime. */
#define CLOCK_TICK_S 0.02

uint64_t page_cache_version(const struct stat_reply *reply)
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
static bool take_reboot(const struct fuse *fuse, struct inode_state *state)
{
    const uint32_t reboots = fuse->xl->graph->brick_reboots;

    return atomic_exchange(&state->brick_reboots, reboots) != reboots;
}

void page_cache_drop_after_reboot(struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    if (state && take_reboot(fuse, state))
        kernel_forget_file(fuse, inode, 0);
}

uint32_t page_cache_open(const struct fuse *fuse, struct handle *handle, uint64_t version)
{
    const bool has_rebooted = take_reboot(fuse, handle->inode_state);

    if (!fuse->options.keep_cache)
        return 0;
    handle->version = version;
    if (has_rebooted || handle->inode_state->has_unstored_pages) {
        handle->inode_state->cached_version = 0;
        return 0;
    }
    if (version && version == handle->inode_state->cached_version)
        return FOPEN_KEEP_CACHE;
    handle->inode_state->cached_version = 0;
    return fuse->is_sole_writer ? FOPEN_KEEP_CACHE : 0;
}

void page_cache_note_read(struct handle *handle)
{
    /* Only once: a long-lived reader must not bring back its old version after a later open. */
    uint64_t version = atomic_exchange(&handle->version, 0);

    if (version)
        handle->inode_state->cached_version = version;
}

void page_cache_note_failed_write(struct fuse *fuse, const struct handle *handle)
{
    if (!handle->inode_state || handle->inode_state->backing_id)
        return;
    handle->inode_state->has_unstored_pages = true;
    kernel_forget_attributes(fuse, handle->fd->inode);
    watch_note_false_pages(fuse, handle);
}

void page_cache_drop_unstored(struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = slot_get(&inode->slots, fuse->xl);
    const bool has_rebooted = state && take_reboot(fuse, state);

    if (state && (atomic_exchange(&state->has_unstored_pages, false) || has_rebooted))
        kernel_forget_file(fuse, inode, 0);
}
