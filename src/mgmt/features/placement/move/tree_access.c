/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <errno.h>
#include <linux/limits.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <xxhash.h>

#include "brick/own_files.h"
#include "brick/path_records.h"
#include "fop/keys.h"
#include "mgmt/features/placement/move/tree.h"

enum {
    MESSAGE_DEPTH_MAX = 16
};

bool tree_name_is_valid(const char *name)
{
    return *name && !strchr(name, '/') && strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

bool tree_name_is_bulky(const char *name)
{
    return (strspn(name, "0123456789abcdef") == 2 && !name[2]) || strcmp(name, "changelogs") == 0 ||
           strcmp(name, QUARANTINE_DIR_NAME) == 0;
}

int tree_open(int root, const char *path, int flags)
{
    AUTO_FREE char *names = strdup(path);
    int fd = names ? env_openat(root, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0) : -ENOMEM;

    for (char *rest = names, *name; fd >= 0 && (name = strsep(&rest, "/"));) {
        if (!*name)
            continue;
        AUTO_FD parent = fd;
        if (!tree_name_is_valid(name))
            return -EBADMSG;
        const int ret = flags & O_CREAT ? env_mkdirat(parent, name, 0700) : 0;
        if (ret < 0 && ret != -EEXIST)
            return ret;
        fd = env_openat(parent, name,
                        (rest ? O_DIRECTORY : flags & ~O_CREAT) | O_NOFOLLOW | O_CLOEXEC, 0);
    }
    return fd;
}

int tree_open_parent(int root, const char *path, int flags, const char **ret_name)
{
    const char *slash = strrchr(path, '/');

    *ret_name = slash ? slash + 1 : "";
    if (!tree_name_is_valid(*ret_name))
        return -EBADMSG;
    AUTO_FREE char *folder = strndup(path, (size_t)(slash - path));
    return folder ? tree_open(root, folder, O_DIRECTORY | flags) : -ENOMEM;
}

bool tree_is_absent(int error)
{
    return error == -ENOENT || error == -ENOTDIR || error == -ELOOP;
}

const char *tree_fd_path(int fd, char path[FD_PATH_SIZE])
{
    snprintf(path, FD_PATH_SIZE, "/proc/self/fd/%d", fd);
    return path;
}

int tree_open_file(int root, const char *path, int flags, struct stat *ret_stat)
{
    AUTO_FD fd = tree_open(root, path, O_PATH);
    const int ret = fd < 0 ? fd : env_fstat(fd, ret_stat);
    char own[FD_PATH_SIZE];

    if (ret < 0 || !S_ISREG(ret_stat->st_mode))
        return ret < 0 ? ret : -ESTALE;
    return env_openat(AT_FDCWD, tree_fd_path(fd, own), flags | O_NOATIME | O_CLOEXEC, 0);
}

/* XFS lists its ACLs under a second name, and btrfs its properties. */
static bool is_file_systems_own(const char *name)
{
    return (name[0] == 't' && strstr(name, ".SGI_ACL_")) ||
           strncmp(name, "btrfs.", strlen("btrfs.")) == 0;
}

static ssize_t names_list(int fd, const char *path, char **names)
{
    const ssize_t ret = env_listxattr(path, *names, XATTR_LIST_MAX, true);
    size_t bytes = 0;

    if (ret != -E2BIG)
        return ret;
    free(TAKE(*names));
    return path_records_repair(fd, NAMES_SEARCH_BRICK, names, &bytes) ?: (ssize_t)bytes;
}

int tree_xattrs_read(int fd, json_t *list)
{
    AUTO_FREE char *names = malloc(XATTR_LIST_MAX), *value = malloc(XATTR_SIZE_MAX);
    char path[FD_PATH_SIZE];
    const ssize_t end = names && value ? names_list(fd, tree_fd_path(fd, path), &names) : -ENOMEM;
    ssize_t total = end;

    for (ssize_t at = 0; at < end; at += (ssize_t)strlen(names + at) + 1) {
        const ssize_t bytes = env_getxattr(path, names + at, value, XATTR_SIZE_MAX, true);
        if (bytes == -ENODATA || is_file_systems_own(names + at))
            continue;
        if (bytes < 0)
            return (int)bytes;
        if (json_array_append_new(list, json_pack("[oo]", json_string_nocheck(names + at),
                                                  json_stringn_nocheck(value, (size_t)bytes))) < 0)
            return -ENOMEM;
        total += bytes;
    }
    return (int)total;
}

int piece_read(int fd, uint64_t offset, uint64_t bytes, bool as_sum, json_t **ret_text)
{
    XXH128_canonical_t sum;

    if (bytes == 0 || bytes > PIECE_BYTES_MAX)
        return -EBADMSG;
    AUTO_FREE char *data = calloc(1, bytes);
    /* A short read may end before a bad block. Only the next one tells. */
    for (ssize_t done = 0, count = 1; count > 0 && (uint64_t)done < bytes; done += count) {
        count = data
                    ? file_read_at(fd, data + done, bytes - (uint64_t)done, offset + (uint64_t)done)
                    : -ENOMEM;
        if (count < 0)
            return (int)count;
    }
    if (as_sum)
        XXH128_canonicalFromHash(&sum, XXH3_128bits(data, bytes));
    *ret_text = as_sum ? json_stringn_nocheck((const char *)&sum, sizeof(sum))
                       : json_stringn_nocheck(data, bytes);
    return *ret_text ? 0 : -ENOMEM;
}

/* --- messages between servers ----------------------------------------------------------------- */

static json_t *string_convert(const json_t *string, bool encodes)
{
    const uint8_t *in = (const uint8_t *)json_string_value(string);
    const int length = (int)json_string_length(string);
    AUTO_FREE uint8_t *out = malloc((size_t)length / 3 * 4 + 8);
    int bytes = !out      ? -1
                : encodes ? EVP_EncodeBlock(out, in, length)
                          : EVP_DecodeBlock(out, in, length);

    for (int i = length; !encodes && i > 0 && in[i - 1] == '='; i--)
        bytes--;
    return bytes < 0 ? NULL : json_stringn_nocheck((const char *)out, (size_t)bytes);
}

static json_t *message_convert(json_t *message, bool encodes, unsigned depth)
{
    if (json_is_string(message))
        return string_convert(message, encodes);
    json_auto_t *result = depth < MESSAGE_DEPTH_MAX ? json_copy(message) : NULL;
    for (size_t i = 0; i < json_array_size(result); i++)
        if (json_array_set_new(result, i,
                               message_convert(json_array_get(result, i), encodes, depth + 1)) < 0)
            return NULL;
    for (void *at = json_object_iter(result); at; at = json_object_iter_next(result, at))
        if (json_object_iter_set_new(result, at,
                                     message_convert(json_object_iter_value(at), encodes,
                                                     depth + 1)) < 0)
            return NULL;
    return TAKE(result);
}

json_t *tree_message_encode(json_t *message)
{
    return message_convert(message, true, 0);
}

json_t *tree_message_decode(json_t *message)
{
    return message_convert(message, false, 0);
}
