/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/journal_dir.h"

#include <errno.h>
#include <string.h>

#include "brick/continuity.h"
#include "brick/layout.h"
#include "brick/own_files.h"
#include "fop/keys.h"

/* Equal times tell a file from one that was restored: see brick_file_was_restored. */
static int file_renew(const char *name, void *dir)
{
    return env_utimensat(*(int *)dir, name, NULL, AT_SYMLINK_NOFOLLOW);
}

static int journal_renew(const char *name, void *arg)
{
    const int root = *(int *)arg;

    if (strncmp(name, JOURNAL_DIR_PREFIX, strlen(JOURNAL_DIR_PREFIX)) != 0)
        return 0;
    AUTO_FD dir = own_dir_find(root, name);
    const int ret = dir < 0 ? dir : continuity_rehome(root, dir);
    return ret == -ESTALE ? 0 : ret ?: dir_names_each(dir, file_renew, &dir);
}

int journal_dir_rehome(int root)
{
    AUTO_FD own = env_openat(root, BRICK_OWN_DIR, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC,
                             0);

    return own == -ENOENT ? 0 : own < 0 ? own : dir_names_each(own, journal_renew, &root);
}
