/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Opens the kernel's files again after a crash, and makes it drop what it has cached. */
#include <stdlib.h>

#include "core/env.h"
#include "fop/cache_lease.h"
#include "graph/handover/recoveries.h"
#include "xlators/mount/fuse/crash/fence.h"
#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/crash/stored.h"
#include "xlators/mount/fuse/handover/parts.h"
#include "xlators/mount/fuse/ops/subjects.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/passthrough.h"
#include "xlators/mount/fuse/recovery/locks.h"
#include "xlators/mount/fuse/recovery/recovery.h"
#include "xlators/mount/fuse/state/inode_state.h"
#include "xlators/mount/fuse/sync/changes.h"

/* By then the kernel's leased names have expired, and GlusterFS has dropped the old locks. */
#define QUIET_NS (CACHE_KERNEL_NS + CACHE_MARGIN_NS + 100 * NS_PER_MS)
#define REOPEN_LIMIT_NS (30 * NS_PER_S)
#define SLOW_REFUSAL_NS NS_PER_S

enum {
    LEGS_MAX = 32,
    NAMED_MAX = 16, /* failed files in the log */
};

struct reopening {
    struct fuse *fuse;
    struct handle *handle;
    uint64_t began_ns;
    void (*run)(const struct reopening *job);
};

static struct call opener_call(const struct reopening *job)
{
    return (struct call){ .pid = job->handle->fd->pid,
                          .uid = job->handle->opener.uid,
                          .gid = job->handle->opener.gid,
                          .deadline_ns = job->began_ns + REOPEN_LIMIT_NS };
}

/* The bricks let a deleted file go with the old session, even if they still find it. */
static int file_find(struct fuse *fuse, struct call *call, struct inode *inode, uint64_t *ret_size)
{
    struct lookup_reply out = { 0 };
    const int ret = fop_lookup(fuse_child(fuse), call, &(struct lookup_args){ .inode = inode },
                               &out);
    const struct iatt stat = out.stat;

    lookup_reply_fini(&out);
    *ret_size = stat.size;
    return ret >= 0 && S_ISREG(stat.mode) && stat.nlink == 0 ? -ESTALE : MIN(ret, 0);
}

static int file_open(struct fuse *fuse, struct call *call, struct fd *fd, uint64_t *ret_size)
{
    const struct opendir_args of_dir = { .inode = fd->inode, .fd = fd };
    const struct open_args of_file = { .inode = fd->inode, .fd = fd, .flags = fd->flags };
    struct opendir_reply dir = { 0 };
    struct open_reply file = { 0 };
    int ret = file_find(fuse, call, fd->inode, ret_size);

    if (ret == 0)
        ret = fd->is_dir ? fop_opendir(fuse_child(fuse), call, &of_dir, &dir)
                         : fop_open(fuse_child(fuse), call, &of_file, &file);
    opendir_reply_fini(&dir);
    open_reply_fini(&file);
    return MIN(ret, 0);
}

/* It was permitted once. The opener's groups are not known, and its mode may have changed. */
static int handle_reopen(const struct reopening *job, uint64_t *ret_size)
{
    const struct handle *handle = job->handle;
    struct call call = opener_call(job);
    int ret = file_open(job->fuse, &call, handle->fd, ret_size);

    if ((ret != -EACCES && ret != -EPERM) || !job->fuse->is_made_by_root)
        return ret;
    call.uid = call.gid = 0;
    return file_open(job->fuse, &call, handle->fd, ret_size);
}

static bool is_in_passthrough(const struct handle *handle)
{
    return handle->inode_state && handle->inode_state->pages.backing_id;
}

/* The kernel goes on with passthrough whatever we decide, so the brick must learn of it. */
static void reopen_run(const struct reopening *job)
{
    struct handle *handle = job->handle;
    struct call call = opener_call(job);
    uint64_t size = 0;

    if ((handle->crash.is_lost && !is_in_passthrough(handle) && !handle->crash.range_count) ||
        handle_reopen(job, &size) < 0) {
        handle->fd->is_void = true;
        handle_lose(handle);
    } else if (handle->pages.file) {
        pages_reopen(job->fuse, handle, size);
    }
    recovery_inherit_locks(job->fuse, &call, handle);
}

static bool has_stamp(const struct reopening *job, uint64_t stamp)
{
    return stored_stamp(job->fuse, job->fuse->crash.former_losses) == stamp;
}

/* Whether the changes that the dead process had acknowledged are on the disks (crash/stored.h). */
static bool stored_sync(const struct reopening *job, uint64_t stamp)
{
    struct fd *fd = job->handle->fd;
    struct call call = opener_call(job);
    struct fsync_reply out = { 0 };

    while (!has_stamp(job, stamp) && env_now_ns() < job->began_ns + LATE_BRICKS_NS)
        env_sleep(LATE_BRICKS_POLL_NS);
    if (!has_stamp(job, stamp))
        return false;
    fd->ignores_losses = true; /* they are for its program */
    const int ret = fop_fsync(fuse_child(job->fuse), &call, &(struct fsync_args){ .fd = fd }, &out);
    fd->ignores_losses = false;
    fsync_reply_fini(&out);
    return ret >= 0 && has_stamp(job, stamp);
}

static void sync_run(const struct reopening *job)
{
    struct handle *handle = job->handle;
    const uint64_t stamp = stored_get(handle);
    char gfid[UUID_TEXT_SIZE];

    if (!stamp)
        return;
    if (handle->crash.is_lost ? !handle->crash.unsynced : !stored_sync(job, stamp)) {
        log_warn(job->fuse->xl, 0, "unsynced changes to gfid %s may be lost: its next fsync fails",
                 gfid_format(fd_gfid(handle->fd), gfid));
        inode_note_loss(handle->fd->inode, -EIO);
    }
    ledger_note_losses(job->fuse, handle->fd->inode);
    ledger_note_handle(handle);
    stored_set(handle, 0);
}

