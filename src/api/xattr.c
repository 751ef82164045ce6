/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Extended attributes of a path, an open file or an object, and ACLs, which the brick tells and
 * takes as text. */
#include <acl/libacl.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/acl.h>

#include "api/api.h"
#include "graph/xattr.h"

enum { VALUE_BYTES_MAX = 65536 };
#define REAL_FILENAME "glusterfs.get_real_filename:"

static int name_check(const char *name)
{
    if (!name || !*name)
        return -EINVAL;
    return strlen(name) > NAME_BYTES_MAX ? -ENAMETOOLONG : xattr_name_check(name);
}

/* --- reading ---------------------------------------------------------------------------------- */

/* name NULL: all. *ret_dict is the caller's. */
static int brick_get(struct guest *guest, const struct spot *spot, const char *name,
                     struct dict **ret_dict)
{
    int ret;

    if (spot->fd) {
        const struct fgetxattr_args args = { .fd = spot->fd, .name = name };
        struct fgetxattr_reply out = { 0 };
        ret = fop_fgetxattr(guest_top(guest), &guest->call, &args, &out);
        *ret_dict = TAKE(out.dict);
        fgetxattr_reply_fini(&out);
    } else {
        const struct getxattr_args args = { .inode = spot->inode, .name = name };
        struct getxattr_reply out = { 0 };
        ret = fop_getxattr(guest_top(guest), &guest->call, &args, &out);
        *ret_dict = TAKE(out.dict);
        getxattr_reply_fini(&out);
    }
    return MIN(ret, 0);
}

/* A size of 0 asks how much there is. */
static long value_copy(const struct xattr *xattr, const void *data, size_t bytes)
{
    if (xattr->size == 0 || !xattr->value)
        return (long)bytes;
    if (bytes > xattr->size)
        return -ERANGE;
    memcpy(xattr->value, data, bytes);
    return (long)bytes;
}

static long value_get(struct guest *guest, const struct spot *spot, const struct xattr *xattr)
{
    AUTO(dict) dict = NULL;
    struct xattr_value value;
    int ret = brick_get(guest, spot, xattr->name, &dict);

    if (ret < 0)
        return ret;
    if (!xattr_value_get(dict, xattr->name, &value))
        return -ENODATA;
    /* Samba takes that answer for a string */
    bool counts_nul = strncmp(xattr->name, REAL_FILENAME, strlen(REAL_FILENAME)) == 0;
    return value_copy(xattr, value.data,
                      counts_nul ? strnlen(value.data, value.bytes) + 1 : value.bytes);
}

static long names_get(struct guest *guest, const struct spot *spot, const struct xattr *xattr)
{
    AUTO(dict) dict = NULL;
    const struct dict_value *value;
    const char *name;
    size_t bytes = 0;
    int ret = brick_get(guest, spot, NULL, &dict);

    if (ret < 0)
        return ret;
    for (uint32_t i = 0; (name = dict_at(dict, i, &value)); i++)
        bytes += xattr_is_identity(name) ? 0 : strlen(name) + 1;
    if (xattr->size == 0 || !xattr->value)
        return (long)bytes;
    if (bytes > xattr->size)
        return -ERANGE;
    char *at = xattr->value;
    for (uint32_t i = 0; (name = dict_at(dict, i, &value)); i++)
        if (!xattr_is_identity(name))
            at = stpcpy(at, name) + 1;
    return (long)bytes;
}

long xattr_get(struct guest *guest, const struct spot *spot, void *arg)
{
    const struct xattr *xattr = arg;
    int ret = xattr->name ? name_check(xattr->name) : 0;

    if (ret < 0)
        return ret;
    return xattr->name ? value_get(guest, spot, xattr) : names_get(guest, spot, xattr);
}

/* --- writing ---------------------------------------------------------------------------------- */

static int brick_set(struct guest *guest, const struct spot *spot, struct dict *dict,
                     uint32_t flags)
{
    int ret;

    if (spot->fd) {
        const struct fsetxattr_args args = { .fd = spot->fd, .flags = flags, .dict = dict };
        struct fsetxattr_reply out = { 0 };
        ret = fop_fsetxattr(guest_top(guest), &guest->call, &args, &out);
        fsetxattr_reply_fini(&out);
    } else {
        const struct setxattr_args args = { .inode = spot->inode, .flags = flags, .dict = dict };
        struct setxattr_reply out = { 0 };
        ret = fop_setxattr(guest_top(guest), &guest->call, &args, &out);
        setxattr_reply_fini(&out);
    }
    return MIN(ret, 0);
}

static int change_check(const char *name)
{
    int ret = name_check(name);

    return ret == 0 && xattr_is_identity(name) ? -EPERM : ret;
}

long xattr_set(struct guest *guest, const struct spot *spot, void *arg)
{
    const struct xattr *xattr = arg;
    int ret = change_check(xattr->name) ?: xattr_control_check(xattr->name);

    if (ret < 0 || xattr->size > VALUE_BYTES_MAX)
        return ret < 0 ? ret : -E2BIG;
    AUTO(dict) dict = dict_new();
    if (!dict)
        return -ENOMEM;
    ret = dict_set_bytes(dict, xattr->name, xattr->value ? xattr->value : "",
                         (uint32_t)xattr->size);
    return ret < 0 ? ret : brick_set(guest, spot, dict, (uint32_t)xattr->flags);
}

