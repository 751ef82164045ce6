/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Names on which something else is mounted, as containers do with their configuration files.
 *
 * Linux detaches such a mount for good when a LOOKUP of its name fails. So while the name's bricks
 * are unreachable, it is confirmed as the kernel knows it. The caller never sees that inode. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* For inode_state.name_key: identifies a name in the request's directory. */
uint64_t mount_point_key(const struct request *req, const char *name) nowait;
/* For a LOOKUP that has failed with -ENOTCONN. false: nothing is mounted there. */
bool mount_point_find(const struct request *req, const char *name, struct iatt *ret_stat);
