/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/crash/stored.h"

#include <fcntl.h>

#include "xlators/mount/fuse/host/ledger.h"

uint64_t stored_stamp(const struct fuse *fuse, uint32_t losses)
{
    const struct lineage *lineage = &fuse->xl->graph->lineage;
    const uint64_t boots = lineage->boots;

    return boots && !lineage->unsupported_bricks ? boots + losses : 0;
}

uint64_t stored_stamp_now(const struct fuse *fuse)
{
    return fuse->crash.ledger ? stored_stamp(fuse, fuse->crash.ledger->losses) : 0;
}

bool stored_is_direct_change(const struct request *req, const struct handle *handle)
{
    const struct fuse_write_in *in = request_in(req);

    if (!handle || (handle->fd->flags & O_APPEND))
        return false;
    if (req->in.opcode == FUSE_FALLOCATE)
        return handle->fd->flags & O_DIRECT;
    return req->in.opcode == FUSE_WRITE && !(in->write_flags & FUSE_WRITE_CACHE) &&
           (in->flags & (O_DIRECT | O_APPEND)) == O_DIRECT;
}

bool stored_note_request(struct request *req, struct handle *handle)
{
    const bool is_direct = stored_is_direct_change(req, handle);

    if (is_direct || request_is(req, OP_OPENS))
        req->stamp = stored_stamp_now(req->fuse);
    if (handle && req->in.opcode == FUSE_FSYNC) {
        HOLD(&handle->mutex);
        req->stored_count = handle->crash.stored_count;
    }
    return is_direct && req->stamp;
}

static uint64_t stamp_locked(const struct handle *handle)
{
    return handle->crash.stored ? handle->crash.stored->stored.stamp : 0;
}

static void stamp_set_locked(struct handle *handle, uint64_t stamp)
{
    struct ledger_record *record = handle->crash.stored;

    if (!record && stamp)
        record = handle->crash.stored = ledger_add(fd_gfid(handle->fd));
    if (!record)
        return;
    record->stored.open_id = handle->id;
    record->stored.stamp = stamp;
    record->kind = RECORD_STORED;
}

bool stored_note_change(const struct request *req, struct handle *handle)
{
    if (!req->stamp)
        return false;
    const uint64_t stamp = req->stamp == stored_stamp_now(req->fuse) ? req->stamp : STAMP_UNKNOWN;
    HOLD(&handle->mutex);
    const uint64_t former = stamp_locked(handle);
    if (former != stamp)
        stamp_set_locked(handle, former ? STAMP_UNKNOWN : stamp);
    if (handle->crash.latest_stamp != stamp)
        handle->crash.count_before_latest = handle->crash.stored_count;
    handle->crash.latest_stamp = stamp;
    handle->crash.stored_count++;
    return stamp_locked(handle) != 0;
}

/* Under constant writes no sync covers all changes, but one soon covers those of older stamps. */
void stored_note_sync(const struct request *req, struct handle *handle)
{
    HOLD(&handle->mutex);
    if (req->stored_count == handle->crash.stored_count)
        stamp_set_locked(handle, 0);
    else if (stamp_locked(handle) &&
             (int32_t)(req->stored_count - handle->crash.count_before_latest) >= 0)
        stamp_set_locked(handle, handle->crash.latest_stamp);
}

void stored_set(struct handle *handle, uint64_t stamp)
{
    HOLD(&handle->mutex);
    stamp_set_locked(handle, stamp);
}

uint64_t stored_get(struct handle *handle)
{
    HOLD(&handle->mutex);
    return stamp_locked(handle);
}
