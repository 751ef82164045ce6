/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/names/bound.h"

#include <fcntl.h>
#include <stdlib.h>

#include "core/env.h"
#include "xlators/mount/fuse/host/bind_mounts.h"

enum {
    REUSE_FACTOR = 500 /* the tables are read again after so many times as long as that took */
};

static void name_add(const char *name, void *names)
{
    (void)map_put(names, name, strlen(name)); /* without memory, that file goes stale */
}

static void names_read_hop(void *arg)
{
    struct fuse *fuse = arg;

    map_clear(&fuse->names.bound.names, NULL);
    fuse->names.bound.names = (struct map){ .value_bytes = 1 };
    bind_mounts_each(fuse->mount_dev, name_add, &fuse->names.bound.names);
}

static bool may_be_bound(struct fuse *fuse, const char *name)
{
    struct bound_files *bound = &fuse->names.bound;

    FLOCK(&bound->reading);
    const uint64_t now_ns = env_now_ns();
    if (now_ns >= bound->valid_until_ns) {
        hop(pool_default(), names_read_hop, fuse);
        bound->valid_until_ns = now_ns + MAX(REUSE_FACTOR * (env_now_ns() - now_ns), NS_PER_S);
    }
    return map_get(&bound->names, name, strlen(name)) != NULL;
}

/* Owned. NULL: it is no regular file, or the kernel does not know it. */
static struct inode *file_find(const struct request *req, struct inode *dir, const char *name)
{
    struct call call = req->call;
    struct lookup_reply out = { 0 };

    call.cover = NULL;
    const int ret = fop_lookup(fuse_child(req->fuse), &call,
                               &(struct lookup_args){ .parent = dir, .name = name }, &out);
    const struct iatt stat = out.stat;
    lookup_reply_fini(&out);
    return ret >= 0 && S_ISREG(stat.mode) ? inode_find(dir->table, &stat.gfid) : NULL;
}

static bool file_open(const struct fuse *fuse, struct call call, struct fd *fd)
{
    const struct open_args args = { .inode = fd->inode, .fd = fd, .flags = fd->flags };
    struct open_reply out = { 0 };

    call.cover = NULL;
    const int ret = fop_open(fuse_child(fuse), &call, &args, &out);
    open_reply_fini(&out);
    return ret >= 0;
}

/* The remover need not be allowed to read it, and root may be squashed. */
void bound_keep(const struct request *req, struct inode *dir, const char *name)
{
    struct fuse *fuse = req->fuse;

    if (!fuse->mount_dev || !may_be_bound(fuse, name))
        return;
    AUTO(inode) inode = file_find(req, dir, name);
    AUTO(fd) fd = inode && inode->lookups > 0 ? fd_new(inode, O_RDONLY, 0) : NULL;
    AUTO_FREE struct bound_file *kept = fd ? malloc(sizeof(*kept)) : NULL;
    if (!kept || !(file_open(fuse, (struct call){ 0 }, fd) || file_open(fuse, req->call, fd)))
        return;
    HOLD(&fuse->handles_mutex);
    *kept = (struct bound_file){ TAKE(fd), .next = fuse->names.bound.files };
    fuse->names.bound.files = TAKE(kept);
}

static struct bound_file *forgotten_take(struct fuse *fuse)
{
    HOLD(&fuse->handles_mutex);
    for (struct bound_file **at = &fuse->names.bound.files, *kept; (kept = *at); at = &kept->next)
        if (kept->fd->inode->lookups == 0) {
            *at = kept->next;
            return kept;
        }
    return NULL;
}

void bound_release(struct fuse *fuse)
{
    for (struct bound_file *kept; (kept = forgotten_take(fuse)); free(kept))
        fd_unref(kept->fd);
}
