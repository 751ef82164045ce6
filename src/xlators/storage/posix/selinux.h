/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Clients' SELinux labels are stored under another name, as in GlusterFS, so that the server's
 * kernel does not enforce them. Releases before 0.4 stored them under their own name, which is read
 * if a file has no other label.
 *
 * These functions accept any xattr, and treat the others as their object_* counterparts do. */
#pragma once

#include "xlators/storage/posix/object.h"

#define SELINUX_XATTR "security.selinux"
#define SELINUX_STORED_XATTR "trusted.glusterfs.selinux"

const char *selinux_stored_name(const char *name) nowait;
/* The flags for a setxattr of the stored name, or -EEXIST. */
must_check int selinux_set_flags(const struct object *object, const char *name, int flags);
must_check int selinux_getxattr_all(const struct object *object, const char *name, char **ret_value,
                                    size_t *ret_bytes);
must_check int selinux_removexattr(const struct object *object, const char *name);
