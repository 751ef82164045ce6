/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Disperse's part in a mount's hand-over. All bursts have ended by then. */
#include "cluster/handover.h"

#include "xlators/cluster/disperse/burst.h"

static void inode_check(struct handover *state, struct xlator *xl, struct inode *inode)
{
    const struct disperse_inode *file = slot_get(&inode->slots, xl);

    if (file && file->unsynced)
        handover_refuse_unsynced(state, inode);
}

const struct handover_ops disperse_handover = { .inode = inode_check, .fd = cluster_handover_fd };
