/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/base/store_dir.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/small_file.h"

enum {
    DENTS_BYTES = 4096
};

int dir_open(int at, const char *name, unsigned mode)
{
    int ret = mode ? env_mkdirat(at, name, mode) : 0;

    if (ret < 0 && ret != -EEXIST)
        return ret;
    return env_openat(at, name, O_RDONLY | O_DIRECTORY, 0);
}

static ssize_t read_all(int fd, char *bytes, size_t count)
{
    size_t done = 0;

    while (done < count) {
        struct iovec part = { bytes + done, count - done };
        ssize_t ret = env_preadv(fd, &part, 1, done);
        if (ret < 0)
            return ret;
        if (ret == 0)
            break;
        done += (size_t)ret;
    }
    return (ssize_t)done;
}

int dir_read(int dir, const char *name, char **ret_text)
{
    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK, 0);
    struct stat st;

    int ret = fd < 0 ? fd : env_fstat(fd, &st);
    if (ret < 0)
        return ret;
    if (!S_ISREG(st.st_mode))
        return -EBADMSG;
    if (st.st_size > DIR_TEXT_BYTES_MAX)
        return -EFBIG;
    AUTO_FREE char *text = malloc((size_t)st.st_size + 1);
    if (!text)
        return -ENOMEM;
    ssize_t bytes = read_all(fd, text, (size_t)st.st_size);
    if (bytes < 0)
        return (int)bytes;
    text[bytes] = '\0';
    if (strlen(text) != (size_t)bytes)
        return -EBADMSG;
    *ret_text = TAKE(text);
    return 0;
}

int dir_stage(int dir, const char *name, const char *text)
{
    return small_file_stage(&(struct small_file){ dir, name, text, .bytes = strlen(text) });
}

int dir_publish(int dir, const char *name)
{
    return small_file_publish(&(struct small_file){ dir, .path = name });
}

void dir_unstage(int dir, const char *name)
{
    small_file_discard(&(struct small_file){ dir, .path = name });
}

int dir_sync(int dir)
{
    return env_fsync(dir, false);
}

int dir_replace(int dir, const char *name, const char *text)
{
    AUTO_FREE char *old = NULL;

    if (dir_read(dir, name, &old) == 0 && strcmp(old, text) == 0)
        return 0;
    return small_file_replace(&(struct small_file){ dir, name, text, .bytes = strlen(text) }) ?: 1;
}

static int visit_one(int dir, const struct dirent64 *entry, dir_visit_fn *visit, void *arg)
{
    bool is_directory = entry->d_type == DT_DIR;
    struct stat st;

    if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
        return 0;
    if (entry->d_type == DT_UNKNOWN)
        is_directory = env_fstatat(dir, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                       S_ISDIR(st.st_mode);
    return visit(dir, entry->d_name, is_directory, arg);
}

int dir_each(int dir, dir_visit_fn *visit, void *arg)
{
    _Alignas(struct dirent64) char dents[DENTS_BYTES];
    /* An offset of its own. Only root and the owner may leave the access time alone. */
    const int quiet = env_openat(dir, ".", O_RDONLY | O_DIRECTORY | O_NOATIME, 0);
    AUTO_FD fd = quiet == -EPERM ? env_openat(dir, ".", O_RDONLY | O_DIRECTORY, 0) : quiet;
    ssize_t bytes = fd;
    int ret = 0;

    while (ret >= 0 && bytes >= 0 && (bytes = env_getdents(fd, dents, sizeof(dents))) > 0)
        for (ssize_t at = 0; at < bytes && ret >= 0;) {
            const struct dirent64 *entry = (struct dirent64 *)(void *)(dents + at);
            ret = visit_one(fd, entry, visit, arg);
            at += entry->d_reclen;
        }
    return ret < 0 ? ret : (int)MIN(bytes, 0);
}

static int remove_below(int at, const char *name, int depth);

static int remove_entry(int dir, const char *name, bool is_directory, void *arg)
{
    int depth = *(int *)arg;
    return is_directory ? remove_below(dir, name, depth + 1) : env_unlinkat(dir, name, 0);
}

static int remove_below(int at, const char *name, int depth)
{
    if (depth > DIR_DEPTH_MAX)
        return -ELOOP;
    AUTO_FD dir = env_openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, 0);
    int ret = dir < 0 ? dir : dir_each(dir, remove_entry, &depth);
    return ret < 0 ? ret : env_unlinkat(at, name, AT_REMOVEDIR);
}

int dir_remove(int at, const char *name)
{
    int ret = remove_below(at, name, 0);
    return ret == -ENOENT ? 0 : ret;
}
