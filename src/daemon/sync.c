/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* It syncs the mount's .meta directory (mount/fuse/sync/syncfs.h). sync(1) cannot be relied on for
 * that, because some versions ignore their operands. */
#include "daemon/sync.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/statfs.h>

#include "core/env.h"
#include "core/env_clone.h"
#include "fop/keys.h"

#define NO_VOLUME "it is not below the mount point of a volume"

enum {
    STATUS_FAILED = 1,
    STATUS_NOT_POSSIBLE = 2,
};

static int fail(const char *path, int status, const char *why, int error)
{
    fprintf(stderr, "%s: not synced: %s%s%s\n", path, why, error ? ": " : "",
            error ? strerror(-error) : "");
    return status;
}

/* Returns the topmost directory of the same file system above it, and closes `fd`. */
static int top_open(int fd)
{
    AUTO_FD below = fd;
    struct stat own, above;

    for (;;) {
        AUTO_FD parent = env_openat(below, "..", O_PATH | O_CLOEXEC, 0);
        const int ret = parent < 0 ? parent : env_fstat(below, &own) ?: env_fstat(parent, &above);
        if (ret < 0)
            return ret;
        if (above.st_dev != own.st_dev || above.st_ino == own.st_ino)
            return TAKE_FD(below);
        env_close(below);
        below = TAKE_FD(parent);
    }
}

/* A directory that a user has named .meta has no graph. */
static int meta_open(int top)
{
    struct stat st;

    return env_fstatat(top, ".meta/graphs/active", &st, AT_SYMLINK_NOFOLLOW)
               ?: env_openat(top, ".meta", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
}

/* For a bind mount of a subdirectory, from which .meta is out of reach. -ENOENT: no such mount. */
static int subdirectory_sync(int directory)
{
    const ssize_t ret = env_fgetxattr(directory, SYNC_MOUNT_XATTR, &(char){ 0 }, 1);

    return ret == -ENODATA || ret == -EOPNOTSUPP ? -ENOENT : (int)MIN(ret, 0);
}

static int directory_sync(const char *path)
{
    AUTO_FD directory = env_openat(AT_FDCWD, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    struct statfs kind;

    if (directory < 0)
        return fail(path, STATUS_FAILED, "cannot open it", directory);
    const int top = env_openat(directory, ".", O_PATH | O_CLOEXEC, 0);
    AUTO_FD root = top < 0 ? top : top_open(top);
    AUTO_FD meta = root < 0 ? root : meta_open(root);
    if (fstatfs(directory, &kind) == 0 && kind.f_type != FUSE_SUPER_MAGIC)
        return fail(path, STATUS_NOT_POSSIBLE, NO_VOLUME, 0);
    if (meta < 0 && meta != -ENOENT)
        return fail(path, STATUS_FAILED, "the mount does not answer", meta);
    /* Only syncfs makes the kernel send the pages that programs have changed through mappings. */
    const int mapped = env_syncfs(directory);
    const int own = env_fsync(directory, false) ?: mapped;
    const int all = meta < 0 ? subdirectory_sync(directory) : env_fsync(meta, false);
    if (meta < 0 && all == -ENOENT)
        return fail(path, STATUS_NOT_POSSIBLE, NO_VOLUME, 0);
    if (own == 0 && all == -EPERM)
        return fail(path, STATUS_NOT_POSSIBLE, "the mount runs GlusterFS", 0);
    if (own < 0 || all < 0)
        return fail(path, STATUS_FAILED, "changes may be lost; see the mount's log", own ?: all);
    return 0;
}

int sync_main(int argc, char **argv)
{
    int status = 0;

    if (argc < 2 || argv[1][0] == '-') {
        fputs("Usage: glusterfs " SYNC_VERB " DIRECTORY...\n", stderr);
        return STATUS_NOT_POSSIBLE;
    }
    for (int i = 1; i < argc; i++) {
        const int own = directory_sync(argv[i]);
        status = status ?: own;
    }
    return status;
}
