/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/crash/notes.h"

#include <fcntl.h>

#include "graph/handover/recoveries.h"
#include "xlators/mount/fuse/crash/stored.h"
#include "xlators/mount/fuse/crash/unsynced.h"
#include "xlators/mount/fuse/state/inode_state.h"

/* --- inodes ----------------------------------------------------------------------------------- */

void ledger_note_lookups(const struct inode_state *state, int64_t difference)
{
    if (state && state->crash.record)
        state->crash.record->inode.lookups += (uint64_t)difference;
}

void ledger_note_permissions(const struct inode_state *state, const struct inode *inode)
{
    struct ledger_record *record = state->crash.record;
    const struct kernel_view *view = &inode->kernel_view;

    if (!record)
        return;
    ledger_mark(record, MARK_IN_DOUBT, view_is_in_doubt(inode));
    atomic_store_explicit(&record->inode.owner, view->owner, memory_order_release);
    atomic_store_explicit(&record->inode.mode, view->mode ?: inode->type, memory_order_release);
}

void ledger_note_losses(const struct fuse *fuse, struct inode *inode)
{
    const struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    if (state)
        ledger_mark(state->crash.record, MARK_OWES_LOSS, losses_are_unheard(&inode->losses));
}

/* --- open files ------------------------------------------------------------------------------- */

void ledger_note_open(struct handle *handle, uint64_t unique)
{
    const struct inode_state *state = handle->inode_state;
    const struct fd *fd = handle->fd;

    assert(!handle->crash.record);
    struct ledger_record *record = handle->crash.record = ledger_add(fd_gfid(fd));

    if (!record)
        return;
    record->open.id = handle->id;
    record->open.opened_by = unique & ~WIRE_UNIQUE_RESENT;
    record->open.flags = fd->flags;
    record->open.uid = handle->opener.uid;
    record->open.gid = handle->opener.gid;
    record->open.backing_id = state ? state->pages.backing_id : 0;
    ledger_mark(record, MARK_DIRECT, handle->pages.is_direct);
    ledger_mark(record, MARK_KEEPS_SET_ID, state && state->pages.backing_keeps_set_id);
    ledger_note_handle(handle);
    record->kind = fd->is_dir ? RECORD_DIRECTORY : RECORD_FILE;
}

static bool has_failed_for_good(const struct handle *handle)
{
    return handle->crash.is_lost || handle->pages.has_lost_pages || handle->fd->is_void ||
           handle->fd->lost_locks;
}

void ledger_note_handle(struct handle *handle)
{
    if (!handle->crash.record)
        return;
    HOLD(&handle->mutex);
    handle->crash.record->open.pid = handle->crash.locker ?: handle->fd->pid;
    ledger_mark(handle->crash.record, MARK_BARS_LOCKER, handle->crash.bars_locker);
    ledger_mark(handle->crash.record, MARK_LOST_LOCK,
                handle->crash.is_fenced && handle->inode_state->crash.has_lost_locks);
    ledger_mark(handle->crash.record, MARK_LOST, has_failed_for_good(handle));
    ledger_mark(handle->crash.record, MARK_OWES_LOSS, fd_has_loss(handle->fd));
    if (handle->crash.has_unknown_locks)
        ledger_mark(handle->crash.record, MARK_RANGE_LOCK, true);
}

void ledger_note_release(const struct fuse *fuse, struct handle *handle)
{
    unsynced_add(fuse, handle->fd->inode, stored_get(handle));
    if (handle->crash.record)
        handle->crash.record->kind = RECORD_NONE;
}

/* --- changes ---------------------------------------------------------------------------------- */

void ledger_note_change(struct handle *handle)
{
    if (handle->crash.record)
        handle->crash.record->open.unsynced = handle->crash.unsynced = 1;
}

/* Write-behind may hold the attributes of a file that was created exclusively. */
void ledger_note_creation(const struct request *req, struct handle *handle)
{
    const struct fuse *fuse = req->fuse;

    if (!fuse->crash.ledger || (handle->fd->flags & O_EXCL) || !stored_note_change(req, handle))
        ledger_note_change(handle);
    if (recoveries.count && (handle->fd->flags & O_TRUNC))
        ledger_dismiss_loss(fuse, handle);
}

void ledger_dismiss_loss(const struct fuse *fuse, struct handle *handle)
{
    unsynced_inherit(fuse, handle->fd->inode, 0);
    if (fd_take_loss(handle->fd) == 0)
        return;
    ledger_note_losses(fuse, handle->fd->inode);
    ledger_note_handle(handle);
}

static struct handle *recorded_handle(const struct request *req)
{
    struct handle *handle = req->subjects.handles[1] ?: req->subjects.handles[0];

    return handle && handle->crash.record ? handle : NULL;
}

/* An fsync covers only the changes that have ended before it. */
void ledger_note_request(struct request *req)
{
    struct handle *handle = recorded_handle(req);

    unsynced_note_request(req, handle);
    if (stored_note_request(req, handle))
        return;
    if (handle && request_is(req, OP_CHANGES)) {
        handle->crash.record->open.unsynced++;
        req->unsynced = 1;
    } else if (handle && req->in.opcode == FUSE_FSYNC) {
        req->unsynced = atomic_exchange(&handle->crash.unsynced, 0);
    }
}

static bool has_synced(const struct request *req)
{
    const struct fuse_write_in *in = request_in(req);

    return req->in.opcode == FUSE_FSYNC || (req->in.opcode == FUSE_WRITE && (in->flags & O_DSYNC));
}

void ledger_note_reply(struct request *req, int error)
{
    struct handle *handle = recorded_handle(req);

    unsynced_note_reply(req, handle, error);
    if (!handle)
        return;
    if (error < 0) {
        ledger_note_losses(req->fuse, handle->fd->inode);
        ledger_note_handle(handle);
    }
    if (error == 0 && req->in.opcode == FUSE_FSYNC)
        stored_note_sync(req, handle);
    if (error == 0 && req->stamp && !has_synced(req) && !stored_note_change(req, handle)) {
        handle->crash.record->open.unsynced++;
        req->unsynced = 1;
    }
    if (req->unsynced && error == 0 && has_synced(req))
        handle->crash.record->open.unsynced -= req->unsynced;
    else if (req->unsynced)
        handle->crash.unsynced += req->unsynced;
    req->unsynced = 0;
}
