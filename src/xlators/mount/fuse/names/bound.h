/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Files that are the source of a bind mount, as a container's configuration often is. If this mount
 * removes or replaces one, it keeps it open until the kernel forgets it, so that it stays as on a
 * local disk. handle_fd_of finds it.
 *
 * FUSE is not told of bind mounts, and to open every file that is removed would double the cost of
 * that. So the name is compared with the host's mount tables. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* Before the name is removed or replaced. */
void bound_keep(const struct request *req, struct inode *dir, const char *name);
/* Now and then: closes those that the kernel has forgotten. */
void bound_release(struct fuse *fuse);
