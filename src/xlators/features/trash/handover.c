/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The trash's part in a mount's hand-over: which files this mount has deleted. */
#include "graph/handover/translators.h"
#include "xlators/features/trash/trash.h"

static void inode_transfer(struct handover *state, struct xlator *xl, struct inode *inode)
{
    struct trash_node *node = trash_node_get(xl, inode);

    if (handover_has(state, node))
        HANDOVER(state, node->is_deleted);
}

const struct handover_ops trash_handover = { .inode = inode_transfer };
