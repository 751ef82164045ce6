/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/names/export.h"

#include <stdlib.h>

#include "graph/handover/codec.h"
#include "xlators/mount/fuse/crash/notes.h"

static void forgotten_add(struct fuse *fuse, const gfid_t *gfid)
{
    size_t limit = (size_t)fuse->options.file_handle_limit;

    HOLD(&fuse->mutex);
    if (!fuse->names.forgotten)
        fuse->names.forgotten = calloc(limit, sizeof(*gfid)); /* pages are used as it fills */
    if (fuse->names.forgotten)
        fuse->names.forgotten[fuse->names.forgotten_count++ % limit] = *gfid;
}

/* A linear search: it is rare, and the list stays at 16 bytes per file. */
bool export_find(struct fuse *fuse, uint64_t nodeid, gfid_t *ret_gfid)
{
    HOLD(&fuse->mutex);
    uint64_t count = MIN(fuse->names.forgotten_count, (uint64_t)fuse->options.file_handle_limit);

    for (uint64_t i = 0; i < count; i++)
        if (gfid_key(&fuse->names.forgotten[i]) == nodeid) {
            *ret_gfid = fuse->names.forgotten[i];
            return true;
        }
    return false;
}

void export_forget(struct fuse *fuse, struct inode *inode, uint64_t count)
{
    if (count >= inode->lookups && fuse->options.file_handle_limit > 0)
        forgotten_add(fuse, &inode->gfid);
    ledger_note_lookups(slot_get(&inode->slots, fuse->xl), -(int64_t)count);
    inode_lookups_drop(inode, count);
}

void forgotten_transfer(struct handover *state, struct names_mount *own, uint64_t limit)
{
    const size_t count = handover_count(state, MIN(own->forgotten_count, limit));
    const uint64_t oldest = state->is_loading ? 0 : own->forgotten_count - count;

    if (count == 0 || !handover_require(state, limit > 0))
        return;
    if (state->is_loading) {
        own->forgotten = calloc(limit, sizeof(*own->forgotten));
        own->forgotten_count = count;
    }
    for (size_t i = 0; i < count && handover_has(state, own->forgotten); i++)
        handover_gfid(state, &own->forgotten[(oldest + i) % limit]);
}
