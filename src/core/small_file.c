/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/small_file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

static int draft_name(const struct small_file *file, char name[PATH_MAX])
{
    const int length = snprintf(name, PATH_MAX, "%s%s", file->draft ?: file->path,
                                file->draft ? "" : ".tmp");

    return length < PATH_MAX ? 0 : -ENAMETOOLONG;
}

static int draft_create(const struct small_file *file)
{
    const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
    const mode_t mode = file->mode ?: 0600;
    char name[PATH_MAX];
    const int fd = draft_name(file, name) ?: env_openat(file->dir, name, flags, mode);

    if (fd != -EEXIST)
        return fd;
    return env_unlinkat(file->dir, name, 0) ?: env_openat(file->dir, name, flags, mode);
}

static int contents_write(int fd, const struct small_file *file)
{
    if (file->write)
        return file->write(fd, file->data);
    for (size_t done = 0; done < file->bytes;) {
        const struct iovec rest = { (char *)file->data + done, file->bytes - done };
        const ssize_t written = env_pwritev(fd, &rest, 1, done, 0);
        if (written <= 0)
            return written < 0 ? (int)written : -ENOSPC;
        done += (size_t)written;
    }
    return 0;
}

static int parent_sync(const struct small_file *file)
{
    const char *slash = strrchr(file->path, '/');
    char parent[PATH_MAX];

    if (!slash && file->dir != AT_FDCWD)
        return env_fsync(file->dir, false);
    snprintf(parent, sizeof(parent), "%.*s.", slash ? (int)(slash + 1 - file->path) : 0,
             file->path);
    AUTO_FD fd = env_openat(file->dir, parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    return fd < 0 ? fd : env_fsync(fd, false);
}

void small_file_discard(const struct small_file *file)
{
    char name[PATH_MAX];

    if (draft_name(file, name) == 0)
        (void)env_unlinkat(file->dir, name, 0); /* or the next writer removes it */
}

int small_file_stage(const struct small_file *file)
{
    AUTO_FD fd = draft_create(file);

    if (fd < 0)
        return fd;
    int ret = contents_write(fd, file);
    if (ret == 0 && !file->skips_sync)
        ret = env_fsync(fd, false);
    if (ret < 0)
        small_file_discard(file);
    return ret;
}

int small_file_publish(const struct small_file *file)
{
    char name[PATH_MAX];
    const int ret = draft_name(file, name)
                        ?: env_renameat2(file->dir, name, file->dir, file->path, 0);

    if (ret < 0)
        small_file_discard(file);
    return ret;
}

int small_file_replace(const struct small_file *file)
{
    const int ret = small_file_stage(file) ?: small_file_publish(file);

    return ret < 0 || file->skips_sync ? ret : parent_sync(file);
}
