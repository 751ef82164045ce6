/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/path_records.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "brick/dir_reader.h"
#include "core/env.h"
#include "core/env_xfs.h"

#define GFID_XATTR "trusted.gfid"
#define OWN_DIR ".glusterfs"

enum {
    FD_PATH_SIZE = 32,
    DEPTH_MAX = 64,          /* of open directories; a search skips what lies deeper */
    FAILURES_REMEMBERED = 64 /* so that a search in vain is not repeated at each heal */
};

static bool has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static const char *fd_path(int fd, char path[FD_PATH_SIZE])
{
    snprintf(path, FD_PATH_SIZE, "/proc/self/fd/%d", fd);
    return path;
}

void gfid2path_format(const gfid_t *parent, const char *name, char xattr[GFID2PATH_NAME_SIZE],
                      char value[GFID2PATH_VALUE_SIZE])
{
    char gfid[UUID_TEXT_SIZE];
    int bytes = snprintf(value, GFID2PATH_VALUE_SIZE, "%s/%s", gfid_format(parent, gfid), name);

    snprintf(xattr, GFID2PATH_NAME_SIZE, XATTR_GFID2PATH "%016llx",
             (unsigned long long)XXH64(value, (size_t)bytes, 0));
}

bool is_path_record(const char *xattr)
{
    return has_prefix(xattr, XATTR_GFID2PATH) || has_prefix(xattr, XATTR_PGFID);
}

size_t path_records_trim(int fd, char *names, size_t bytes, size_t goal_bytes)
{
    char path[FD_PATH_SIZE];
    unsigned seen[2] = { 0 };
    size_t kept = 0;

    for (size_t at = 0, size; at < bytes; at += size) {
        const char *name = names + at;
        size = strlen(name) + 1;
        if (is_path_record(name) && ++seen[has_prefix(name, XATTR_PGFID)] > PATH_RECORDS_MIN &&
            kept + bytes - at > goal_bytes && env_removexattr(fd_path(fd, path), name, true) == 0)
            continue;
        memmove(names + kept, name, size);
        kept += size;
    }
    return kept;
}

/* --- without a list, records can be removed only by name -------------------------------------- */

struct search {
    char file[FD_PATH_SIZE];
    struct stat st;
    bool is_done;
};

static void name_forget(struct search *search, const gfid_t *parent, const char *name)
{
    char xattr[GFID2PATH_NAME_SIZE], value[GFID2PATH_VALUE_SIZE], text[UUID_TEXT_SIZE];

    gfid2path_format(parent, name, xattr, value);
    (void)env_removexattr(search->file, xattr, true); /* not every name has a record */
    snprintf(value, sizeof(value), XATTR_PGFID "%s", gfid_format(parent, text));
    (void)env_removexattr(search->file, value, true);
    search->is_done = env_listxattr(search->file, NULL, 0, true) <= PATH_RECORDS_LIST_BYTES;
}

static void directory_search(struct search *search, int dir, unsigned depth)
{
    AUTO_FREE struct dir_reader *reader = calloc(1, sizeof(*reader));
    gfid_t gfid;

    if (!reader || env_fgetxattr(dir, GFID_XATTR, &gfid, sizeof(gfid)) != sizeof(gfid))
        return;
    reader->fd = dir;
    for (const struct dirent64 *entry; !search->is_done && (entry = dir_reader_next(reader));) {
        if (entry->d_ino == search->st.st_ino) {
            name_forget(search, &gfid, entry->d_name);
        } else if ((entry->d_type == DT_DIR || entry->d_type == DT_UNKNOWN) && depth < DEPTH_MAX &&
                   (depth > 0 || strcmp(entry->d_name, OWN_DIR) != 0)) {
            AUTO_FD below = env_openat(dir, entry->d_name,
                                       O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
            if (below >= 0)
                directory_search(search, below, depth + 1);
        }
    }
}

static int searched_list(int fd, const struct stat *st, int root, char **ret_names,
                         size_t *ret_bytes)
{
    static _Atomic uint64_t failures[FAILURES_REMEMBERED];
    _Atomic uint64_t *failure = &failures[st->st_ino % FAILURES_REMEMBERED];
    const uint64_t identity = st->st_ino ^ (uint64_t)st->st_dev << 40;
    struct search search = { .st = *st };
    AUTO_FREE char *names = calloc(1, XATTR_LIST_MAX + 1);

    if (!names)
        return -ENOMEM;
    fd_path(fd, search.file);
    if (*failure != identity)
        directory_search(&search, root, 0);
    const ssize_t bytes = env_listxattr(search.file, names, XATTR_LIST_MAX, true);
    if (bytes == -E2BIG)
        *failure = identity;
    if (bytes < 0)
        return (int)bytes;
    *ret_names = TAKE(names);
    *ret_bytes = (size_t)bytes;
    return 0;
}

/* Opens the root of the brick that has this path. */
static int root_open(const char *path)
{
    AUTO_FREE char *dir = strdup(path);
    gfid_t gfid;

    for (char *end = dir ? dir + strlen(dir) : NULL; end; end = strrchr(dir, '/')) {
        *end = '\0';
        if (env_getxattr(dir, GFID_XATTR, &gfid, sizeof(gfid), false) == sizeof(gfid) &&
            gfid_is_root(&gfid))
            return env_openat(AT_FDCWD, dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    }
    return -ENOENT;
}

int path_records_repair(int fd, enum name_search search, char **ret_names, size_t *ret_bytes)
{
    AUTO_FREE char *path = calloc(1, PATH_MAX + 1);
    char link[FD_PATH_SIZE];
    struct stat st;

    if (!path)
        return -ENOMEM;
    if (env_fstat(fd, &st) < 0 || env_readlinkat(AT_FDCWD, fd_path(fd, link), path, PATH_MAX) < 0)
        return -E2BIG;
    AUTO_FD root = root_open(path);
    if (root < 0)
        return -E2BIG;
    if (env_xfs_list_xattrs(root, path, st.st_ino, ret_names, ret_bytes) == 0) {
        *ret_bytes = path_records_trim(fd, *ret_names, *ret_bytes, PATH_RECORDS_LIST_BYTES);
        return 0;
    }
    if (search == NAMES_NO_SEARCH || S_ISDIR(st.st_mode) || st.st_nlink < NAME_SEARCH_LINKS_MIN)
        return -E2BIG;
    return searched_list(fd, &st, root, ret_names, ret_bytes);
}
