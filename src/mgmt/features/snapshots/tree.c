/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/snapshots/tree.h"

#include <errno.h>
#include <string.h>

#include "core/env.h"
#include "core/env_clone.h"
#include "core/uuid.h"
#include "mgmt/base/store_dir.h"

enum {
    DEPTH_MAX = 16 /* what lies deeper moves to the top, for another pass */
};

struct removal {
    int top;
    uint64_t mount, until_ns;
    unsigned depth;
    bool has_moved;
};

static uint64_t mount_of(int fd)
{
    struct statx statx;

    return env_statx(fd, "", AT_EMPTY_PATH, STATX_MNT_ID, &statx) < 0 ? 0 : statx.stx_mnt_id;
}

static int directory_open(int at, const char *name)
{
    return env_openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
}

static int move_to_top(struct removal *removal, int dir, const char *name)
{
    char text[UUID_TEXT_SIZE];
    gfid_t unique;

    gfid_generate(&unique);
    removal->has_moved = true;
    return env_renameat2(dir, name, removal->top, gfid_format(&unique, text), 0);
}

static int entry_remove(int dir, const char *name, bool is_directory, void *arg)
{
    struct removal *removal = arg;

    if (env_now_ns() >= removal->until_ns)
        return -EAGAIN;
    if (!is_directory)
        return env_unlinkat(dir, name, 0);
    if (removal->depth == DEPTH_MAX)
        return move_to_top(removal, dir, name);
    AUTO_FD below = directory_open(dir, name);
    if (below < 0 || mount_of(below) != removal->mount)
        return below < 0 ? below : -EBUSY;
    if (env_is_subvolume(below) && env_subvolume_delete(dir, name) == 0)
        return 0;
    removal->depth++;
    int ret = dir_each(below, entry_remove, removal);
    removal->depth--;
    return ret < 0 ? ret : env_unlinkat(dir, name, AT_REMOVEDIR);
}

int tree_remove(int at, const char *name, uint64_t until_ns)
{
    AUTO_FD top = directory_open(at, name);
    struct removal removal = { top, mount_of(at), until_ns, 0, true };
    int ret = 0;

    assert(at != AT_FDCWD && !strchr(name, '/'));
    assert(strcmp(name, ".") != 0 && strcmp(name, "..") != 0);
    if (top < 0 || mount_of(top) != removal.mount)
        return top == -ENOENT ? 0 : top < 0 ? top : -EBUSY;
    while (ret == 0 && removal.has_moved) {
        removal.has_moved = false;
        ret = dir_each(top, entry_remove, &removal);
    }
    return ret < 0 ? ret : env_unlinkat(at, name, AT_REMOVEDIR);
}
