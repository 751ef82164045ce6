/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/callers/caller_maps.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "xlators/mount/fuse/kernel/request.h"

enum {
    INODE_FIELD = 4, /* after the addresses, permissions, offset and device */
    HEAD_BYTES = 96  /* of a line: enough for those and the inode */
};

struct maps_search {
    uint32_t pid;
    uint64_t ino;
    int ret;
    size_t head_bytes;
    char head[HEAD_BYTES + 1], block[4096];
};

static bool line_matches(const char *line, uint64_t ino)
{
    const char *field = strchr(line, ' ');

    if (!field || strlen(field) < strlen(" rw-s") || field[2] != 'w' || field[4] != 's')
        return false;
    for (unsigned i = 1; field && i < INODE_FIELD; i++)
        field = strchr(field + 1, ' ');
    return field && strtoull(field, NULL, 10) == ino;
}

static bool block_matches(struct maps_search *search, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        if (search->block[i] != '\n') {
            if (search->head_bytes < HEAD_BYTES)
                search->head[search->head_bytes++] = search->block[i];
            continue;
        }
        search->head[search->head_bytes] = '\0';
        search->head_bytes = 0;
        if (line_matches(search->head, search->ino))
            return true;
    }
    return false;
}

static int maps_read(struct maps_search *search)
{
    const struct iovec iov = { search->block, sizeof(search->block) };
    char path[64];

    snprintf(path, sizeof(path), "/proc/%u/task/%u/maps", search->pid, search->pid);
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0)
        return fd;
    for (off_t offset = 0;;) {
        const ssize_t bytes = env_preadv(fd, &iov, 1, offset);
        if (bytes <= 0)
            return (int)bytes;
        if (block_matches(search, (size_t)bytes))
            return 1;
        offset += bytes;
    }
}

static void maps_read_hop(void *arg)
{
    struct maps_search *search = arg;

    search->ret = maps_read(search);
}

int caller_maps_file(uint32_t pid, uint64_t ino)
{
    AUTO_FREE struct maps_search *search = pid ? calloc(1, sizeof(*search)) : NULL;

    if (!search)
        return pid ? -ENOMEM : -ESRCH;
    search->pid = pid;
    search->ino = ino;
    hop(pool_default(), maps_read_hop, search);
    return search->ret;
}
