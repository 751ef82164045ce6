/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Space that is set aside for logs. Without it a full brick could neither recover a file, which
 * every read of it waits for, nor truncate one. */
#include <errno.h>

#include "core/env.h"
#include "fop/keys.h"
#include "xlators/features/undo/undo.h"

#define SPARE_BYTES (UINT64_C(1) << 20)

enum {
    LOOK_BYTES = 1 << 20, /* are logged between two looks at the free space */
    FREE_DIVISOR = 4,     /* XFS may allocate as much again as a log has */
};

bool error_is_no_space(int ret)
{
    return ret == -ENOSPC || ret == -EDQUOT;
}

/* A file system that cannot allocate ahead goes without. */
int spare_take(struct undo *undo)
{
    if (undo->has_spare)
        return 0;
    HOLD(&undo->sparing);
    AUTO_FD fd = env_openat(undo->dir, UNDO_SPARE_NAME, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC,
                            0600);
    const int ret = fd < 0 ? fd : env_fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, SPARE_BYTES);

    undo->has_spare = !error_is_no_space(ret);
    return undo->has_spare ? 0 : ret;
}

/* Some file systems free an unlinked file's blocks only later. */
void spare_release_locked(struct undo *undo)
{
    AUTO_FD fd = env_openat(undo->dir, UNDO_SPARE_NAME, O_WRONLY | O_TRUNC | O_NOFOLLOW | O_CLOEXEC,
                            0);

    undo->has_spare = false;
    if (fd >= 0)
        (void)env_unlinkat(undo->dir, UNDO_SPARE_NAME,
                           0); /* for its inode; the caller tries anyway */
}

static void release_work(void *arg)
{
    struct undo *undo = arg;

    HOLD(&undo->sparing);
    spare_release_locked(undo);
}

void spare_release(struct undo *undo)
{
    hop(pool_default(), release_work, undo);
}

/* Without a figure, there is no limit. */
static uint64_t free_bytes_read(const struct fragment *fragment)
{
    struct statfs_reply out = { 0 };
    const int ret = fragment_call(fragment, FOP_STATFS,
                                  &(struct statfs_args){ .inode = fragment->inode }, &out);
    const uint64_t bytes = ret < 0 || out.statfs.blocks == 0
                               ? UINT64_MAX
                               : out.statfs.bavail * out.statfs.frsize;

    statfs_reply_fini(&out);
    return bytes;
}

bool logs_crowd_disk(const struct fragment *fragment)
{
    struct undo *undo = fragment->xl->state;

    if (undo->log_bytes < LOOK_BYTES)
        return false;
    if (undo->unseen_bytes >= LOOK_BYTES) {
        undo->unseen_bytes = 0;
        undo->free_bytes = free_bytes_read(fragment);
    }
    return undo->log_bytes > undo->free_bytes / FREE_DIVISOR;
}
