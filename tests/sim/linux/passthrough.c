/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Passthrough: reads and writes go to a real file, whether or not the mount has a server. */
#include <stdio.h>
#include <unistd.h>

#include "parts.h"

#define CAPABILITY "security.capability"

/* The ID is a descriptor of the model's own. */
int linux_backing_open(struct linux_mount *mount, int fd)
{
    char path[32];

    assert(mount->config.has_passthrough);
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    return open(path, O_RDWR | O_CLOEXEC);
}

int passthrough_backing(const struct fuse_open_out *reply)
{
    int32_t id;

    memcpy(&id, (const char *)reply + LINUX_BACKING_ID_OFFSET, sizeof(id));
    return (reply->open_flags & WIRE_OPEN_PASSTHROUGH) && !(reply->open_flags & FOPEN_DIRECT_IO)
               ? id
               : 0;
}

bool linux_has_passthrough_writer(const struct linux_mount *mount)
{
    for (const struct linux_file *at = LIST_FIRST(&mount->files); at; at = LIST_NEXT(at, link))
        if (at->backing && (at->flags & O_ACCMODE) != O_RDONLY)
            return true;
    return false;
}

uint64_t linux_passthrough_writes(const struct linux_mount *mount)
{
    return mount->passthrough_writes;
}

int passthrough_read(const struct linux_file *file, void *bytes, size_t count, uint64_t offset)
{
    const ssize_t ret = pread(file->backing, bytes, count, (off_t)offset);

    return ret < 0 ? -errno : (int)ret;
}

static bool has_capability(struct linux_thread *thread, const struct node *node)
{
    struct fuse_getxattr_in in = { 0 };
    struct fuse_getxattr_out out = { 0 };
    const struct question question = { FUSE_GETXATTR, node->id, { PART(in), TEXT(CAPABILITY) } };

    return ask(thread, &question, &out, sizeof(out)) >= 0 && out.size > 0;
}

/* Linux asks twice before it removes one. */
static int capability_remove(struct linux_thread *thread, struct node *node)
{
    const struct question removal = { FUSE_REMOVEXATTR, node->id, { TEXT(CAPABILITY) } };
    bool has_one = !node->has_no_capability;

    for (unsigned i = 0; i < 2 && has_one; i++)
        has_one = has_capability(thread, node);
    const int ret = has_one ? ask(thread, &removal, NULL, 0) : 0;
    node->has_no_capability = ret == 0;
    return ret;
}

int passthrough_write(struct linux_thread *thread, const struct linux_file *file, const void *bytes,
                      size_t count, uint64_t offset)
{
    struct node *node = file->node;

    assert(!(file->flags & O_APPEND));
    lock_take(thread, &node->lock, true);
    int ret = capability_remove(thread, node);
    if (ret == 0) {
        ret = (int)pwrite(file->backing, bytes, count, (off_t)offset);
        assert(ret >= 0);
        note_written(thread->mount, node, offset + (uint64_t)ret);
        thread->mount->passthrough_writes++;
    }
    lock_drop(thread, &node->lock);
    return ret;
}