long xattr_remove(struct guest *guest, const struct spot *spot, void *arg)
{
    const struct xattr *xattr = arg;
    int ret = change_check(xattr->name);

    if (ret < 0)
        return ret;
    if (spot->fd) {
        const struct fremovexattr_args args = { .fd = spot->fd, .name = xattr->name };
        struct fremovexattr_reply out = { 0 };
        ret = fop_fremovexattr(guest_top(guest), &guest->call, &args, &out);
        fremovexattr_reply_fini(&out);
    } else {
        const struct removexattr_args args = { .inode = spot->inode, .name = xattr->name };
        struct removexattr_reply out = { 0 };
        ret = fop_removexattr(guest_top(guest), &guest->call, &args, &out);
        removexattr_reply_fini(&out);
    }
    return MIN(ret, 0);
}

/* --- functions -------------------------------------------------------------------------------- */

/* A name that is missing must not ask for the list of them. */
static struct xattr xattr_of(const char *name, const void *value, size_t size, int flags)
{
    return (struct xattr){ .name = name ? name : "", .value = (void *)(uintptr_t)value,
                           .size = size, .flags = flags };
}

ssize_t glfs_getxattr(glfs_t *fs, const char *path, const char *name, void *value, size_t size)
{
    struct xattr xattr = xattr_of(name, value, size, 0);

    return path_call(fs, path, FOLLOW, xattr_get, &xattr);
}

ssize_t glfs_lgetxattr(glfs_t *fs, const char *path, const char *name, void *value, size_t size)
{
    struct xattr xattr = xattr_of(name, value, size, 0);

    return path_call(fs, path, 0, xattr_get, &xattr);
}

ssize_t glfs_fgetxattr(glfs_fd_t *fd, const char *name, void *value, size_t size)
{
    struct xattr xattr = xattr_of(name, value, size, 0);

    return file_call(fd, xattr_get, &xattr);
}

ssize_t glfs_listxattr(glfs_t *fs, const char *path, void *value, size_t size)
{
    return path_call(fs, path, FOLLOW, xattr_get, &(struct xattr){ .value = value, .size = size });
}

ssize_t glfs_llistxattr(glfs_t *fs, const char *path, void *value, size_t size)
{
    return path_call(fs, path, 0, xattr_get, &(struct xattr){ .value = value, .size = size });
}

ssize_t glfs_flistxattr(glfs_fd_t *fd, void *value, size_t size)
{
    return file_call(fd, xattr_get, &(struct xattr){ .value = value, .size = size });
}

int glfs_setxattr(glfs_t *fs, const char *path, const char *name, const void *value, size_t size,
                  int flags)
{
    struct xattr xattr = xattr_of(name, value, size, flags);

    return (int)path_call(fs, path, FOLLOW, xattr_set, &xattr);
}

int glfs_lsetxattr(glfs_t *fs, const char *path, const char *name, const void *value, size_t size,
                   int flags)
{
    struct xattr xattr = xattr_of(name, value, size, flags);

    return (int)path_call(fs, path, 0, xattr_set, &xattr);
}

int glfs_fsetxattr(glfs_fd_t *fd, const char *name, const void *value, size_t size, int flags)
{
    struct xattr xattr = xattr_of(name, value, size, flags);

    return (int)file_call(fd, xattr_set, &xattr);
}

int glfs_removexattr(glfs_t *fs, const char *path, const char *name)
{
    struct xattr xattr = xattr_of(name, NULL, 0, 0);

    return (int)path_call(fs, path, FOLLOW, xattr_remove, &xattr);
}

int glfs_lremovexattr(glfs_t *fs, const char *path, const char *name)
{
    struct xattr xattr = xattr_of(name, NULL, 0, 0);

    return (int)path_call(fs, path, 0, xattr_remove, &xattr);
}

int glfs_fremovexattr(glfs_fd_t *fd, const char *name)
{
    struct xattr xattr = xattr_of(name, NULL, 0, 0);

    return (int)file_call(fd, xattr_remove, &xattr);
}

/* --- ACLs ------------------------------------------------------------------------------------- */

static const char *acl_name(acl_type_t type)
{
    return type == ACL_TYPE_ACCESS    ? "glusterfs.posix.acl"
           : type == ACL_TYPE_DEFAULT ? "glusterfs.posix.default_acl"
                                      : "";
}

acl_t glfs_h_acl_get(glfs_t *fs, glfs_object_t *object, const acl_type_t type)
{
    AUTO_FREE char *text = calloc(1, VALUE_BYTES_MAX + 1);
    struct xattr xattr = { .name = acl_name(type), .value = text, .size = VALUE_BYTES_MAX };

    if (!text || object_call(fs, object, xattr_get, &xattr) < 0)
        return NULL;
    return acl_from_text(text);
}

int glfs_h_acl_set(glfs_t *fs, glfs_object_t *object, const acl_type_t type, const acl_t acl)
{
    char *text = acl ? acl_to_any_text(acl, NULL, ',', TEXT_ABBREVIATE | TEXT_NUMERIC_IDS) : NULL;
    struct xattr xattr = { .name = acl_name(type), .value = text,
                           .size = text ? strlen(text) + 1 : 0 };

    if (!text) {
        errno = EINVAL;
        return -1;
    }
    int ret = (int)object_call(fs, object, xattr_set, &xattr);
    int kept = errno;
    acl_free(text);
    errno = kept;
    return ret;
}
