/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The records of the inodes that the kernel knows, and of its open files. */
#include "graph/handover/translators.h"
#include "xlators/mount/fuse/crash/fence.h"
#include "xlators/mount/fuse/crash/former_holders.h"
#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/crash/unsynced.h"
#include "xlators/mount/fuse/handover/parts.h"
#include "xlators/mount/fuse/names/removed.h"
#include "xlators/mount/fuse/ops/dir.h"
#include "xlators/mount/fuse/ops/lock.h"
#include "xlators/mount/fuse/pages/pages.h"
#include "xlators/mount/fuse/permissions/vouch.h"
#include "xlators/mount/fuse/state/inode_state.h"
#include "xlators/mount/fuse/sync/changes.h"

struct walk {
    struct handover *state;
    struct fuse *fuse;
};

/* --- inodes ----------------------------------------------------------------------------------- */

static void inode_transfer(struct handover *state, struct fuse *fuse, struct inode *inode)
{
    struct inode_state *node = inode_state_get(fuse, inode);
    const uint64_t lookups = handover_number(state, inode->lookups);

    if (lookups && inode != fuse->root && inode_nodeid(inode) != gfid_key(&inode->gfid))
        handover_fail(state, -EBUSY, "two of its files have the same node ID");
    if (!handover_has(state, node))
        return;
    if (state->is_loading && lookups) {
        ledger_note_lookups(node, (int64_t)(lookups - inode->lookups));
        inode_lookups_add(inode);
        inode->lookups = lookups;
    }
    handover_inode(state, fuse->xl->graph, inode);
    permissions_transfer(state, inode);
    names_inode_transfer(state, &node->names);
    HANDOVER(state, node->was_locked);
    handover_number(state, false); /* not used any more */
    pages_inode_transfer(state, &node->pages);
    handover_losses(state, &inode->losses);
    crash_inode_transfer(state, &node->crash);
    if (!state->is_loading)
        return;
    if (losses_are_unheard(&inode->losses))
        inode_retain(inode);
    ledger_note_permissions(node, inode);
    ledger_note_losses(fuse, inode);
}

static void inode_save(struct handover *state, struct fuse *fuse, struct inode *inode)
{
    unsynced_settle(fuse, inode); /* the hand-over has synced it */
    handover_number(state, true);
    handover_gfid(state, &inode->gfid);
    inode_transfer(state, fuse, inode);
}

/* Owned. NULL: a failure. */
static struct inode *inode_load(struct handover *state, struct fuse *fuse)
{
    gfid_t gfid = gfid_null;

    handover_gfid(state, &gfid);
    if (!handover_require(state, !gfid_is_null(&gfid)))
        return NULL;
    AUTO(inode) inode = inode_get(fuse->xl->graph->inodes, &gfid);
    if (handover_has(state, inode))
        inode_transfer(state, fuse, inode);
    return state->error ? NULL : TAKE(inode);
}

static void inode_visit(struct inode *inode, void *arg)
{
    const struct walk *walk = arg;

    if (inode->lookups || losses_are_unheard(&inode->losses) || inode == walk->fuse->root)
        inode_save(walk->state, walk->fuse, inode);
}

void inodes_transfer(struct handover *state, struct fuse *fuse)
{
    if (!state->is_loading)
        inode_table_each(fuse->xl->graph->inodes, inode_visit, &(struct walk){ state, fuse });
    while (handover_number(state, false))
        inode_unref(inode_load(state, fuse));
}

/* --- open files ------------------------------------------------------------------------------- */

static void handle_transfer(struct handover *state, struct fuse *fuse, struct handle *handle)
{
    id_transfer(state, &handle->id, handle);
    state->has_loaded_error = false;
    handover_fd(state, fuse->xl->graph, handle->fd);
    locks_handle_transfer(state, fuse, handle);
    HANDOVER(state, handle->opener.uid);
    HANDOVER(state, handle->opener.gid);
    HANDOVER(state, handle->changes);
    HANDOVER(state, handle->flushed);
    dir_handle_transfer(state, fuse, handle);
    pages_handle_transfer(state, fuse, handle);
    crash_handle_transfer(state, fuse, handle);
    if (!state->is_loading)
        return;
    ledger_note_open(handle, 0);   /* the old process has synced its changes */
    if (state->has_loaded_error) { /* as with a change that has not been synced */
        ledger_note_change(handle);
        changes_note(fuse, handle->fd->inode);
    }
    if (handle->crash.is_lost)
        handle_lose(handle);
}

/* Each repeats its inode, whose FORGET may have overtaken the RELEASE. */
static void handles_save(struct handover *state, struct fuse *fuse)
{
    HOLD(&fuse->handles_mutex);
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link)) {
        if (at->refs == 0 || at->locks.is_unlocking)
            handover_fail(state, -EAGAIN, "it is busy: a file is being closed");
        inode_save(state, fuse, at->fd->inode);
        handle_transfer(state, fuse, at);
    }
}

static void handle_load(struct handover *state, struct fuse *fuse)
{
    AUTO(inode) inode = inode_load(state, fuse);
    struct fd *fd = inode ? fd_new(inode, 0, 0) : NULL;
    struct handle *handle = fd ? handle_new(fuse, fd) : NULL;

    if (!handle)
        fd_unref(fd);
    if (handover_has(state, handle))
        handle_transfer(state, fuse, handle);
}

void handles_transfer(struct handover *state, struct fuse *fuse)
{
    if (!state->is_loading)
        handles_save(state, fuse);
    while (handover_number(state, false))
        handle_load(state, fuse);
}
