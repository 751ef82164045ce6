/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/sync/changes.h"

#include "core/env.h"
#include "xlators/mount/fuse/state/inode_state.h"

static void note(struct fuse *fuse, struct inode_state *state)
{
    struct changes *changes = &fuse->changes;

    if (state)
        state->changed_ns = env_now_ns() ?: 1;
    else
        changes->have_unlisted = true;
    if (changes->exist)
        return;
    changes->sessions = fuse->xl->graph->brick_sessions;
    changes->reboots = fuse->xl->graph->brick_reboots;
    changes->exist = true;
}

void changes_note(struct fuse *fuse, struct inode *inode)
{
    const bool is_listed = inode &&
                           (S_ISREG(inode->type) || S_ISDIR(inode->type) || inode == fuse->root);

    note(fuse, is_listed ? inode_state_get(fuse, inode) : NULL);
}

static bool is_change(const struct request *req)
{
    if (req->in.opcode == FUSE_RELEASE)
        return req->subjects.handles[0] && req->subjects.handles[0]->pages.writes_unseen;
    return request_is_change(req);
}

void changes_note_request(const struct request *req)
{
    const struct subjects *subjects = &req->subjects;
    const struct handle *handle = subjects->handles[1] ?: subjects->handles[0];

    if ((!handle && !subjects->inodes[0]) || !is_change(req))
        return;
    if (handle && handle->inode_state)
        note(req->fuse, handle->inode_state);
    for (size_t i = 0; i < ARRAY_SIZE(subjects->inodes); i++)
        if (subjects->inodes[i])
            changes_note(req->fuse, subjects->inodes[i]);
}
