/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/snapshot/sharing.h"

#include <errno.h>

#include "brick/layout.h"
#include "core/env_clone.h"

struct sharing {
    const struct posix *posix;
    const struct writev_args *in;
};

static int file_open(int root, const gfid_t *gfid, struct stat *ret_stat)
{
    char text[UUID_TEXT_SIZE], path[BRICK_HANDLE_PATH_SIZE];

    brick_handle_path(gfid_format(gfid, text), path);
    if (root < 0 || env_fstatat(root, path, ret_stat, AT_SYMLINK_NOFOLLOW) < 0 ||
        !S_ISREG(ret_stat->st_mode))
        return -ENOENT;
    return env_openat(root, path, O_RDONLY | O_NOFOLLOW | O_NOATIME | O_NONBLOCK | O_CLOEXEC, 0);
}

/* The kernel compares the bytes. It takes a partial block only at the end of both files. */
static void share_job(void *arg)
{
    const struct sharing *sharing = arg;
    const struct writev_args *in = sharing->in;
    struct stat theirs, ours;
    AUTO_FD brick = env_openat(AT_FDCWD, sharing->posix->share_with, O_DIRECTORY | O_CLOEXEC, 0);
    AUTO_FD other = file_open(brick, fd_gfid(in->fd), &theirs);
    AUTO_FD own = other < 0 ? other : file_open(sharing->posix->root_fd, fd_gfid(in->fd), &ours);

    if (own < 0)
        return;
    const uint64_t block = (uint64_t)ours.st_blksize, start = in->offset - in->offset % block;
    uint64_t end = MIN(in->offset + in->payload.bytes, (uint64_t)theirs.st_size);
    if (end < (uint64_t)MAX(theirs.st_size, ours.st_size))
        end -= end % block;
    if (start < end)
        best_effort(env_share_range(other, own, start, end - start));
}

void sharing_follow_write(struct posix *posix, const struct writev_args *in)
{
    hop(pool_default(), share_job, &(struct sharing){ posix, in });
}
