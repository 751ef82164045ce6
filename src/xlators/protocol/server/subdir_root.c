/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/subdir_root.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fop/path_xattrs.h"
#include "graph/fop_call.h"
#include "graph/subdir.h"

static int path_walk(struct xlator *export_, const char *path, struct inode **ret_inode)
{
    struct call call = {};
    AUTO(inode) at = inode_get(export_->graph->inodes, &gfid_root);
    AUTO_FREE char *copy = strdup(path);
    char *rest = copy, *word;

    if (!at || !copy)
        return -ENOMEM;
    while ((word = strsep(&rest, "/")) != NULL) {
        struct lookup_reply reply = {};
        if (*word == '\0')
            continue;
        if (strcmp(word, ".") == 0 || strcmp(word, "..") == 0)
            return -ENOENT;
        int ret = fop_lookup(export_, &call, &(struct lookup_args){ .parent = at, .name = word },
                             &reply);
        struct inode *next = NULL;
        if (ret >= 0 && !S_ISDIR(reply.stat.mode))
            ret = -ENOTDIR;
        if (ret >= 0)
            next = inode_get(export_->graph->inodes, &reply.stat.gfid);
        lookup_reply_fini(&reply);
        if (ret < 0 || !next)
            return ret < 0 ? ret : -ENOMEM;
        inode_unref(at);
        at = next;
    }
    *ret_inode = gfid_is_root(&at->gfid) ? NULL : TAKE(at);
    return 0;
}

int subdir_root_find(struct xlator *export_, const char *path, struct inode **ret_inode)
{
    int ret = path_walk(export_, path, ret_inode);

    return ret == -ENOENT && subdir_fetch(path) == 0 ? path_walk(export_, path, ret_inode) : ret;
}

static int path_read(struct xlator *export_, struct inode *dir, char **ret_path)
{
    const struct getxattr_args args = { .inode = dir, .name = ANCESTRY_PATH_XATTR };
    struct getxattr_reply reply = {};
    struct call call = {};

    int ret = fop_getxattr(export_, &call, &args, &reply);
    const char *path = ret < 0 ? NULL : dict_get_str(reply.dict, ANCESTRY_PATH_XATTR);
    if (path && path[0] == '/' && path[1]) {
        const size_t bytes = strlen(path);
        *ret_path = strndup(path, bytes - (path[bytes - 1] == '/'));
        ret = *ret_path ? 0 : -ENOMEM;
    } else {
        ret = -ESTALE;
    }
    getxattr_reply_fini(&reply);
    return ret;
}

int subdir_root_trace(struct xlator *export_, const char *path, const gfid_t *gfid, char **ret_path)
{
    AUTO(inode) dir = inode_get(export_->graph->inodes, gfid);
    AUTO(inode) named = NULL;
    char text[UUID_TEXT_SIZE];

    *ret_path = NULL;
    if (!dir)
        return -ENOMEM;
    if (subdir_root_find(export_, path, &named) == 0 && named == dir)
        return 0;
    int ret = path_read(export_, dir, ret_path);
    if (ret == -ESTALE && subdir_fetch(gfid_format(gfid, text)) == 0)
        ret = path_read(export_, dir, ret_path);
    return ret;
}
