/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* XFS's own way to list xattrs, which has no limit of 64 KiB. It blocks, so use it inside hop. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "core/auto.h"

/* As listxattr, into fresh memory. `path` leads to the inode of that number, and its last symlink
 * is not followed. `dir` is any open directory of its file system. It needs CAP_SYS_ADMIN.
 * -ENOTTY: another file system. -ESTALE: another inode. */
must_check int env_xfs_list_xattrs(int dir, const char *path, uint64_t inode_number,
                                   char **ret_names, size_t *ret_bytes);
