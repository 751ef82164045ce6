/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/object.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env_xattr_at.h"

/* Where there is no *at() call the path goes through /proc, which does not depend on
 * where the brick is mounted or what it is called. */
static const char *proc_path(const struct object *object, char text[OBJECT_PROC_BYTES])
{
    if (object->form == OBJECT_AT)
        snprintf(text, OBJECT_PROC_BYTES, "/proc/self/fd/%d/%s", object->at, object->path);
    else
        snprintf(text, OBJECT_PROC_BYTES, "/proc/self/fd/%d", object->at);
    return text;
}

/* The link of /proc itself must be followed; what it leads to is never a symlink's target. */
static bool proc_follow(const struct object *object)
{
    return object->form == OBJECT_PATH_FD;
}

static int at_flags(const struct object *object)
{
    return object->form == OBJECT_AT ? AT_SYMLINK_NOFOLLOW : AT_EMPTY_PATH;
}

#define FOLLOW(call, object, ...)                                                                  \
    ({                                                                                             \
        const __auto_type ret = call(object, __VA_ARGS__);                                         \
        ret == -ENOENT && (object)->moved ? call((object)->moved, __VA_ARGS__) : ret;              \
    })

static int open_here(const struct object *object, int flags)
{
    return env_openat2(object->at, object->form == OBJECT_AT ? object->path : ".",
                       (uint64_t)flags | O_NOFOLLOW | O_CLOEXEC, 0, 0);
}

int object_open(const struct object *object, int flags)
{
    return FOLLOW(open_here, object, flags);
}

int object_open_path(const struct object *object)
{
    return object->form == OBJECT_AT ? object_open(object, O_PATH) : env_dup(object->at);
}

static int stat_here(const struct object *object, struct stat *ret_st)
{
    if (object->form == OBJECT_AT)
        return env_fstatat(object->at, object->path, ret_st, AT_SYMLINK_NOFOLLOW);
    return env_fstat(object->at, ret_st);
}

int object_stat(const struct object *object, struct stat *ret_st)
{
    return FOLLOW(stat_here, object, ret_st);
}

static int chmod_here(const struct object *object, mode_t mode)
{
    char text[OBJECT_PROC_BYTES];

    if (object->form == OBJECT_FD)
        return env_fchmod(object->at, mode);
    if (object->form == OBJECT_PATH_FD)
        return env_fchmodat(AT_FDCWD, proc_path(object, text), mode, 0);
    return env_fchmodat(object->at, object->path, mode, 0); /* the caller knows: no symlink */
}

int object_chmod(const struct object *object, mode_t mode)
{
    return FOLLOW(chmod_here, object, mode);
}

static int chown_here(const struct object *object, uid_t uid, gid_t gid)
{
    return env_fchownat(object->at, object->path, uid, gid, at_flags(object));
}

int object_chown(const struct object *object, uid_t uid, gid_t gid)
{
    return FOLLOW(chown_here, object, uid, gid);
}

static int utimes_here(const struct object *object, const struct timespec times[2])
{
    return env_utimensat(object->at, object->path, times, at_flags(object));
}

int object_utimes(const struct object *object, const struct timespec times[2])
{
    return FOLLOW(utimes_here, object, times);
}

int object_link(const struct object *object, int dir, const char *name)
{
    char text[OBJECT_PROC_BYTES];

    if (object->form == OBJECT_AT)
        return env_linkat(object->at, object->path, dir, name, 0);
    int ret = env_linkat(object->at, "", dir, name, AT_EMPTY_PATH);
    if (ret != -ENOENT && ret != -EPERM)
        return ret;
    /* an empty path asks for CAP_DAC_READ_SEARCH; /proc does not */
    return env_linkat(AT_FDCWD, proc_path(object, text), dir, name, AT_SYMLINK_FOLLOW);
}

static ssize_t getxattr_here(const struct object *object, const char *name, void *value,
                             size_t size)
{
    char text[OBJECT_PROC_BYTES];

    if (object->form == OBJECT_FD)
        return env_fgetxattr(object->at, name, value, size);
    if (object->form == OBJECT_AT && env_has_xattr_at())
        return env_getxattr_at(object->at, object->path, name, value, size);
    return env_getxattr(proc_path(object, text), name, value, size, proc_follow(object));
}

ssize_t object_getxattr(const struct object *object, const char *name, void *value, size_t size)
{
    return FOLLOW(getxattr_here, object, name, value, size);
}

