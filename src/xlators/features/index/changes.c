/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* entry-changes/<gfid of a directory>/<name>: the names that changed while a replica was away, so
 * that heal need not compare whole directories. */
#include <errno.h>
#include <limits.h>
#include <string.h>

#include "brick/dir_reader.h"
#include "core/env.h"
#include "xlators/features/index/index.h"

int changes_open(const struct kind *kind, const gfid_t *directory)
{
    char text[UUID_TEXT_SIZE];

    return env_openat(kind->dir, gfid_format(directory, text),
                      O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
}

int changes_add(struct xlator *xl, struct kind *kind, const gfid_t *directory, const char *name)
{
    char text[UUID_TEXT_SIZE];

    if (!name_is_entry(name))
        return -EINVAL;
    int ret = env_mkdirat(kind->dir, gfid_format(directory, text), 0600);
    if (ret < 0 && ret != -EEXIST)
        return ret;
    AUTO_FD dir = changes_open(kind, directory);
    return dir < 0 ? dir : kind_link_at(xl, kind, dir, name);
}

int changes_remove(const struct kind *kind, const gfid_t *directory, const char *name)
{
    if (!name_is_entry(name))
        return -EINVAL;
    AUTO_FD dir = changes_open(kind, directory);
    int ret = dir < 0 ? dir : env_unlinkat(dir, name, 0);
    return ret == -ENOENT ? 0 : ret;
}

int changes_sync(const struct kind *kind, const gfid_t *directory)
{
    AUTO_FD dir = changes_open(kind, directory);
    int ret = dir < 0 ? dir : env_fsync(dir, false);

    return ret < 0 ? ret : env_fsync(kind->dir, false);
}

static int remove_names(int dir)
{
    struct dir_reader reader = { .fd = dir };
    int ret = 0;

    for (const struct dirent64 *entry; ret == 0 && (entry = dir_reader_next(&reader));)
        ret = env_unlinkat(dir, entry->d_name, 0);
    return ret ?: reader.error;
}

int changes_purge(const struct kind *kind, const gfid_t *directory)
{
    char text[UUID_TEXT_SIZE];
    AUTO_FD dir = changes_open(kind, directory);

    if (dir < 0)
        return dir == -ENOENT ? 0 : dir;
    int ret = remove_names(dir);
    return ret < 0 ? ret : env_unlinkat(kind->dir, gfid_format(directory, text), AT_REMOVEDIR);
}
