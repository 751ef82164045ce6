/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes the kernel send a SETATTR, by calling utimensat(2) on the mount itself. The reply to a
 * SETATTR is the only message that gives the kernel a new mtime and leaves it the file's pages. */
#pragma once

#include "xlators/mount/fuse/request.h"

/* Returns the result of the SETATTR, or why there was none. The request must be one for which the
 * kernel does not hold the inode's lock. Needs CAP_DAC_READ_SEARCH and the guard (guard.h). */
must_check int self_setattr(struct request *req, const struct inode *inode);
bool setattr_is_from_self(const struct fuse_setattr_in *in) nowait;
