/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps room among an inode's xattrs for the marks of replication. On ext4 all xattrs of an inode
 * share one block, and Linux lists at most 64 KiB of names. Call these inside hop, with the inode's
 * lock held. */
#pragma once

#include "xlators/storage/posix/object.h"

/* object_setxattr for an application. -ENOSPC: on a replica, it would leave too little room. */
must_check int xattr_set_leaving_room(const struct object *object, const char *name,
                                      const void *value, size_t bytes, int flags);
/* object_setxattr for a mark. If there is no room, it replaces hints about hard links. */
must_check int xattr_set_making_room(const struct object *object, const char *name,
                                     const void *value, size_t bytes);
