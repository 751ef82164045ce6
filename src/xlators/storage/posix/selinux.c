/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/selinux.h"

#include <errno.h>
#include <sys/xattr.h>

static bool is_label(const char *name)
{
    return strcmp(name, SELINUX_XATTR) == 0 || strcmp(name, SELINUX_STORED_XATTR) == 0;
}

const char *selinux_stored_name(const char *name)
{
    return is_label(name) ? SELINUX_STORED_XATTR : name;
}

int selinux_set_flags(const struct object *object, const char *name, int flags)
{
    if (flags < 0)
        return -EINVAL;
    if (!flags || !is_label(name) || object_getxattr(object, SELINUX_XATTR, NULL, 0) < 0)
        return flags;
    return flags & XATTR_CREATE ? -EEXIST : flags & ~XATTR_REPLACE;
}

int selinux_getxattr_all(const struct object *object, const char *name, char **ret_value,
                         size_t *ret_bytes)
{
    const int ret = object_getxattr_all(object, selinux_stored_name(name), ret_value, ret_bytes);

    if (ret == -ENODATA && is_label(name))
        return object_getxattr_all(object, SELINUX_XATTR, ret_value, ret_bytes);
    return ret;
}

/* A server with SELinux refuses to remove its own label. */
int selinux_removexattr(const struct object *object, const char *name)
{
    if (!is_label(name))
        return object_removexattr(object, name);
    const int own = object_removexattr(object, SELINUX_XATTR);
    const int stored = object_removexattr(object, SELINUX_STORED_XATTR);
    return stored == -ENODATA ? own : stored;
}
