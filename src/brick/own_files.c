/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/own_files.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "brick/dir_reader.h"
#include "brick/layout.h"

#define DIR_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

static int dir_make(int parent, const char *name)
{
    int ret = env_mkdirat(parent, name, 0700);
    int fd = env_openat(parent, name, DIR_FLAGS, 0);

    return fd == -ENOENT && ret < 0 ? ret : fd;
}

int own_dir_open(int root, const char *name)
{
    AUTO_FD own = dir_make(root, BRICK_OWN_DIR);

    return own < 0 ? own : dir_make(own, name);
}

int own_dir_find(int root, const char *name)
{
    AUTO_FD own = env_openat(root, BRICK_OWN_DIR, DIR_FLAGS, 0);

    return own < 0 ? own : env_openat(own, name, DIR_FLAGS, 0);
}

int dir_names_each(int dir, int (*fn)(const char *name, void *arg), void *arg)
{
    AUTO_FD fd = env_openat(dir, ".", DIR_FLAGS, 0);
    struct dir_reader reader = { .fd = fd };

    for (const struct dirent64 *entry; (entry = dir_reader_next(&reader));) {
        const int ret = fn(entry->d_name, arg);
        if (ret < 0)
            return ret;
    }
    return reader.error;
}

struct removal {
    int dir;
    const char *prefix, *except;
};

static int entry_remove(const char *name, void *arg)
{
    const struct removal *removal = arg;

    if (strncmp(name, removal->prefix, strlen(removal->prefix)) != 0 ||
        strcmp(name, removal->except) == 0 || env_unlinkat(removal->dir, name, 0) != -EISDIR)
        return 0;
    AUTO_FD below = env_openat(removal->dir, name, DIR_FLAGS, 0);
    if (below >= 0 && dir_names_each(below, entry_remove, &(struct removal){ below, "", "" }) == 0)
        (void)env_unlinkat(removal->dir, name, AT_REMOVEDIR); /* what stays only takes space */
    return 0;
}

void own_dirs_remove(int root, const char *prefix, const char *except)
{
    AUTO_FD own = env_openat(root, BRICK_OWN_DIR, DIR_FLAGS, 0);

    assert(*prefix);
    if (own >= 0)
        (void)dir_names_each(own, entry_remove, &(struct removal){ own, prefix, except });
}

ssize_t file_read_at(int fd, void *data, size_t bytes, uint64_t offset)
{
    size_t done = 0;

    if (offset <= INT64_MAX) /* Linux refuses a read that reaches beyond that */
        bytes = MIN(bytes, INT64_MAX - offset);
    while (done < bytes) {
        const struct iovec iov = { (char *)data + done, bytes - done };
        const ssize_t got = env_preadv(fd, &iov, 1, offset + done);
        if (got < 0)
            return got;
        if (got == 0)
            break;
        done += (size_t)got;
    }
    return (ssize_t)done;
}

int file_write_at(int fd, const void *data, size_t bytes, uint64_t offset)
{
    for (size_t done = 0; done < bytes;) {
        const struct iovec iov = { (char *)(uintptr_t)data + done, bytes - done };
        const ssize_t put = env_pwritev(fd, &iov, 1, offset + done, 0);
        if (put <= 0)
            return put < 0 ? (int)put : -ENOSPC;
        done += (size_t)put;
    }
    return 0;
}

int file_read_all(int fd, uint8_t **ret_data, size_t *ret_bytes)
{
    struct stat st;
    int ret = env_fstat(fd, &st);

    if (ret < 0)
        return ret;
    AUTO_FREE uint8_t *data = malloc((size_t)st.st_size + 1);
    const ssize_t bytes = data ? file_read_at(fd, data, (size_t)st.st_size, 0) : -ENOMEM;
    if (bytes < 0)
        return (int)bytes;
    *ret_data = TAKE(data);
    *ret_bytes = (size_t)bytes;
    return 0;
}
