/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/names/limit.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/utsname.h>

#include "core/env.h"
#include "xlators/mount/fuse/names/alias.h"
#include "xlators/mount/fuse/pages/notify.h"

/* By default there is a limit only where the kernel can drop single inodes. */
static bool is_limited(const struct fuse *fuse)
{
    HOLD(&fuse->xl->graph->shown);
    return fuse->minor >= WIRE_MINOR_PRUNE || option_set_get(&fuse->xl->options, "lru-limit");
}

/* Those that nobody has open. The kernel may need some of them all the same: a directory whose
 * files it remembers, or where a program stands. */
struct idle {
    uint64_t *nodeids;
    uint64_t count, room;
};

static void idle_add(uint64_t nodeid, void *arg)
{
    struct idle *idle = arg;

    if (idle->count < idle->room)
        idle->nodeids[idle->count++] = nodeid;
}

static void inode_look(struct inode *inode, void *arg)
{
    enum {
        REFS = 2 /* the kernel's, and that of this walk */
    };

    if (inode->lookups > 0 && inode->refs == REFS + (uint32_t)inode->is_retained)
        idle_add(inode_nodeid(inode), arg);
}

/* Any of them: only the kernel knows which it used last. */
static int surplus_forget(struct fuse *fuse, const struct idle *idle, uint64_t limit)
{
    uint64_t begin;

    if (fuse->minor < WIRE_MINOR_PRUNE)
        return kernel_forget_unused(fuse);
    env_random(&begin, sizeof(begin));
    kernel_forget_inodes(fuse, idle->nodeids + begin % (limit + 1), idle->count - limit);
    return 0;
}

uint64_t limit_keep(struct fuse *fuse)
{
    struct inode_table *inodes = fuse->xl->graph->inodes;
    uint64_t limit = (uint64_t)fuse->options.lru_limit, known = inode_table_count(inodes);
    int ret = 0;

    if (!is_limited(fuse))
        return NS_PER_S;
    /* where most of those that were asked to go have stayed, they are in use, say by inotify */
    if (atomic_exchange(&fuse->names.inodes_forgotten, 0) < (fuse->names.inodes_asked + 1) / 2)
        fuse->names.inodes_used = known;
    fuse->names.inodes_asked = 0;
    /* those in use are counted with the others, and only anew when there are more */
    fuse->names.inodes_used = MIN(fuse->names.inodes_used, known);
    if (known <= limit + fuse->names.inodes_used)
        return NS_PER_S;
    AUTO_FREE uint64_t *nodeids = calloc(known, sizeof(*nodeids));
    struct idle idle = { .nodeids = nodeids, .room = nodeids ? known : 0 };
    inode_table_each(inodes, inode_look, &idle);
    aliases_each(fuse, idle_add, &idle);
    fuse->names.inodes_used = known - idle.count;
    if (idle.count > limit) {
        ret = surplus_forget(fuse, &idle, limit);
        fuse->names.inodes_asked = ret < 0 ? 0 : idle.count - limit;
    }
    if (ret != -ENOSYS && ret != -EPERM)
        return NS_PER_S; /* no memory for it: once more */
    log_warn(fuse->xl, ret, "lru-limit has no effect: the kernel does not evict inodes on request");
    return 0;
}

void limit_check(const struct fuse *fuse)
{
    struct utsname names = {};

    if (fuse->options.lru_limit == 0 || fuse->minor >= WIRE_MINOR_PRUNE || !is_limited(fuse))
        return;
    (void)uname(&names);
    log_warn(fuse->xl, 0,
             "lru-limit: Linux %s cannot evict single inodes, as 6.18 can: at the limit it evicts "
             "all unused inodes and their cached data",
             names.release);
}
