/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/state/inode_state.h"

#include <stdlib.h>

#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/pages/pages.h"

struct inode_state *inode_state_get(const struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    if (state)
        return state;
    struct inode_state *fresh = calloc(1, sizeof(*fresh));
    if (!fresh)
        return NULL;
    fmutex_init(&fresh->mutex);
    fresh->record = ledger_add_inode(inode);
    state = slot_add(&inode->slots, fuse->xl, fresh);
    if (state != fresh)
        inode_state_forget(fuse->xl, inode, fresh);
    return state;
}

void inode_state_forget(struct xlator *xl, struct inode *inode, void *slot)
{
    struct inode_state *state = slot;

    (void)inode;
    if (state->changed_ns)
        changes_note(xl->state, NULL);
    assert(state->opens == 0);
    fmutex_fini(&state->mutex);
    ledger_remove(state->record);
    pages_free(state->pages);
    free(state);
}
