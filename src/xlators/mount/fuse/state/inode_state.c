/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/state/inode_state.h"

#include <stdlib.h>

#include "xlators/mount/fuse/host/ledger.h"

struct inode_state *inode_state_get(const struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    if (state)
        return state;
    struct inode_state *fresh = calloc(1, sizeof(*fresh));
    if (!fresh)
        return NULL;
    fmutex_init(&fresh->pages.mutex);
    pthread_mutex_init(&fresh->crash.mutex, NULL);
    if (inode->owns_key) /* one whose node ID is an address cannot be found again */
        fresh->crash.record = ledger_add(&inode->gfid);
    if (fresh->crash.record)
        fresh->crash.record->kind = RECORD_INODE;
    state = slot_add(&inode->slots, fuse->xl, fresh);
    if (state != fresh)
        inode_state_free(fresh);
    return state;
}

void inode_state_free(struct inode_state *state)
{
    assert(state->pages.opens == 0 && state->crash.fences == 0 && !state->crash.ranges.count);
    pthread_mutex_destroy(&state->crash.mutex);
    fmutex_fini(&state->pages.mutex);
    ledger_remove(state->crash.record);
    free(state);
}

void view_note_invalidation(struct inode *inode, uint64_t end_ns)
{
    struct kernel_view *view = &inode->kernel_view;
    uint32_t witness = view->witness;

    view->invalidated_ns = end_ns;
    if (witness != WITNESS_EVERYBODY)
        atomic_compare_exchange_strong(&view->witness, &witness, WITNESS_NOBODY);
}

bool view_is_in_doubt(const struct inode *inode)
{
    const struct kernel_view *view = &inode->kernel_view;

    return view->witness != WITNESS_EVERYBODY || view->doubt != DOUBT_NONE;
}
