/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The structures are those of xfsctl(3) and handle(3). Linux installs no header for them. */
#include "core/env_xfs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

enum {
    BUFFER_BYTES = 64 * 1024
};

struct handle {
    uint8_t opaque[16];
    uint64_t inode_number;
};

struct handle_request {
    uint32_t fd;
    const void *path;
    uint32_t open_flags;
    void *in;
    uint32_t in_bytes;
    void *out;
    uint32_t *out_bytes;
};

struct list_request {
    struct handle_request handle;
    uint32_t cursor[4];
    uint32_t space, buffer_bytes;
    void *buffer;
};

struct list_reply {
    int32_t count, has_more;
    int32_t offsets[]; /* of a 32-bit length of the value, which the name follows */
};

#define PATH_TO_HANDLE _IOWR('X', 105, struct handle_request)
#define LIST_BY_HANDLE _IOW('X', 122, struct list_request)

static const struct space {
    uint32_t flag;
    const char *prefix;
} spaces[] = { { 0, "user." }, { 2, "trusted." }, { 8, "security." } };

static void name_put(FILE *list, const struct space *space, const char *name)
{
    const bool is_trusted = strcmp(space->prefix, "trusted.") == 0;

    fprintf(list, "%s%s%c", space->prefix, name, '\0');
    if (is_trusted && strcmp(name, "SGI_ACL_FILE") == 0)
        fprintf(list, "system.posix_acl_access%c", '\0');
    if (is_trusted && strcmp(name, "SGI_ACL_DEFAULT") == 0)
        fprintf(list, "system.posix_acl_default%c", '\0');
}

static int space_list(int dir, struct handle *handle, const struct space *space, FILE *list)
{
    AUTO_FREE struct list_reply *reply = calloc(1, BUFFER_BYTES);
    struct list_request request = {
        .handle = { .in = handle, .in_bytes = sizeof(*handle) },
        .space = space->flag,
        .buffer_bytes = BUFFER_BYTES,
        .buffer = reply,
    };

    if (!reply)
        return -ENOMEM;
    do {
        if (ioctl(dir, LIST_BY_HANDLE, &request) < 0)
            return -errno;
        for (int32_t i = 0; i < reply->count; i++)
            name_put(list, space, (const char *)reply + reply->offsets[i] + sizeof(uint32_t));
    } while (reply->has_more);
    return 0;
}

int env_xfs_list_xattrs(int dir, const char *path, uint64_t inode_number, char **ret_names,
                        size_t *ret_bytes)
{
    struct handle handle = { 0 };
    uint32_t handle_bytes = 0;
    struct handle_request request = { .path = path, .out = &handle, .out_bytes = &handle_bytes };
    AUTO_FREE char *names = NULL;
    size_t bytes = 0;
    int ret = 0;

    if (ioctl(dir, PATH_TO_HANDLE, &request) < 0)
        return -errno;
    if (handle_bytes != sizeof(handle) || handle.inode_number != inode_number)
        return -ESTALE;
    FILE *list = open_memstream(&names, &bytes);
    if (!list)
        return -ENOMEM;
    for (size_t i = 0; ret == 0 && i < ARRAY_SIZE(spaces); i++)
        ret = space_list(dir, &handle, &spaces[i], list);
    const bool has_failed = ferror(list);
    if (fclose(list) != 0 || has_failed)
        return -ENOMEM;
    if (ret < 0)
        return ret;
    *ret_names = TAKE(names);
    *ret_bytes = bytes;
    return 0;
}
