/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the kernel's numbers stand for: nodeid an inode (the root is 1), fh a handle.
 * The kernel names only what we gave it and it did not give back: an inode lives while its count of
 * look-ups is not zero, a handle until RELEASE. Requests that last longer hold what they name
 * (subjects.h). */
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "xlators/mount/fuse/crash/fence.h"
#include "xlators/mount/fuse/crash/former_holders.h"
#include "xlators/mount/fuse/host/ledger.h"
#include "xlators/mount/fuse/pages/pages.h"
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

struct inode *nodeid_inode(const struct fuse *fuse, uint64_t nodeid)
{
    if (nodeid & ADDRESS_NODE)
        return id_object(nodeid & ~ADDRESS_NODE);
    return nodeid == FUSE_ROOT_ID ? fuse->root : inode_by_key(fuse->root->table, nodeid);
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
    handle->id = id_new(handle);
    handle->inherited_lease = -1;
    handle->refs = 1;
    pthread_mutex_init(&handle->mutex, NULL);
    HOLD(&fuse->handles_mutex);
    TAILQ_INSERT_TAIL(&fuse->handles, handle, link);
    return handle;
}

void handle_free(struct fuse *fuse, struct handle *handle)
{
    {
        HOLD(&fuse->handles_mutex);
        TAILQ_REMOVE(&fuse->handles, handle, link);
    }
    ledger_remove(handle->record);
    fence_lower(handle);
    former_holder_remove(fuse, handle);
    for (struct handle_owner *owner = handle->owners, *next; owner; owner = next) {
        next = owner->next;
        free(owner);
    }
    pthread_mutex_destroy(&handle->mutex);
    pages_open_end(fuse, handle);
    fd_unref(handle->fd);
    free(handle);
}

struct fd *handle_fd_of(struct fuse *fuse, const struct inode *inode)
{
    struct handle *handle;

    HOLD(&fuse->handles_mutex);
    TAILQ_FOREACH(handle, &fuse->handles, link)
    if (handle->fd->inode == inode && !handle->is_lost)
        return fd_ref(handle->fd);
    return NULL;
}

/* --- fibers --------------------------------------------------------------------------------- */
void fuse_fiber_enter(struct fuse *fuse)
{
    fuse->running++;
}

void fuse_fiber_leave(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    fuse->running--;
    fcond_wake_all(&fuse->changed);
}

bool fuse_fiber_is_alone(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    return fuse->running == 1;
}

struct chore {
    struct fuse *fuse;
    fuse_chore_fn *fn;
};

/* false: the mount ends. */
static bool chore_pause(struct fuse *fuse, uint64_t pause_ns)
{
    uint64_t until_ns = env_now_ns() + pause_ns;
    int ret = 0;

    HOLD(&fuse->mutex);
    while (!fuse->stopping && ret == 0)
        ret = fcond_wait_until(&fuse->ending, &fuse->mutex, "fuse: chore", until_ns);
    return !fuse->stopping;
}

static void chore_run(void *arg)
{
    AUTO_FREE struct chore *chore = arg;
    struct fuse *fuse = chore->fuse;

    uint64_t pause_ns;

    do
        pause_ns = chore->fn(fuse);
    while (pause_ns && chore_pause(fuse, pause_ns));
    HOLD(&fuse->mutex);
    fuse->chores--;
    fcond_wake_all(&fuse->changed);
}

int fuse_chore_start(struct fuse *fuse, const char *name, fuse_chore_fn *fn)
{
    struct chore *chore = malloc(sizeof(*chore));
    if (!chore)
        return -ENOMEM;
    *chore = (struct chore){ .fuse = fuse, .fn = fn };
    {
        HOLD(&fuse->mutex);
        fuse->chores++;
    }
    int ret = fiber_start(name, chore_run, chore);
    if (ret == 0)
        return 0;
    free(chore);
    HOLD(&fuse->mutex);
    fuse->chores--;
    return ret;
}
