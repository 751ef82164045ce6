/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/snapshot/sharing.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "brick/layout.h"
#include "brick/own_files.h"
#include "core/env_clone.h"
#include "fop/same_as.h"
#include "fop/shard_names.h"
#include "graph/client.h"

enum {
    IS_CLONED = -EEXIST, /* ends the search */
    SOURCE_PATH_SIZE = NAME_MAX + 100,
};

struct sharing {
    const struct posix *posix;
    const struct writev_args *in;
};

static int path_open(int root, const char *path, struct stat *ret_stat)
{
    if (root < 0 || env_fstatat(root, path, ret_stat, AT_SYMLINK_NOFOLLOW) < 0 ||
        !S_ISREG(ret_stat->st_mode))
        return -ENOENT;
    return env_openat(root, path, O_RDONLY | O_NOFOLLOW | O_NOATIME | O_NONBLOCK | O_CLOEXEC, 0);
}

static int file_open(int root, const gfid_t *gfid, struct stat *ret_stat)
{
    char text[UUID_TEXT_SIZE], path[BRICK_HANDLE_PATH_SIZE];

    brick_handle_path(gfid_format(gfid, text), path);
    return path_open(root, path, ret_stat);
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

/* --- a restored file -------------------------------------------------------------------------- */

struct cloning {
    const struct posix *posix;
    const struct writev_args *in;
    struct same_as hint;
    int to, store;
    bool is_done;
};

/* A slot's name begins with its snapshot's ID, in hex. */
static bool is_slot_of(const char *name, const gfid_t *snapshot)
{
    char id[2 * sizeof(snapshot->bytes) + 1];

    for (size_t i = 0; i < sizeof(snapshot->bytes); i++)
        snprintf(id + 2 * i, 3, "%02x", snapshot->bytes[i]);
    return strncmp(name, id, strlen(id)) == 0;
}

static int source_open(const struct cloning *cloning, const char *slot)
{
    const unsigned long long block = be64toh(cloning->hint.block_be);
    char gfid[UUID_TEXT_SIZE], handle[BRICK_HANDLE_PATH_SIZE], path[SOURCE_PATH_SIZE];

    brick_handle_path(gfid_format(&cloning->hint.file, gfid), handle);
    if (block == 0)
        snprintf(path, sizeof(path), "%s/brick/%s", slot, handle);
    else
        snprintf(path, sizeof(path), "%s/brick/" SHARD_DIR_NAME "/%s.%llu", slot, gfid, block);
    return path_open(cloning->store, path, &(struct stat){ 0 });
}

/* Whether the file has the bytes of the write. */
static bool is_written(const struct posix *posix, const struct writev_args *in)
{
    AUTO_FD fd = file_open(posix->root_fd, fd_gfid(in->fd), &(struct stat){ 0 });
    AUTO_FREE char *found = fd < 0 ? NULL : malloc(in->payload.bytes);
    bool is_equal = found && file_read_at(fd, found, in->payload.bytes, in->offset) ==
                                 (ssize_t)in->payload.bytes;
    size_t at = 0;

    for (uint32_t i = 0; is_equal && i < in->payload.segs; at += in->payload.iov[i++].iov_len)
        is_equal = memcmp(found + at, in->payload.iov[i].iov_base, in->payload.iov[i].iov_len) == 0;
    return is_equal;
}

/* The copy may be stale, damaged, another fragment, or in the middle of a heal. So only what the
 * clone has brought is compared. */
static int slot_try(const char *name, void *arg)
{
    const struct cloning *cloning = arg;
    const struct writev_args *in = cloning->in;
    AUTO_FD from = is_slot_of(name, &cloning->hint.snapshot) ? source_open(cloning, name) : -ENOENT;

    return from >= 0 && env_clone_range(from, cloning->to, in->offset, in->payload.bytes) == 0 &&
                   is_written(cloning->posix, in)
               ? IS_CLONED
               : 0;
}

/* A brick that is a copy itself lies in a slot of the store. */
static void clone_job(void *arg)
{
    struct cloning *cloning = arg;
    const bool is_copy = strstr(cloning->posix->directory, "/" BRICK_SNAPSHOT_STORE "/");
    AUTO_FD store = env_openat(cloning->posix->root_fd,
                               is_copy ? "../.." : "../" BRICK_SNAPSHOT_STORE,
                               O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);

    cloning->store = store;
    cloning->is_done = store >= 0 && dir_names_each(store, slot_try, cloning) == IS_CLONED;
}

/* To clone no bytes would mean to clone all. */
bool sharing_replace_write(struct posix *posix, const struct call *call, int to,
                           const struct writev_args *in)
{
    struct cloning cloning = { posix, in, .to = to };

    if (!same_as_get(in->xdata, &cloning.hint) || !call->client || !call->client->trusted ||
        call->uid != 0 || in->payload.bytes == 0 || gfid_is_null(&cloning.hint.snapshot))
        return false;
    hop(pool_data(), clone_job, &cloning);
    return cloning.is_done;
}