static void losses_log(struct fuse *fuse)
{
    unsigned open = 0, lost = 0;
    char gfid[UUID_TEXT_SIZE];

    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link)) {
        open++;
        if (at->crash.is_lost && ++lost <= NAMED_MAX)
            log_warn(fuse->xl, 0,
                     "gfid %s may have lost a write or a lock, or is gone: process %d must open it "
                     "again",
                     gfid_format(fd_gfid(at->fd), gfid), at->fd->pid);
    }
    log_warn(fuse->xl, 0, "recovered %s from crash %u: %u of %u open files fail from now on",
             fuse->mountpoint, recoveries.count, lost, open);
}

static void leg_run(void *arg)
{
    AUTO_FREE struct reopening *job = arg;

    job->run(job);
}

/* No request runs yet, so the list of handles does not change. */
static void handles_run(struct fuse *fuse, void (*run)(const struct reopening *job))
{
    const uint64_t began_ns = env_now_ns();
    struct fgroup legs;

    fgroup_init(&legs, LEGS_MAX);
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link)) {
        struct reopening job = { fuse, at, began_ns, run }, *copy = malloc(sizeof(*copy));
        if (copy)
            *copy = job;
        if (copy && fgroup_start(&legs, "fuse reopen", leg_run, copy) == 0)
            continue;
        free(copy);
        run(&job);
    }
    fgroup_wait(&legs, NULL, NULL);
    fgroup_fini(&legs);
}

/* Whether a writer in passthrough must be stopped before the bricks release its lock. */
static bool is_urgent(struct fuse *fuse)
{
    HOLD(&fuse->handles_mutex);
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link))
        if (at->crash.is_lost && at->pages.writes_unseen && at->inode_state->was_locked)
            return true;
    return false;
}

void fuse_recovery_reopen(struct fuse *fuse, uint64_t died_ns)
{
    const uint64_t now_ns = env_now_ns();

    if (now_ns < died_ns + QUIET_NS && !is_urgent(fuse))
        env_sleep(died_ns + QUIET_NS - now_ns);
    handles_run(fuse, reopen_run);
    recovery_spread_losses(fuse);
    recovery_forget_lost_locks(fuse);
    recovery_inherit_leases(fuse);
    if (!is_urgent(fuse)) /* otherwise the old locks stay until the fences are up */
        lineage_settle(fuse->xl->graph);
    handles_run(fuse, sync_run);
    losses_log(fuse);
}

/* It would void the READs that are waiting, so a file with readers is left to pages_drop. */
static void attributes_drop(struct inode *inode, void *arg)
{
    struct fuse *fuse = arg;

    if ((inode->lookups || inode == fuse->root) && !pages_have_readers(fuse, inode))
        kernel_forget_attributes(fuse, inode);
}

/* The next open drops those of a closed file. */
static void pages_drop(struct inode *inode, void *arg)
{
    struct fuse *fuse = arg;
    const struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    if (state && state->pages.opens)
        kernel_forget_range(fuse, inode, 0, 0);
}

static void fence_show(struct inode *inode, void *arg)
{
    fence_announce(arg, inode);
}

/* Owned, with a reference for each, and ended by NULL. */
static struct handle **passthrough_handles(struct fuse *fuse)
{
    size_t count = 0;

    HOLD(&fuse->handles_mutex);
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link))
        count++;
    struct handle **all = calloc(count + 1, sizeof(struct handle *)), **next = all;
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at && all; at = TAILQ_NEXT(at, link))
        if (is_in_passthrough(at) && !at->fd->is_void) {
            at->refs++;
            *next++ = at;
        }
    return all;
}

/* A grant may time out while the brick waits for the dead process's cache leases to expire. */
static void pin_again(struct fuse *fuse, struct handle *handle, uint64_t deadline_ns)
{
    for (uint64_t began_ns = env_now_ns(); !passthrough_pin_again(fuse, handle);
         began_ns = env_now_ns()) {
        if (env_now_ns() >= began_ns + SLOW_REFUSAL_NS && env_now_ns() < deadline_ns)
            continue;
        handle_lose(handle);
        fence_announce(fuse, handle->fd->inode);
        return;
    }
}

/* All of this waits for requests. The fences cannot wait for the bricks' leases. */
static void caches_settle(struct fuse *fuse, struct handle **pinned)
{
    const uint64_t deadline_ns = env_now_ns() + REOPEN_LIMIT_NS;

    inode_table_each(fuse->xl->graph->inodes, fence_show, fuse);
    inode_table_each(fuse->xl->graph->inodes, pages_drop, fuse);
    for (; *pinned; pinned++) {
        pin_again(fuse, *pinned, deadline_ns);
        handle_let_go(fuse, *pinned);
    }
    lineage_settle(fuse->xl->graph);
    fuse->crash.is_pinning = false;
    fuse->pages.owes_lifts = true; /* the dead process's leases keep its session */
    pages_review_bars(fuse);
}

int fuse_recovery_serve(struct fuse *fuse)
{
    AUTO_FREE struct handle **pinned = passthrough_handles(fuse);

    if (!pinned)
        return -ENOMEM;
    fuse->crash.is_pinning = true;
    changes_note(fuse, NULL);
    inode_table_each(fuse->xl->graph->inodes, attributes_drop, fuse);
    const int ret = kernel_resend(fuse) ?: fuse_handover_serve(fuse);
    if (ret == 0)
        caches_settle(fuse, pinned);
    return ret;
}
