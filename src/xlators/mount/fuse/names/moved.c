/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/names/moved.h"

#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/names/alias.h"
#include "xlators/mount/fuse/state/inode_state.h"

#define WAY_MOVED UINT64_MAX

void moved_note_parent(const struct fuse *fuse, struct inode *dir, const struct inode *parent)
{
    struct inode_state *state = inode_state_get(fuse, dir);

    if (!state)
        return;
    state->names.parent_key = gfid_key(&parent->gfid);
    state->names.parent_epoch = fuse->names.parents_epoch;
}

static struct inode *known_directory(const struct fuse *fuse, const struct iatt *stat)
{
    return S_ISDIR(stat->mode) ? inode_find(fuse->xl->graph->inodes, &stat->gfid) : NULL;
}

void moved_lookup(struct request *req, const struct iatt *stat)
{
    AUTO(inode) dir = req->way ? NULL : known_directory(req->fuse, stat);
    const struct inode_state *state = dir ? slot_get(&dir->slots, req->fuse->xl) : NULL;

    if (state && dir->lookups > 0 && state->names.parent_key &&
        state->names.parent_epoch == req->fuse->names.parents_epoch &&
        state->names.parent_key != gfid_key(&request_inode(req)->gfid) &&
        caller_syscall(req) == CALLER_RENAMES)
        req->way = WAY_MOVED;
}

void moved_note_rename(struct fuse *fuse, const struct rename_args *args, const struct iatt *stat)
{
    AUTO(inode) dir = stat ? known_directory(fuse, stat) : NULL;

    if (!stat && args->oldparent != args->newparent)
        fuse->names.parents_epoch++;
    if (dir && !aliases_have(fuse, dir, WAY_MOVED)) /* or else only the alias has moved */
        moved_note_parent(fuse, dir, args->newparent);
}
