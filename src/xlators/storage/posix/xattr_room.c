/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/xattr_room.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/keys.h"
#include "xlators/storage/posix/xattr.h"

enum {
    RESERVE_BYTES = 384,
    HARMLESS_BYTES = 256, /* of applications' xattrs: they and the reserve fit any file system */
    ENTRY_BYTES = 16,
    NAMES_BYTES_MAX = 60 * 1024,
};

static bool has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

int xattr_set_leaving_room(const struct object *object, const char *name, const void *value,
                           size_t bytes, int flags)
{
    static const char reserve[RESERVE_BYTES];
    AUTO_FREE char *names = NULL;
    size_t names_bytes = 0, used = ENTRY_BYTES + strlen(name) + bytes;
    bool is_replica = false, is_new = true;

    if (object_listxattr_all(object, &names, &names_bytes) < 0)
        return object_setxattr(object, name, value, bytes, flags);
    for (const char *at = names; at && at < names + names_bytes; at += strlen(at) + 1) {
        is_replica |= has_prefix(at, "trusted.afr.");
        is_new &= strcmp(at, name) != 0;
        if (used > HARMLESS_BYTES || has_prefix(at, "trusted.g") || has_prefix(at, "trusted.afr."))
            continue;
        const ssize_t size = object_getxattr(object, at, NULL, 0);
        used += ENTRY_BYTES + strlen(at) + (size_t)MAX(size, 0);
    }
    if (!is_replica || used <= HARMLESS_BYTES)
        return object_setxattr(object, name, value, bytes, flags);
    if (is_new && names_bytes + strlen(name) >= NAMES_BYTES_MAX)
        return -ENOSPC;
    int ret = xattr_set_making_room(object, RESERVE_XATTR, reserve, sizeof(reserve));
    if (ret < 0)
        return ret;
    ret = object_setxattr(object, name, value, bytes, flags);
    best_effort(object_removexattr(object, RESERVE_XATTR)); /* or the next call does */
    return ret;
}

int xattr_set_making_room(const struct object *object, const char *name, const void *value,
                          size_t bytes)
{
    AUTO_FREE char *names = NULL;
    size_t names_bytes = 0;
    bool keeps_one = false;
    int ret = object_setxattr(object, name, value, bytes, 0);

    if (ret != -ENOSPC || object_listxattr_all(object, &names, &names_bytes) < 0)
        return ret;
    for (const char *at = names; ret == -ENOSPC && at && at < names + names_bytes;
         at += strlen(at) + 1) {
        if (!has_prefix(at, XATTR_GFID2PATH))
            continue;
        if (keeps_one && object_removexattr(object, at) == 0)
            ret = object_setxattr(object, name, value, bytes, 0);
        keeps_one = true;
    }
    return ret;
}
