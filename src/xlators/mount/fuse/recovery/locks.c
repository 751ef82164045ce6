/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/recovery/locks.h"

#include <fcntl.h>
#include <stdlib.h>

#include "core/env_proc.h"
#include "xlators/mount/fuse/crash/fence.h"
#include "xlators/mount/fuse/crash/former_holders.h"
#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/ops/lock.h"
#include "xlators/mount/fuse/pages/lock_files.h"
#include "xlators/mount/fuse/pages/passthrough.h"
#include "xlators/mount/fuse/state/inode_state.h"

enum {
    INHERITING_MAX = 64,
    LOCKS_FOR_A_LEG = 4
};

#define for_each_handle(at, fuse)                                                                  \
    for (struct handle *at = TAILQ_FIRST(&(fuse)->handles); (at); (at) = TAILQ_NEXT(at, link))

/* --- holders that fail ------------------------------------------------------------------------ */

/* As on a brick's loss of it, an fcntl lock may have protected any descriptor of its file. The
 * holder of a flock may yet change the pages that the next one reads. */
void recovery_fail_holder(struct fuse *fuse, struct handle *handle, bool is_flock)
{
    struct inode_state *node = slot_get(&handle->fd->inode->slots, fuse->xl);

    handle->crash.is_lost = true;
    node->was_locked = true;
    node->crash.has_lost_locks |= !is_flock || fence_is_needed(handle);
    former_holder_add(fuse, handle);
}

static bool has_lost_write(int fd, uint64_t inode_number, void *arg)
{
    const struct fuse *fuse = arg;

    (void)fd;
    for_each_handle(at, fuse)
    {
        if (at->crash.unsynced &&
            attr_ino(fuse, &(struct iatt){ .gfid = at->fd->inode->gfid }) == inode_number)
            return true;
    }
    return false;
}

/* Processes that the mount cannot see all have the ID 0. */
static bool is_writer(struct fuse *fuse, const struct handle *handle, pid_t process)
{
    bool has_losses = false;

    for_each_handle(at, fuse)
    {
        if (at->crash.unsynced &&
            (at->fd->inode == handle->fd->inode || (!process && !at->fd->pid)))
            return true;
        has_losses |= at->crash.unsynced > 0;
    }
    return has_losses && process && env_open_files_each(process, has_lost_write, fuse) >= 0;
}

static void writers_hop(void *arg)
{
    struct fuse *fuse = arg;

    for_each_handle(at, fuse)
    {
        if (!at->crash.range_count)
            continue;
        AUTO_FREE struct range_lock *all = lock_ranges_copy(fuse, at);
        bool fails = false;
        if (!all)
            recovery_fail_holder(fuse, at, false);
        for (const struct range_lock *lock = all; lock && lock->type != F_UNLCK; lock++) {
            if (lock == all || lock->pid != lock[-1].pid)
                fails = is_writer(fuse, at, lock->pid);
            if (fails)
                recovery_fail_holder(fuse, at, lock->is_flock);
        }
    }
}

/* SQLite's index in shared memory would go on naming the lost part of its log. */
void recovery_fail_writers(struct fuse *fuse)
{
    hop(pool_default(), writers_hop, fuse);
}

void recovery_spread_losses(struct fuse *fuse)
{
    for_each_handle(at, fuse)
    {
        const struct inode_state *node = slot_get(&at->fd->inode->slots, fuse->xl);
        ledger_note_losses(fuse, at->fd->inode);
        ledger_note_handle(at);
        if (at->crash.is_lost || node->crash.has_lost_locks)
            handle_lose(at);
    }
    if (fuse->crash.former_holder_count)
        former_holders_fail_writers(fuse);
}

/* --- inheriting ------------------------------------------------------------------------------- */

/* Several handles inherit at once. */
static void lock_lose(struct fuse *fuse, struct handle *handle, bool is_flock)
{
    HOLD(&fuse->mutex);
    recovery_fail_holder(fuse, handle, is_flock);
}

struct inheritance {
    struct fuse *fuse;
    const struct call *call;
    struct handle *handle;
    const struct range_lock *all;
    uint32_t count;
    _Atomic uint32_t next;
};

static void inherit_run(void *arg)
{
    struct inheritance *job = arg;

    for (uint32_t i; (i = job->next++) < job->count;) {
        const struct range_lock *lock = &job->all[i];
        struct call call = *job->call;
        if (job->handle->fd->is_void || lock->type == RANGE_UNKNOWN ||
            lock_inherit(job->fuse, &call, job->handle, lock) < 0)
            lock_lose(job->fuse, job->handle, lock->is_flock);
    }
}

/* The mount serves nobody meanwhile, so many locks are requested side by side. */
void recovery_inherit_locks(struct fuse *fuse, struct call *call, struct handle *handle)
{
    const uint32_t count = handle->crash.range_count;
    AUTO_FREE struct range_lock *all = count ? lock_ranges_copy(fuse, handle) : NULL;
    struct inheritance job = { fuse, call, handle, all, .count = all ? count : 0 };
    struct fgroup legs;

    if (count && !all)
        lock_lose(fuse, handle, false);
    fgroup_init(&legs, INHERITING_MAX);
    for (uint32_t i = 1; i < MIN(job.count / LOCKS_FOR_A_LEG, (uint32_t)INHERITING_MAX); i++)
        if (fgroup_start(&legs, "fuse inherit", inherit_run, &job) < 0)
            break;
    inherit_run(&job);
    fgroup_wait(&legs, NULL, NULL);
    fgroup_fini(&legs);
}

static bool pin_all(struct fuse *fuse, const struct inode_state *node)
{
    for_each_handle(at, fuse)
    {
        if (at->inode_state == node &&
            (at->crash.is_lost || (node->pages.backing_id && !passthrough_pin_again(fuse, at))))
            return false;
    }
    return true;
}

void recovery_forget_lost_locks(struct fuse *fuse)
{
    for_each_handle(at, fuse)
    {
        if (at->fd->is_void)
            lock_ranges_drop(fuse, at);
    }
}

/* Any other file stays barred until its programs have unlocked or closed it. */
void recovery_inherit_leases(struct fuse *fuse)
{
    for_each_handle(at, fuse)
    {
        if (fuse->pages.lock_files.are_needed && at->crash.range_count &&
            pin_all(fuse, at->inode_state))
            lock_file_inherit(fuse, at);
    }
}
