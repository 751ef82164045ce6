/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the mount knows of the kernel's pages, which stay through a hand-over. */
#include <fcntl.h>

#include "graph/handover/codec.h"
#include "graph/leases/held_lease.h"
#include "xlators/mount/fuse/host/ledger.h"
#include "xlators/mount/fuse/pages/state.h"

static void size_transfer(struct handover *state, struct kernel_size *size)
{
    HANDOVER(state, size->not_least);
    HANDOVER(state, size->most);
    HANDOVER(state, size->given);
    HANDOVER(state, size->shown);
    HANDOVER(state, size->certain);
    HANDOVER(state, size->ceiling);
    HANDOVER(state, size->extended);
    HANDOVER(state, size->extender);
}

/* The WRITE that must drop these pages may be waiting in the kernel. */
static void fills_transfer(struct handover *state, struct fills *fills)
{
    HOLD(&fills->mutex);
    HANDOVER(state, fills->only_reader);
    HANDOVER(state, fills->ended_count);
    handover_require(state, fills->ended_count <= FILLED_RANGES_MAX);
    for (unsigned i = 0; i < fills->ended_count && !state->error; i++) {
        struct byte_range *range = &fills->ended[i];
        HANDOVER(state, range->start);
        HANDOVER(state, range->end);
    }
}

/* Without a version, the successor's first check drops the pages. */
static void watch_transfer(struct handover *state, struct watch *watch)
{
    const uint64_t version = handover_number(state, watch->wanted ? 0 : watch->version);

    HANDOVER(state, watch->owes_size);
    HANDOVER(state, watch->has_false_pages);
    HANDOVER(state, watch->has_shrunk);
    if (!state->is_loading)
        return;
    watch->version = version;
    watch->has_pages = true;
}

void pages_mount_transfer(struct handover *state, struct pages_mount *own)
{
    HANDOVER(state, own->is_passthrough_refused);
}

void pages_inode_transfer(struct handover *state, struct pages_inode *own)
{
    size_transfer(state, &own->size);
    if (!handover_number(state, own->file != NULL))
        return;
    struct pages *pages = pages_get(own);
    if (!handover_has(state, pages))
        return;
    HANDOVER(state, own->backing_id);
    HANDOVER(state, own->backing_keeps_set_id);
    HANDOVER(state, pages->cached_version);
    HANDOVER(state, pages->has_unstored_pages);
    HANDOVER(state, pages->brick_reboots);
    HANDOVER(state, pages->truncated_ns);
    HANDOVER(state, pages->truncator);
    struct lost_pages *lost = &pages->lost;
    HANDOVER(state, lost->stored_at);
    HANDOVER(state, lost->has_happened);
    watch_transfer(state, &pages->watch);
    fills_transfer(state, &pages->fills);
}

static bool is_first_that_may_map(const struct handle *handle)
{
    const struct fd *fd;

    HOLD(&handle->fd->inode->slots.mutex);
    LIST_FOREACH(fd, &handle->fd->inode->fds, of_inode)
    if ((fd->flags & O_ACCMODE) == O_RDWR && !fd->anonymous)
        return fd == handle->fd;
    return false;
}

/* Those of a file that may have dirty pages, with one of its handles. */
static void fingerprints_transfer(struct handover *state, const struct handle *handle,
                                  struct pages *pages)
{
    if (handover_number(state, pages->copies.store && is_first_that_may_map(handle)) &&
        handover_has(state, pages->copies.store))
        copies_transfer(state, &pages->copies);
}

/* The brick counts a pinned lease for as long as any process has its descriptor. */
void pages_handle_transfer(struct handover *state, struct fuse *fuse, struct handle *handle)
{
    struct pages_handle *own = &handle->pages;
    struct inode_state *node = slot_get(&handle->fd->inode->slots, fuse->xl);

    if (!handover_number(state, own->file != NULL) || !handover_require(state, node->pages.file))
        return;
    HANDOVER(state, own->version);
    HANDOVER(state, own->is_watched);
    HANDOVER(state, own->is_direct);
    HANDOVER(state, own->has_failed);
    HANDOVER(state, own->has_lost_pages);
    HANDOVER(state, own->writes_unseen);
    const int lease = handover_descriptor(state,
                                          own->lease ? own->lease->fd : own->inherited_lease);
    pages_keep_copies(fuse, node->pages.file);
    fingerprints_transfer(state, handle, node->pages.file);
    if (!state->is_loading)
        return;
    fuse->pages.lock_files.are_needed |= own->writes_unseen;
    own->inherited_lease = lease;
    handle->inode_state = node;
    own->file = node->pages.file;
    own->file->watch.readers += own->is_watched;
    node->pages.opens++;
}

/* After a crash, the kernel may have any of the file's pages. */
void pages_recover_handle(struct handover *state, struct handle *handle, struct inode_state *node,
                          const struct ledger_record *record)
{
    if (!handover_has(state, pages_get(&node->pages)))
        return;
    handle->pages.file = node->pages.file;
    handle->inode_state = node;
    handle->pages.is_direct = record->marks & MARK_DIRECT;
    handle->pages.file->watch.has_pages = true;
    node->pages.size.ceiling = UINT64_MAX;
    node->pages.opens++;
    node->pages.backing_id = record->open.backing_id;
    node->pages.backing_keeps_set_id = record->marks & MARK_KEEPS_SET_ID;
    handle->pages.writes_unseen = node->pages.backing_id &&
                                  (handle->fd->flags & O_ACCMODE) != O_RDONLY;
}

void pages_reopen(struct fuse *fuse, struct handle *handle, uint64_t size)
{
    pages_keep_copies(fuse, handle->pages.file);
    size_note_entry(handle->pages.file->size, size);
    if (handle->pages.is_direct || !handle->inode_state->pages.backing_id)
        watch_open(fuse, handle, &(struct opened_file){ .size = size, .is_contended = true });
}
