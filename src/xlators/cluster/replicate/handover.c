/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Replicate's part in a mount's hand-over. All bursts have ended by then. */
#include "cluster/handover.h"

#include "xlators/cluster/replicate/burst.h"

static void inode_check(struct handover *state, struct xlator *xl, struct inode *inode)
{
    const struct replica_inode *replica = slot_get(&inode->slots, xl);

    for (unsigned kind = 0; replica && kind < MARK_KINDS; kind++)
        if (replica->unsynced[kind].holders)
            handover_refuse_unsynced(state, inode);
}

const struct handover_ops replicate_handover = { .inode = inode_check, .fd = cluster_handover_fd };
