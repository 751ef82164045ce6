/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps room among an inode's xattrs for the marks of replication. On ext4 all xattrs of an inode
 * share one block, and Linux lists at most 64 KiB of names. Call these inside hop, with the inode's
 * lock held. */
#pragma once

#include "xlators/storage/posix/object.h"

/* Of a file's xattrs besides its path records. Linux must list them, and one dict carry them. */
enum {
    XATTR_NAMES_BYTES_MAX = 60 * 1024,
    XATTR_COUNT_MAX = 3500,
    XATTR_VALUES_BYTES_MAX = 2560 * 1024, /* beyond it, only small values are accepted */
};

/* Whether the file may get another record of brick/path_records.h with that prefix. */
bool xattr_record_fits(const struct object *object, const char *prefix);
/* object_setxattr for an application. -ENOSPC: it would exceed those limits, or leave a replica too
 * little room. */
must_check int xattr_set_leaving_room(const struct object *object, const char *name,
                                      const void *value, size_t bytes, int flags);
/* object_setxattr for a mark. If there is no room, it replaces hints about hard links. */
must_check int xattr_set_making_room(const struct object *object, const char *name,
                                     const void *value, size_t bytes);
