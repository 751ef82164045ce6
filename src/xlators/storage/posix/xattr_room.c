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
    SMALL_VALUE_BYTES = 256,
};

static_assert(XATTR_COUNT_MAX + PATH_RECORDS_LIST_BYTES / GFID2PATH_NAME_SIZE < DICT_PAIRS_MAX &&
                  XATTR_VALUES_BYTES_MAX + XATTR_COUNT_MAX * (SMALL_VALUE_BYTES + 64) <
                      DICT_BYTES_MAX,
              "heal and migration read all xattrs of a file in one reply");

static bool has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

bool xattr_record_fits(const struct object *object, const char *prefix)
{
    AUTO_FREE char *names = NULL;
    size_t bytes = 0;
    unsigned count = 0;

    if (object_listxattr(object, NULL, 0) < PATH_RECORDS_LIST_BYTES)
        return true;
    if (object_listxattr_all(object, &names, &bytes) < 0)
        return false;
    for (size_t at = 0; at < bytes; at += strlen(names + at) + 1)
        count += has_prefix(names + at, prefix);
    return count < PATH_RECORDS_MIN;
}

static size_t other_values_bytes(const struct object *object, const char *names, size_t bytes,
                                 const char *name)
{
    size_t sum = 0;

    for (const char *at = names; at < names + bytes; at += strlen(at) + 1) {
        if (is_path_record(at) || strcmp(at, name) == 0)
            continue;
        const ssize_t size = object_getxattr(object, at, NULL, 0);
        sum += (size_t)MAX(size, 0);
    }
    return sum;
}

/* Path records do not count, because each replica has others. They make room if they must. */
static int limits_check(const struct object *object, char *names, size_t *bytes, const char *name,
                        size_t value_bytes)
{
    const size_t name_bytes = strlen(name) + 1;
    size_t count = 1, names_bytes = name_bytes;
    bool is_new = true;

    for (const char *at = names; at < names + *bytes; at += strlen(at) + 1) {
        is_new &= strcmp(at, name) != 0;
        count += !is_path_record(at);
        names_bytes += is_path_record(at) ? 0 : strlen(at) + 1;
    }
    if (is_new && (count > XATTR_COUNT_MAX || names_bytes > XATTR_NAMES_BYTES_MAX))
        return -ENOSPC;
    if (value_bytes > SMALL_VALUE_BYTES && count * XATTR_VALUE_BYTES_MAX > XATTR_VALUES_BYTES_MAX &&
        other_values_bytes(object, names, *bytes, name) + value_bytes > XATTR_VALUES_BYTES_MAX)
        return -ENOSPC;
    if (is_new && *bytes + name_bytes > XATTR_NAMES_BYTES_MAX) {
        AUTO_FD fd = object_open_path(object);
        if (fd < 0)
            return fd;
        *bytes = path_records_trim(fd, names, *bytes, XATTR_NAMES_BYTES_MAX - name_bytes);
    }
    return 0;
}

int xattr_set_leaving_room(const struct object *object, const char *name, const void *value,
                           size_t bytes, int flags)
{
    static const char reserve[RESERVE_BYTES];
    AUTO_FREE char *names = NULL;
    size_t names_bytes = 0, used = ENTRY_BYTES + strlen(name) + bytes;
    bool is_replica = false;
    int ret = object_listxattr_all(object, &names, &names_bytes);

    if (ret == -E2BIG && object_getxattr(object, name, NULL, 0) == -ENODATA)
        return -ENOSPC;
    if (ret < 0)
        return object_setxattr(object, name, value, bytes, flags);
    ret = limits_check(object, names, &names_bytes, name, bytes);
    if (ret < 0)
        return ret;
    for (const char *at = names; at && at < names + names_bytes; at += strlen(at) + 1) {
        is_replica |= has_prefix(at, "trusted.afr.");
        if (used > HARMLESS_BYTES || has_prefix(at, "trusted.g") || has_prefix(at, "trusted.afr."))
            continue;
        const ssize_t size = object_getxattr(object, at, NULL, 0);
        used += ENTRY_BYTES + strlen(at) + (size_t)MAX(size, 0);
    }
    if (!is_replica || used <= HARMLESS_BYTES)
        return object_setxattr(object, name, value, bytes, flags);
    ret = xattr_set_making_room(object, RESERVE_XATTR, reserve, sizeof(reserve));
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
