/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/read_back.h"

#include <fcntl.h>

#include "xlators/mount/fuse/pages/state.h"

#define RECENT_NS (300 * NS_PER_S)
#define CREDIT_MAX (INT64_C(16) << 30)

enum {
    LARGE_BYTES = 1 << 20,
    CREDIT_FACTOR = 4, /* a fetch costs about so many times as much as filling the page */
};

void read_back_note_write(struct fuse *fuse, const struct handle *handle, uint64_t bytes)
{
    if ((handle->fd->flags & (O_ACCMODE | O_APPEND | O_DIRECT)) != O_WRONLY)
        return;
    handle->pages.file->written_ns = env_now_ns();
    if (fuse->pages.fill_credit > 0)
        fuse->pages.fill_credit -= (int64_t)bytes;
}

void read_back_note_open(struct fuse *fuse, const struct handle *handle, uint64_t size)
{
    if (!handle->pages.is_watched || size < LARGE_BYTES)
        return;
    const uint64_t written_ns = atomic_exchange(&handle->pages.file->written_ns, 0);
    const int64_t before = fuse->pages.fill_credit;
    if (written_ns && env_now_ns() < written_ns + RECENT_NS)
        fuse->pages.fill_credit = MIN(MAX(before, 0) +
                                          CREDIT_FACTOR * (int64_t)MIN(size, (uint64_t)CREDIT_MAX),
                                      CREDIT_MAX);
}