static int setxattr_here(const struct object *object, const char *name, const void *value,
                         size_t size, int flags)
{
    char text[OBJECT_PROC_BYTES];

    if (object->form == OBJECT_FD)
        return env_fsetxattr(object->at, name, value, size, flags);
    if (object->form == OBJECT_AT && env_has_xattr_at())
        return env_setxattr_at(object->at, object->path, name, value, size, flags);
    return env_setxattr(proc_path(object, text), name, value, size, flags, proc_follow(object));
}

int object_setxattr(const struct object *object, const char *name, const void *value, size_t size,
                    int flags)
{
    return FOLLOW(setxattr_here, object, name, value, size, flags);
}

static int removexattr_here(const struct object *object, const char *name)
{
    char text[OBJECT_PROC_BYTES];

    if (object->form == OBJECT_FD)
        return env_fremovexattr(object->at, name);
    return env_removexattr(proc_path(object, text), name, proc_follow(object));
}

int object_removexattr(const struct object *object, const char *name)
{
    return FOLLOW(removexattr_here, object, name);
}

static ssize_t listxattr_here(const struct object *object, char *names, size_t size)
{
    char text[OBJECT_PROC_BYTES];

    if (object->form == OBJECT_FD)
        return env_flistxattr(object->at, names, size);
    if (object->form == OBJECT_AT && env_has_xattr_at())
        return env_listxattr_at(object->at, object->path, names, size);
    return env_listxattr(proc_path(object, text), names, size, proc_follow(object));
}

ssize_t object_listxattr(const struct object *object, char *names, size_t size)
{
    return FOLLOW(listxattr_here, object, names, size);
}

enum { LIST_BYTES_FIRST = 1024, VALUE_BYTES_FIRST = 256 };

static int list_read(const struct object *object, char **ret_names, size_t *ret_bytes)
{
    for (size_t size = LIST_BYTES_FIRST; size <= XATTR_LIST_BYTES_MAX; size *= 8) {
        AUTO_FREE char *names = malloc(size + 1);
        if (!names)
            return -ENOMEM;
        ssize_t ret = object_listxattr(object, names, size);
        if (ret == -ERANGE)
            continue;
        if (ret < 0)
            return (int)ret;
        names[ret] = '\0';
        *ret_names = TAKE(names);
        *ret_bytes = (size_t)ret;
        return 0;
    }
    return -E2BIG;
}

static int list_read_repairing(const struct object *object, enum name_search search,
                               char **ret_names, size_t *ret_bytes)
{
    const int ret = list_read(object, ret_names, ret_bytes);

    if (ret != -E2BIG)
        return ret;
    AUTO_FD fd = object_open_path(object);
    return fd < 0 ? fd : path_records_repair(fd, search, ret_names, ret_bytes);
}

int object_listxattr_all(const struct object *object, char **ret_names, size_t *ret_bytes)
{
    return list_read_repairing(object, NAMES_NO_SEARCH, ret_names, ret_bytes);
}

int object_listxattr_for_copy(const struct object *object, char **ret_names, size_t *ret_bytes)
{
    return list_read_repairing(object, NAMES_SEARCH_BRICK, ret_names, ret_bytes);
}

int object_getxattr_all(const struct object *object, const char *name, char **ret_value,
                        size_t *ret_bytes)
{
    for (size_t size = VALUE_BYTES_FIRST; size <= XATTR_VALUE_BYTES_MAX; size *= 16) {
        AUTO_FREE char *value = malloc(size + 1);
        if (!value)
            return -ENOMEM;
        ssize_t ret = object_getxattr(object, name, value, size);
        if (ret == -ERANGE)
            continue;
        if (ret < 0)
            return (int)ret;
        value[ret] = '\0';
        *ret_value = TAKE(value);
        *ret_bytes = (size_t)ret;
        return 0;
    }
    return -ERANGE;
}

int object_gfid(const struct object *object, gfid_t *ret_gfid)
{
    gfid_t gfid;
    ssize_t ret = object_getxattr(object, XATTR_GFID, &gfid, sizeof(gfid));

    if (ret == -ERANGE || (ret >= 0 && ret != sizeof(gfid)))
        return -ENODATA;
    if (ret < 0)
        return (int)ret;
    if (gfid_is_null(&gfid))
        return -ENODATA;
    *ret_gfid = gfid;
    return 0;
}
