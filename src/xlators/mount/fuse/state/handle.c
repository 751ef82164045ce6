/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the kernel's numbers stand for: nodeid an inode (the root is 1), fh a handle.
 * The kernel names only what we gave it and it did not give back: an inode lives while its count of
 * look-ups is not zero, a handle until RELEASE. Requests that last longer hold what they name
 * (subjects.h). */
#include <errno.h>
#include <stdlib.h>

#include "fop/caller.h"
#include "graph/fop_call.h"
#include "graph/handover/recoveries.h"
#include "xlators/mount/fuse/state/state.h"

/* --- inodes ----------------------------------------------------------------------------------- */
/* A nodeid derives from the gfid, so that file handles outlive the inode (export.h). If two gfids
 * collide, the later inode uses its address. */
#define ADDRESS_NODE (1ull << 61)

uint64_t inode_nodeid(const struct inode *inode)
{
    uint64_t key = gfid_key(&inode->gfid);

    if (gfid_is_root(&inode->gfid))
        return FUSE_ROOT_ID;
    return inode->owns_key && key > FUSE_ROOT_ID ? key : ADDRESS_NODE | id_new(inode);
}

uint32_t gfid_generation(const gfid_t *gfid)
{
    uint32_t generation;

    memcpy(&generation, gfid, sizeof(generation));
    return generation;
}

struct inode *nodeid_inode(const struct fuse *fuse, uint64_t nodeid)
{
    if (nodeid & ADDRESS_NODE)
        return id_object(nodeid & ~ADDRESS_NODE);
    return nodeid == FUSE_ROOT_ID ? fuse->root : inode_by_key(fuse->root->table, nodeid);
}

bool nodeid_is_known(const struct fuse *fuse, uint64_t nodeid)
{
    const uint64_t id = nodeid & ~(TREE_NODE | ALIAS_NODE);

    if (!recoveries.count || id == 0)
        return true;
    return id != nodeid ? id_object(id) != NULL : nodeid_inode(fuse, nodeid) != NULL;
}

uint64_t attr_ino(const struct fuse *fuse, const struct iatt *stat)
{
    uint64_t ino = gfid_is_null(&stat->gfid) ? stat->ino : gfid_ino(&stat->gfid);

    return fuse->options.ino32 ? (ino ^ ino >> 32) & 0xffffffff : ino;
}

/* The step from zero takes a reference, the step to zero gives it back; the caller holds one of its
 * own meanwhile, so both orders of a concurrent pair are right. */
void inode_lookups_add(struct inode *inode)
{
    if (atomic_fetch_add(&inode->lookups, 1) == 0)
        inode_ref(inode);
}

void inode_lookups_drop(struct inode *inode, uint64_t count)
{
    uint64_t before = atomic_load(&inode->lookups);
    uint64_t after;

    do {
        after = before - MIN(before, count);
    } while (!atomic_compare_exchange_weak(&inode->lookups, &before, after));
    if (before > 0 && after == 0)
        inode_unref(inode);
}

/* --- open files ------------------------------------------------------------------------------- */
struct handle *handle_new(struct fuse *fuse, struct fd *fd)
{
    struct handle *handle = calloc(1, sizeof(*handle));
    if (!handle)
        return NULL;
    handle->fd = fd;
    fd->pid = caller_process_of(fd->pid); /* the thread may end before the file is closed */
    handle->id = id_new(handle);
    handle->pages.inherited_lease = -1;
    handle->refs = 1;
    pthread_mutex_init(&handle->mutex, NULL);
    HOLD(&fuse->handles_mutex);
    TAILQ_INSERT_TAIL(&fuse->handles, handle, link);
    return handle;
}

bool handle_may_hold_lock(const struct handle *handle)
{
    return handle->crash.range_count > 0 || handle->crash.has_unknown_locks;
}

struct fd *handle_fd_of(struct fuse *fuse, const struct inode *inode)
{
    struct handle *handle;

    HOLD(&fuse->handles_mutex);
    TAILQ_FOREACH(handle, &fuse->handles, link)
    if (handle->fd->inode == inode && !handle->crash.is_lost)
        return fd_ref(handle->fd);
    for (const struct bound_file *kept = fuse->names.bound.files; kept; kept = kept->next)
        if (kept->fd->inode == inode)
            return fd_ref(kept->fd);
    return NULL;
}

int child_stat(const struct fuse *fuse, struct call *call, struct inode *inode, struct fd *fd,
               struct iatt *ret_stat)
{
    struct xlator *child = fuse_child(fuse);
    struct fstat_reply by_fd = {};
    struct stat_reply out = {};
    int ret = fd ? fop_fstat(child, call, &(struct fstat_args){ .fd = fd }, &by_fd)
                 : fop_stat(child, call, &(struct stat_args){ .inode = inode }, &out);

    *ret_stat = fd ? by_fd.stat : out.stat;
    fstat_reply_fini(&by_fd);
    stat_reply_fini(&out);
    return MIN(ret, 0);
}

/* --- fibers --------------------------------------------------------------------------------- */
void fuse_fiber_enter(struct fuse *fuse)
{
    fuse->running++;
}

void fuse_fiber_leave(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    assert(fuse->running > 0);
    fuse->running--;
    fcond_wake_all(&fuse->changed);
}

bool fuse_fiber_is_alone(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    return fuse->running == 1;
}
