/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/ancestry.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "brick/dir_reader.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/xattr.h"

static int path_append(char **paths, const char *dir, const char *name)
{
    char *longer;

    if (asprintf(&longer, "%s%s%s/%s", *paths ? *paths : "", *paths ? ":" : "",
                 strcmp(dir, "/") == 0 ? "" : dir, name) < 0)
        return -ENOMEM;
    free(*paths);
    *paths = longer;
    return 0;
}

static int directory_search(int fd, const char *dir, ino_t ino, char **paths)
{
    struct dir_reader reader = { .fd = fd };

    for (const struct dirent64 *entry; (entry = dir_reader_next(&reader));) {
        const int ret = entry->d_ino == ino ? path_append(paths, dir, entry->d_name) : 0;
        if (ret < 0)
            return ret;
    }
    return reader.error;
}

static int parent_search(struct posix *posix, const gfid_t *parent, ino_t ino, char **paths)
{
    AUTO(inode) inode = inode_get(posix->xl->graph->inodes, parent);
    AUTO(desc) dir = NULL;
    AUTO_FREE char *path = NULL;

    int ret = inode ? dir_get(posix, inode, &dir) : -ENOMEM;
    if (ret == 0)
        ret = dir_path(posix, parent, &path);
    if (ret != 0) /* the xattr may name a directory that was removed while the option was off */
        return ret == -ESTALE || ret == -ENOENT ? 0 : ret;
    AUTO_FD fd = env_openat(dir->fd, ".", O_RDONLY | O_DIRECTORY, 0);
    return fd < 0 ? fd : directory_search(fd, path, ino, paths);
}

int ancestry_paths(struct posix *posix, const struct object *object, ino_t ino, char **ret_paths)
{
    const size_t prefix = strlen(XATTR_PGFID);
    AUTO_FREE char *names = NULL;
    AUTO_FREE char *paths = NULL;
    size_t bytes = 0;
    gfid_t parent;

    int ret = object_listxattr_all(object, &names, &bytes);
    for (size_t at = 0; ret >= 0 && at < bytes; at += strlen(names + at) + 1)
        if (strncmp(names + at, XATTR_PGFID, prefix) == 0 &&
            gfid_parse(names + at + prefix, &parent) == 0)
            ret = parent_search(posix, &parent, ino, &paths);
    if (ret < 0)
        return ret;
    *ret_paths = TAKE(paths);
    return *ret_paths ? 0 : -ENODATA;
}

int ancestry_has_parent(struct posix *posix, const struct object *object, const gfid_t *parent)
{
    char text[UUID_TEXT_SIZE], value[GFID2PATH_VALUE_SIZE];
    AUTO_FREE char *names = NULL;
    AUTO_FREE char *paths = NULL;
    bool has_record = false;
    size_t bytes = 0;
    struct stat st;

    int ret = object_listxattr_all(object, &names, &bytes);
    if (ret < 0 && ret != -E2BIG)
        return ret;
    gfid_format(parent, text);
    for (size_t at = 0; at < bytes; at += strlen(names + at) + 1) {
        if (strncmp(names + at, XATTR_GFID2PATH, strlen(XATTR_GFID2PATH)) != 0 ||
            object_getxattr(object, names + at, value, sizeof(value)) <= UUID_TEXT_SIZE)
            continue;
        if (memcmp(value, text, strlen(text)) == 0)
            return 1;
        has_record = true;
    }
    if (has_record)
        return 0;
    ret = object_stat(object, &st) ?: parent_search(posix, parent, st.st_ino, &paths);
    return ret < 0 ? ret : paths != NULL;
}
