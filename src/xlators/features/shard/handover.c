/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Shard's part in a mount's hand-over. The mount has synced its files, so the rest is a cache. */
#include "graph/handover/translators.h"
#include "xlators/features/shard/shard.h"

static void inode_check(struct handover *state, struct xlator *xl, struct inode *inode)
{
    const struct shard_file *file = slot_get(&inode->slots, xl);

    if (file && file->sync_error)
        handover_refuse_unsynced(state, inode);
}

const struct handover_ops shard_handover = { .inode = inode_check, .fd = handover_drop_slot };
