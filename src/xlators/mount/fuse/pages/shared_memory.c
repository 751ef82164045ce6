/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/shared_memory.h"

#include <fcntl.h>

#include "xlators/mount/fuse/callers/caller_maps.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/state.h"

#define LOOK_NS NS_PER_S

enum {
    FIRST_LOOKS = 16 /* further ones are LOOK_NS apart */
};

static bool may_map(const struct fuse *fuse, const struct handle *handle)
{
    return handle->pages.file && (handle->fd->flags & O_ACCMODE) == O_RDWR &&
           !(fuse->flags & FUSE_WRITEBACK_CACHE);
}

static bool look_is_due(struct shared_memory *shared)
{
    if (shared->looks >= FIRST_LOOKS && env_now_ns() < shared->next_look_ns)
        return false;
    shared->looks += shared->looks < FIRST_LOOKS;
    shared->next_look_ns = env_now_ns() + LOOK_NS;
    return true;
}

/* Where /proc hides the program, the first page is dropped: databases keep their header there, and
 * a dirty page is written back first. In passthrough nothing tells, so a mapping is assumed. */
static void look(const struct request *req, const struct handle *handle)
{
    struct inode *inode = handle->fd->inode;
    const int found = caller_maps_file(req->in.pid,
                                       attr_ino(req->fuse, &(struct iatt){ .gfid = inode->gfid }));

    if (found > 0 || (found < 0 && handle->inode_state->pages.backing_id))
        handle->pages.file->shared_memory.is_mapped = true;
    else if (found < 0)
        kernel_forget_range(req->fuse, inode, 0, COPY_BYTES);
}

void shared_memory_lock_begin(const struct request *req, struct handle *handle, uint32_t type)
{
    if (type == F_WRLCK || !may_map(req->fuse, handle) ||
        handle->inode_state->crash.write_range_count == 0)
        return;
    struct shared_memory *shared = &handle->pages.file->shared_memory;
    if (!shared->is_mapped && look_is_due(shared))
        look(req, handle);
}

/* The next mount that gets a lock must find this one's stores. None can before the in-use lock
 * has gone. */
void shared_memory_unlock(struct fuse *fuse, const struct handle *handle)
{
    if (handle->pages.file && handle->pages.file->shared_memory.is_mapped &&
        handle->inode_state->crash.in_use_count == 0 && !handle->inode_state->pages.backing_id)
        kernel_forget_range(fuse, handle->fd->inode, 0, 0);
}

void shared_memory_note_write_back(const struct handle *handle)
{
    handle->pages.file->shared_memory.is_mapped = true;
}

bool shared_memory_needs_mark(const struct fuse *fuse, const struct handle *handle)
{
    return may_map(fuse, handle) && handle->pages.file->shared_memory.is_mapped &&
           !handle->pages.is_marked && handle->inode_state->crash.fcntl_range_count > 0;
}

void shared_memory_note_mark(struct handle *handle)
{
    if (!atomic_exchange(&handle->pages.is_marked, true))
        handle->pages.file->shared_memory.marks++;
}

bool shared_memory_is_exclusive(const struct handle *handle)
{
    const struct pages *pages = handle->pages.file;

    return pages->shared_memory.marks > 0 && handle->inode_state->crash.in_use_count > 0 &&
           pages->shared_memory.current_notices == pages->watch.notices;
}

void shared_memory_release(const struct handle *handle)
{
    struct shared_memory *shared = &handle->pages.file->shared_memory;

    shared->marks -= handle->pages.is_marked;
    if (handle->inode_state->pages.opens > 1)
        return;
    shared->is_mapped = false;
    shared->looks = 0;
}
