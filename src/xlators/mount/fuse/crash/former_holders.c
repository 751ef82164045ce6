/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* /proc shows which files a process has open, but not through which open. So a descriptor of such a
 * file counts as the one that had the lock, unless the process or an ancestor has made another. */
#include "xlators/mount/fuse/crash/former_holders.h"

#include <fcntl.h>

#include "core/env.h"
#include "core/env_fs.h"
#include "core/env_proc.h"
#include "graph/handover/translators.h"
#include "xlators/mount/fuse/crash/notes.h"

/* A process cannot come by such a descriptor later, but its ID may go to another. */
#define BYSTANDER_NS (2 * NS_PER_S)

enum {
    ANCESTORS_MAX = 64
};

/* The ID of a process that has ended, as flock(1) does at once, may go to another. */
void former_holder_add(struct fuse *fuse, struct handle *handle)
{
    if (handle->crash.locker && !env_process_has_thread(handle->crash.locker, handle->crash.locker))
        handle->crash.locker = 0;
    HOLD(&fuse->handles_mutex);
    assert(!handle->crash.bars_locker);
    LIST_INSERT_HEAD(&fuse->crash.former_holders, handle, crash.of_former_holders);
    handle->crash.bars_locker = true;
    fuse->crash.former_holder_count++;
}

void former_holder_remove(struct fuse *fuse, struct handle *handle)
{
    if (!handle->crash.bars_locker)
        return;
    HOLD(&fuse->handles_mutex);
    if (!atomic_exchange(&handle->crash.bars_locker, false))
        return;
    LIST_REMOVE(handle, crash.of_former_holders);
    assert(fuse->crash.former_holder_count > 0);
    fuse->crash.former_holder_count--;
}

static bool unlocks_all(const struct request *req)
{
    const struct fuse_lk_in *in = request_in(req);

    return request_is(req, OP_LOCKS) && in->lk.type == F_UNLCK && in->lk.start == 0 &&
           in->lk.end >= INT64_MAX;
}

/* After the locker's close, its children may still have the descriptor. */
void former_holder_note_request(const struct request *req, struct handle *handle)
{
    const bool is_unlock = unlocks_all(req);

    if (!handle->crash.bars_locker || (!is_unlock && req->in.opcode != FUSE_FLUSH))
        return;
    const pid_t locker = handle->crash.locker;
    const bool is_locker = locker && env_process_has_thread(locker, (pid_t)req->in.pid);
    if (is_unlock && (is_locker || !locker))
        former_holder_remove(req->fuse, handle);
    else if (is_locker)
        handle->crash.locker = 0;
    ledger_note_handle(handle);
}

/* --- who is calling --------------------------------------------------------------------------- */

struct inquiry {
    struct fuse *fuse;
    pid_t thread;
    pid_t line[ANCESTORS_MAX]; /* its process, then that one's parent, and so on */
    unsigned count, at;        /* `at` is being examined */
    bool is_holder;
};

static bool is_opened_in_line(const struct inquiry *inquiry, const struct handle *handle)
{
    for (unsigned i = inquiry->at; i < inquiry->count; i++)
        if (handle->fd->pid > 0 && env_process_has_thread(inquiry->line[i], handle->fd->pid))
            return true;
    return false;
}

static bool has_other_open_locked(const struct inquiry *inquiry, const struct inode *inode)
{
    for (const struct handle *at = TAILQ_FIRST(&inquiry->fuse->handles); at;
         at = TAILQ_NEXT(at, link))
        if (at->fd->inode == inode && !at->crash.bars_locker && at->refs > 0 &&
            is_opened_in_line(inquiry, at))
            return true;
    return false;
}

static bool has_had_lock(int fd, uint64_t inode_number, void *arg)
{
    const struct inquiry *inquiry = arg;
    struct fuse *fuse = inquiry->fuse;

    (void)fd;
    HOLD(&fuse->handles_mutex);
    for (const struct handle *at = LIST_FIRST(&fuse->crash.former_holders); at;
         at = LIST_NEXT(at, crash.of_former_holders))
        if (attr_ino(fuse, &(struct iatt){ .gfid = at->fd->inode->gfid }) == inode_number &&
            !has_other_open_locked(inquiry, at->fd->inode))
            return true;
    return false;
}

static bool is_locker(struct fuse *fuse, pid_t process)
{
    HOLD(&fuse->handles_mutex);
    for (const struct handle *at = LIST_FIRST(&fuse->crash.former_holders); at;
         at = LIST_NEXT(at, crash.of_former_holders))
        if (at->crash.locker == process)
            return true;
    return false;
}

static struct bystander *bystander_of(struct fuse *fuse, pid_t process)
{
    return &fuse->crash.bystanders[(uint32_t)process % FUSE_BYSTANDERS_KNOWN];
}

static bool is_known_bystander(struct fuse *fuse, pid_t process)
{
    HOLD(&fuse->handles_mutex);
    const struct bystander *known = bystander_of(fuse, process);
    return known->process == process && env_now_ns() < known->until_ns;
}

static bool has_descriptor(struct inquiry *inquiry)
{
    const pid_t process = inquiry->line[inquiry->at];

    if (is_known_bystander(inquiry->fuse, process))
        return false;
    if (env_open_files_each(process, has_had_lock, inquiry) >= 0)
        return true;
    HOLD(&inquiry->fuse->handles_mutex);
    *bystander_of(inquiry->fuse, process) = (struct bystander){ process,
                                                                env_now_ns() + BYSTANDER_NS };
    return false;
}

static void inquiry_hop(void *arg)
{
    struct inquiry *inquiry = arg;
    struct env_lineage lineage = { .parent = inquiry->thread };

    while (lineage.parent && inquiry->count < ANCESTORS_MAX &&
           env_thread_lineage(lineage.parent, &lineage) == 0)
        inquiry->line[inquiry->count++] = lineage.process;
    for (; inquiry->at < inquiry->count && !inquiry->is_holder; inquiry->at++)
        inquiry->is_holder = is_locker(inquiry->fuse, inquiry->line[inquiry->at]) ||
                             has_descriptor(inquiry);
}

bool is_former_holder(struct fuse *fuse, pid_t thread)
{
    struct inquiry inquiry = { .fuse = fuse, .thread = thread };

    if (fuse->crash.former_holder_count && thread > 0)
        hop(pool_default(), inquiry_hop, &inquiry);
    return inquiry.is_holder;
}

void crash_inode_transfer(struct handover *state, struct crash_inode *own)
{
    HANDOVER(state, own->has_lost_locks);
}

void crash_handle_transfer(struct handover *state, struct fuse *fuse, struct handle *handle)
{
    struct crash_handle *own = &handle->crash;

    HANDOVER(state, own->is_lost);
    handover_fd_loss(state, handle->fd);
    HANDOVER(state, own->must_rewind);
    HANDOVER(state, own->locker);
    if (handover_number(state, own->bars_locker) && state->is_loading)
        former_holder_add(fuse, handle);
}
