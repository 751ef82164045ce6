/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads the ledger of a process that has crashed, and decides what that may have lost. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "graph/handover/recoveries.h"
#include "xlators/mount/fuse/crash/former_holders.h"
#include "xlators/mount/fuse/crash/lock_ranges.h"
#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/crash/stored.h"
#include "xlators/mount/fuse/crash/unsynced.h"
#include "xlators/mount/fuse/handover/parts.h"
#include "xlators/mount/fuse/pages/pages.h"
#include "xlators/mount/fuse/permissions/vouch.h"
#include "xlators/mount/fuse/recovery/locks.h"
#include "xlators/mount/fuse/recovery/recovery.h"
#include "xlators/mount/fuse/state/inode_state.h"

struct load {
    struct fuse *fuse;
    struct handover *state;
};

/* Owned. NULL: a failure. */
static struct inode *inode_of(const struct load *load, const struct ledger_record *record,
                              struct inode_state **ret_node)
{
    if (!handover_require(load->state, !gfid_is_null(&record->gfid)))
        return NULL;
    AUTO(inode) inode = inode_get(load->fuse->xl->graph->inodes, &record->gfid);
    *ret_node = inode ? inode_state_get(load->fuse, inode) : NULL;
    return handover_has(load->state, *ret_node) ? TAKE(inode) : NULL;
}

/* A deferred change that is lost fails the fsync of every directory above it. */
static void inode_load(const struct load *load, const struct ledger_record *record)
{
    const bool is_root = gfid_is_root(&record->gfid);
    const uint64_t owner = record->inode.owner;
    struct inode_state *node;
    AUTO(inode) inode = record->inode.lookups || is_root ? inode_of(load, record, &node) : NULL;

    if (!inode)
        return;
    if (!is_root) {
        inode_lookups_add(inode);
        inode->lookups = record->inode.lookups;
        ledger_note_lookups(node, (int64_t)record->inode.lookups);
    }
    inode->type = is_root ? S_IFDIR : record->inode.mode & S_IFMT;
    node->names.last = (struct last_attributes){ .mode = record->inode.mode,
                                                 .uid = owner >> 32,
                                                 .gid = (uint32_t)owner };
    vouch_restore(inode, owner, record->inode.mode, record->marks & MARK_IN_DOUBT);
    ledger_note_permissions(node, inode);
    if (record->marks & MARK_OWES_LOSS)
        inode_note_loss(inode, -EIO);
    ledger_note_losses(load->fuse, inode);
    unsynced_inherit(load->fuse, inode, record->inode.stamp);
}

static void handle_load(const struct load *load, const struct ledger_record *record)
{
    const uint32_t creating = O_CREAT | O_EXCL | O_TRUNC, marks = record->marks;
    struct inode_state *node;
    AUTO(inode) inode = inode_of(load, record, &node);
    struct fd *fd = inode ? fd_new(inode, record->open.flags & ~creating, record->open.pid) : NULL;
    struct handle *handle = fd ? handle_new(load->fuse, fd) : NULL;

    if (!handle)
        fd_unref(fd);
    if (!handover_has(load->state, handle))
        return;
    id_inherit(load->state, handle->id = record->open.id, handle);
    fd->is_dir = record->kind == RECORD_DIRECTORY;
    handle->crash.must_rewind = fd->is_dir;
    handle->opener = (struct thread_ids){ record->open.uid, record->open.gid };
    handle->crash.is_lost = record->open.unsynced || (marks & MARK_LOST);
    if (marks & MARK_OWES_LOSS)
        fd_owe_loss(fd);
    node->was_locked |= (marks & MARK_LOST_LOCK) != 0;
    node->crash.has_lost_locks |= (marks & MARK_LOST_LOCK) != 0;
    handle->crash.unsynced = record->open.unsynced;
    if (handle->crash.unsynced)
        inode_note_loss(inode, -EIO);
    if (!fd->is_dir)
        pages_recover_handle(load->state, handle, node, record);
    load->fuse->pages.lock_files.are_needed |= handle->pages.writes_unseen;
    if (marks & (MARK_FLOCK | MARK_RANGE_LOCK | MARK_BARS_LOCKER))
        handle->crash.locker = record->open.pid;
    if (marks & MARK_BARS_LOCKER)
        former_holder_add(load->fuse, handle);
    if (marks & (MARK_FLOCK | MARK_RANGE_LOCK))
        recovery_fail_holder(load->fuse, handle, !(marks & MARK_RANGE_LOCK));
    ledger_note_open(handle, record->open.opened_by);
}

