/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/recovery/former_holders.h"

#include <fcntl.h>

#include "core/env_fs.h"
#include "xlators/mount/fuse/recovery/notes.h"

/* The ID of a process that has ended, as flock(1) does at once, may go to another. */
void former_holder_add(struct fuse *fuse, struct handle *handle)
{
    if (!env_process_has_thread(handle->locker, handle->locker))
        return;
    HOLD(&fuse->handles_mutex);
    assert(!handle->bars_locker);
    LIST_INSERT_HEAD(&fuse->recovery.former_holders, handle, of_former_holders);
    handle->bars_locker = true;
    fuse->recovery.former_holder_count++;
}

void former_holder_remove(struct fuse *fuse, struct handle *handle)
{
    if (!handle->bars_locker)
        return;
    HOLD(&fuse->handles_mutex);
    if (!atomic_exchange(&handle->bars_locker, false))
        return;
    LIST_REMOVE(handle, of_former_holders);
    fuse->recovery.former_holder_count--;
}

static bool is_from_locker(const struct request *req, const struct handle *handle)
{
    return env_process_has_thread(handle->locker, (pid_t)req->in.pid);
}

static bool unlocks_all(const struct request *req)
{
    const struct fuse_lk_in *in = request_in(req);

    return (req->in.opcode == FUSE_SETLK || req->in.opcode == FUSE_SETLKW) &&
           in->lk.type == F_UNLCK && in->lk.start == 0 && in->lk.end >= INT64_MAX;
}

void former_holder_note_request(const struct request *req, struct handle *handle)
{
    if (handle->bars_locker && (req->in.opcode == FUSE_FLUSH || unlocks_all(req)) &&
        is_from_locker(req, handle)) {
        former_holder_remove(req->fuse, handle);
        ledger_note_handle(handle);
    }
}

bool is_from_former_holder(const struct request *req)
{
    const struct fuse_recovery *recovery = &req->fuse->recovery;

    if (!recovery->former_holder_count)
        return false;
    HOLD(&req->fuse->handles_mutex);
    for (const struct handle *at = LIST_FIRST(&recovery->former_holders); at;
         at = LIST_NEXT(at, of_former_holders))
        if (is_from_locker(req, at))
            return true;
    return false;
}
