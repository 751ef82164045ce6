/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Requests about an inode that has been removed.
 *
 * ESTALE makes Linux look the path up again, but only once. If the second attempt also meets a
 * removal, the program must get ENOENT. And fstat has no second attempt: a FIFO, a working
 * directory or an O_PATH descriptor is in use without the mount knowing, and gets the attributes
 * that it last had. For regular files that a second attempt opens, see replaced.h. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* The kernel is being given these attributes. */
void removed_note_attributes(const struct request *req, struct inode *inode,
                             struct last_attributes *last, const struct iatt *stat) nowait;
/* After the bricks have not found the inode of a GETATTR. Returns whether to reply with *ret_stat,
 * because no other attempt would find more. */
bool removed_stat(struct request *req, struct iatt *ret_stat);
/* After every handler. Returns the result for the kernel. */
int removed_result(struct request *req, int ret);

void names_inode_transfer(struct handover *state, struct names_inode *own) nowait;