/* NULL: the file was being opened or closed. */
static struct handle *file_named(uint64_t open_id)
{
    struct handle *handle = id_inherited(open_id);

    return handle && handle->inode_state ? handle : NULL;
}

static void lock_load(const struct load *load, const struct ledger_record *record)
{
    const struct range_lock lock = {
        record->lock.owner, record->lock.start, record->lock.end,
        record->lock.type,  record->lock.pid,   record->lock.is_flock
    };
    struct handle *handle = file_named(record->lock.open_id);

    if (!handover_require(load->state, range_lock_is_valid(&lock)) || !handle)
        return;
    handle->inode_state->was_locked = true;
    if (!handle->crash.bars_locker)
        handle->crash.locker = handle->fd->pid;
    lock_ranges_note(load->fuse, handle, &lock);
}

static void stored_load(const struct ledger_record *record)
{
    struct handle *handle = file_named(record->stored.open_id);

    if (handle)
        stored_set(handle, record->stored.stamp);
}

static void records_load(const struct load *load, const struct ledger *ledger)
{
    for (uint32_t i = 0; i < ledger->record_count && !load->state->error; i++) {
        const struct ledger_record *record = &ledger->records[i];
        if (record->kind == RECORD_INODE)
            inode_load(load, record);
        else if (record->kind == RECORD_FILE || record->kind == RECORD_DIRECTORY)
            handle_load(load, record);
        else
            handover_require(load->state, record->kind <= RECORD_STORED);
    }
    for (uint32_t i = 0; i < ledger->record_count && !load->state->error; i++) {
        const struct ledger_record *record = &ledger->records[i];
        if (record->kind == RECORD_LOCK)
            lock_load(load, record);
        else if (record->kind == RECORD_STORED)
            stored_load(record);
    }
}

static void connection_load(struct fuse *fuse, struct handover *state, const struct ledger *ledger)
{
    if (ledger->version != LEDGER_VERSION)
        handover_fail(state, -EPROTONOSUPPORT,
                      "the state has version %u, and this program reads %d", ledger->version,
                      LEDGER_VERSION);
    if (!handover_require(state, ledger->connection_bytes <= sizeof(ledger->connection)))
        return;
    state->data = malloc(ledger->connection_bytes + 1);
    if (!handover_has(state, state->data))
        return;
    memcpy(state->data, ledger->connection, state->size = ledger->connection_bytes);
    mount_transfer(state, fuse);
    fuse->handover.command = 0;
}

int fuse_recovery_load(struct fuse *fuse, struct handover *state, const struct ledger *ledger,
                       size_t bytes)
{
    struct graph *graph = fuse->xl->graph;

    fuse->root = inode_get(graph->inodes, &gfid_root);
    if (!handover_has(state, fuse->root) || !handover_require(state, bytes >= sizeof(*ledger)))
        return state->error;
    const struct load load = { fuse, state };
    connection_load(fuse, state, ledger);
    handover_require(state,
                     ledger->record_count <= (bytes - sizeof(*ledger)) / sizeof(*ledger->records));
    records_load(&load, ledger);
    if (state->error)
        return state->error;
    recovery_fail_writers(fuse);
    recovery_spread_losses(fuse);
    fuse->crash.former_losses = ledger->losses;
    if (fuse->crash.ledger) /* the stamps stay valid, should this process crash too */
        fuse->crash.ledger->losses = ledger->losses;
    fuse->crash.short_lives = ledger->short_lives;
    losses_add(inode_table_losses(graph->inodes), -EIO); /* nobody can tell what was synced */
    recoveries.count = MAX(recoveries.count + 1, 1U);
    recoveries.latest_ns = env_now_ns();
    graph->lineage.generation = recoveries.count;
    graph->lineage.is_inheriting = true;
    return 0;
}
