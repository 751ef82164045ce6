/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/crash/unsynced.h"

#include <fcntl.h>

#include "core/env.h"
#include "graph/handover/recoveries.h"
#include "xlators/mount/fuse/crash/stored.h"
#include "xlators/mount/fuse/host/ledger.h"
#include "xlators/mount/fuse/state/inode_state.h"

/* NULL: the inode has no record. */
static struct crash_inode *crash_of(const struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = inode ? slot_get(&inode->slots, fuse->xl) : NULL;

    return state && state->crash.record ? &state->crash : NULL;
}

void unsynced_add(const struct fuse *fuse, struct inode *inode, uint64_t stamp)
{
    struct crash_inode *crash = crash_of(fuse, inode);

    if (!crash || !stamp)
        return;
    HOLD(&crash->mutex);
    const uint64_t former = crash->record->inode.stamp;
    crash->record->inode.stamp = !former || former == stamp ? stamp : STAMP_UNKNOWN;
    crash->change_count++;
}

static bool is_sync(const struct request *req)
{
    return req->in.opcode == FUSE_FSYNC || req->in.opcode == FUSE_FSYNCDIR;
}

void unsynced_note_request(struct request *req, const struct handle *handle)
{
    struct crash_inode *crash = handle && is_sync(req) ? crash_of(req->fuse, handle->fd->inode)
                                                       : NULL;

    if (crash)
        req->change_count = crash->change_count;
}

/* An fsync covers only the changes that have ended before it. */
static void sync_note(const struct request *req, struct crash_inode *crash)
{
    if (!crash)
        return;
    HOLD(&crash->mutex);
    if (req->change_count == crash->change_count)
        crash->record->inode.stamp = 0;
}

/* An open file keeps the stamp of its direct writes until it is closed. */
static bool is_unsynced_change(const struct request *req, const struct handle *handle)
{
    const struct fuse_write_in *in = request_in(req);

    return request_is_change(req) && !(handle && req->stamp) &&
           !(req->in.opcode == FUSE_WRITE && (in->flags & O_DSYNC));
}

void unsynced_note_reply(const struct request *req, const struct handle *handle, int error)
{
    const struct fuse *fuse = req->fuse;

    if (handle && error < 0 && req->in.opcode == FUSE_FLUSH) /* a held write was refused */
        unsynced_add(fuse, handle->fd->inode, STAMP_UNKNOWN);
    if (error < 0 || (!handle && !req->subjects.inodes[0]))
        return;
    if (handle && is_sync(req))
        sync_note(req, crash_of(fuse, handle->fd->inode));
    if (!is_unsynced_change(req, handle))
        return;
    const uint64_t stamp = stored_stamp_now(fuse) ?: STAMP_UNKNOWN;
    if (handle) {
        unsynced_add(fuse, handle->fd->inode, stamp);
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(req->subjects.inodes); i++)
        unsynced_add(fuse, req->subjects.inodes[i], stamp);
}

/* --- in a successor --------------------------------------------------------------------------- */

void unsynced_inherit(const struct fuse *fuse, struct inode *inode, uint64_t stamp)
{
    struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    if (state)
        state->crash.inherited_stamp = stamp;
    unsynced_add(fuse, inode, stamp);
}

static bool is_in_doubt(const struct fuse *fuse, uint64_t stamp)
{
    return stamp && stamp != stored_stamp(fuse, fuse->crash.former_losses);
}

void unsynced_settle(const struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = slot_get(&inode->slots, fuse->xl);
    char gfid[UUID_TEXT_SIZE];

    if (!state)
        return;
    if (is_in_doubt(fuse, state->crash.inherited_stamp)) {
        log_warn(fuse->xl, 0, "changes to gfid %s before the crash may be lost: its fsync fails",
                 gfid_format(&inode->gfid, gfid));
        inode_note_loss(inode, -EIO);
    }
    state->crash.inherited_stamp = 0; /* last, so that no other sync passes meanwhile */
}

void unsynced_verify(const struct fuse *fuse, struct inode *inode)
{
    const struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    while (state && is_in_doubt(fuse, state->crash.inherited_stamp)) {
        if (env_now_ns() >= recoveries.latest_ns + LATE_BRICKS_NS)
            unsynced_settle(fuse, inode);
        else
            env_sleep(LATE_BRICKS_POLL_NS);
    }
}
