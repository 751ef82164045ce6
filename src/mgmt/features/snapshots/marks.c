/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/snapshots/marks.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "brick/contents.h"
#include "brick/layout.h"
#include "core/env.h"
#include "core/env_clone.h"
#include "core/uuid.h"
#include "fop/cluster_keys.h"
#include "fop/fragments.h"
#include "fop/standing.h"
#include "mgmt/base/store_dir.h"

#define INFIX "-client-"

struct renaming {
    int root;
    const char *volume;
    char *names; /* XATTR_LIST_MAX bytes */
};

const char *marks_suffix(const char *name)
{
    const char *last = NULL;

    for (const char *at = name; (at = strstr(at, INFIX)); at++)
        last = at;
    return last;
}

static int mark_rename(const char *path, const char *name, const char *volume)
{
    char renamed[XATTR_NAME_MAX + 1];
    uint32_t counters[3];

    if (strncmp(name, MARKS_PREFIX, strlen(MARKS_PREFIX)) != 0 || !marks_suffix(name))
        return 0;
    if (snprintf(renamed, sizeof(renamed), MARKS_PREFIX "%s%s", volume, marks_suffix(name)) >
        XATTR_NAME_MAX)
        return -ENAMETOOLONG;
    if (strcmp(renamed, name) == 0)
        return 0;
    ssize_t bytes = env_getxattr(path, name, counters, sizeof(counters), true);
    if (bytes < 0)
        return (int)bytes;
    static const uint32_t zeros[3];
    int ret = memcmp(counters, zeros, (size_t)bytes) == 0
                  ? 0
                  : env_setxattr(path, renamed, counters, (size_t)bytes, 0, true);
    return ret ?: env_removexattr(path, name, true);
}

/* A directory's handle is a symlink with one link. Its chain may be longer than the kernel follows,
 * so the parents are opened one by one. */
static int handle_open(int root, const char *gfid, unsigned depth)
{
    char path[BRICK_HANDLE_PATH_SIZE], text[PATH_MAX] = "";
    const size_t parent_at = strlen("../../00/00/");
    struct stat st;

    brick_handle_path(gfid, path);
    int ret = env_fstatat(root, path, &st, AT_SYMLINK_NOFOLLOW);
    if (ret < 0)
        return ret;
    const bool is_dir = S_ISLNK(st.st_mode) && st.st_nlink == 1;
    ret = env_openat(root, path, O_PATH | O_CLOEXEC | (is_dir ? O_DIRECTORY : O_NOFOLLOW), 0);
    if (ret != -ELOOP || depth == 200 ||
        env_readlinkat(root, path, text, sizeof(text) - 1) <= (ssize_t)parent_at + UUID_TEXT_SIZE)
        return ret;
    AUTO_FD parent = handle_open(root, text + parent_at, depth + 1);
    return parent < 0 ? parent : brick_folder_open(parent, text + parent_at + UUID_TEXT_SIZE);
}

static int entry_rename(int index, const char *name, bool is_directory, void *arg)
{
    const struct renaming *renaming = arg;
    char path[32];
    gfid_t gfid;

    (void)index, (void)is_directory;
    if (gfid_parse(name, &gfid) < 0)
        return 0;
    AUTO_FD fd = handle_open(renaming->root, name, 0);
    if (fd < 0)
        return fd == -ENOENT || fd == -ENOTDIR ? 0 : fd;
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    const ssize_t bytes = env_listxattr(path, renaming->names, XATTR_LIST_MAX, true);
    int ret = (int)MIN(bytes, 0);
    for (ssize_t at = 0; at < bytes && ret == 0; at += (ssize_t)strlen(renaming->names + at) + 1)
        ret = mark_rename(path, renaming->names + at, renaming->volume);
    return ret;
}

int marks_rename(int root, const char *volume)
{
    AUTO_FD index = brick_folder_open(root, ".glusterfs/indices/xattrop");
    AUTO_FREE char *names = malloc(XATTR_LIST_MAX);

    if (index < 0)
        return index == -ENOENT ? 0 : index;
    return names ? dir_each(index, entry_rename, &(struct renaming){ root, volume, names })
                 : -ENOMEM;
}

