/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Marks that another operation carries (fop/call_mark.h). */
#pragma once

#include "xlators/storage/posix/node.h"
#include "xlators/storage/posix/object.h"

/* Sets the call's mark if it is meant for this inode. Returns whether the operation may go on. On a
 * worker that holds no inode lock. */
bool xattrop_run_carried(struct posix *posix, struct call *call, struct node *node,
                         const struct object *object);
/* Inside hop, after a new block with one dirty mark has got its length. Its record of changed
 * ranges begins as if that mark had been set now. */
void xattrop_follow_new_block(struct posix *posix, struct node *node, int fd, struct dict *xdata,
                              const struct iatt *stat);
