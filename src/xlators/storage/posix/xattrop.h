/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Marks that another operation carries (fop/call_mark.h). */
#pragma once

#include "xlators/storage/posix/node.h"
#include "xlators/storage/posix/object.h"

/* Sets the call's mark if it is meant for this inode. Returns whether the operation may go on. On a
 * worker that holds no inode lock. */
bool xattrop_run_carried(struct posix *posix, struct call *call, struct node *node,
                         const struct object *object);