struct search {
    int root;
    const char *const *ids;
    size_t count, own;
    uint32_t stale;
};

/* 1 if a counter of the mark has one of the bits. */
static int mark_has(const char *path, const char *id, uint32_t bits)
{
    char name[XATTR_NAME_MAX + 1];
    uint32_t counters[3] = { 0 };

    snprintf(name, sizeof(name), MARKS_PREFIX "%s", id);
    const ssize_t bytes = env_getxattr(path, name, counters, sizeof(counters), true);
    if (bytes < 0)
        return bytes == -ENODATA ? 0 : (int)bytes;
    return (be32toh(counters[0] | counters[1] | counters[2]) & bits) != 0;
}

static int fragment_search(const char *path, struct search *search)
{
    uint64_t dirty[2] = { 0 };
    const ssize_t bytes = env_getxattr(path, FRAGMENT_DIRTY_XATTR, dirty, sizeof(dirty), true);

    if (be64toh(dirty[0] | dirty[1]) & (DIRTY_RUNNING - DIRTY_PENDING))
        search->stale = UINT32_MAX;
    return bytes == -ENODATA ? 0 : (int)MIN(bytes, 0);
}

static int entry_search(int index, const char *name, bool is_directory, void *arg)
{
    struct search *search = arg;
    char path[32];
    gfid_t gfid;

    (void)index, (void)is_directory;
    if (gfid_parse(name, &gfid) < 0)
        return 0;
    AUTO_FD fd = handle_open(search->root, name, 0);
    if (fd < 0)
        return fd == -ENOENT || fd == -ENOTDIR ? 0 : fd;
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    if (!search->ids)
        return fragment_search(path, search);
    for (size_t i = 0; i < search->count; i++) {
        const int ret = i == search->own ? mark_has(path, "dirty", ~((uint32_t)DIRTY_DEMOTED - 1))
                                         : mark_has(path, search->ids[i], UINT32_MAX);
        if (ret < 0)
            return ret;
        search->stale |= (uint32_t)ret << i;
    }
    return 0;
}

int marks_find_stale(int root, const char *const *ids, size_t count, size_t own,
                     uint32_t *ret_stale)
{
    static const char *const indexes[] = { ".glusterfs/indices/xattrop",
                                           ".glusterfs/indices/dirty" };
    struct search search = { .root = root, .ids = ids, .count = count, .own = own };
    int ret = 0;

    assert(!ids || (own < count && count <= MARKS_SET_MAX));
    for (size_t i = 0; i < ARRAY_SIZE(indexes) && ret == 0; i++) {
        AUTO_FD index = brick_folder_open(root, indexes[i]);
        if (index != -ENOENT)
            ret = index < 0 ? index : dir_each(index, entry_search, &search);
    }
    *ret_stale = search.stale;
    return ret;
}

static int entry_reinstate(int index, const char *name, bool is_directory, void *root)
{
    uint32_t counters[3];
    char path[32];
    gfid_t gfid;

    (void)index, (void)is_directory;
    AUTO_FD fd = gfid_parse(name, &gfid) < 0 ? -ENOENT : handle_open(*(int *)root, name, 0);
    if (fd < 0)
        return fd == -ENOENT || fd == -ENOTDIR ? 0 : fd;
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    if (env_getxattr(path, MARKS_DIRTY_XATTR, counters, sizeof(counters), true) != sizeof(counters))
        return 0;
    const uint32_t data = be32toh(counters[0]);
    if (data < DIRTY_DEMOTED || !(data & DIRTY_INTERRUPTED))
        return 0;
    counters[0] = htobe32(data % DIRTY_DEMOTED);
    return env_setxattr(path, MARKS_DIRTY_XATTR, counters, sizeof(counters), 0, true)
               ?: env_syncfs(index);
}

int marks_reinstate(int root)
{
    AUTO_FD index = brick_folder_open(root, ".glusterfs/indices/dirty");

    return index == -ENOENT ? 0 : index < 0 ? index : dir_each(index, entry_reinstate, &root);
}
