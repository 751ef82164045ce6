/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Opens a brick's files by gfid, and removes the tables of those that are gone. */
#include <errno.h>
#include <stdio.h>

#include "brick/layout.h"
#include "xlators/features/bitrot/bitrot.h"

/* Its last name may just be going, which moves it to unlink/; or it may be coming back. */
int handle_open(const struct sums_home *home, const gfid_t *gfid, int flags)
{
    char text[UUID_TEXT_SIZE], path[SUMS_PATH_SIZE];
    struct stat st;
    int ret = -ENOENT;

    if (home->avoids_direct_reads)
        flags &= ~O_DIRECT;
    gfid_format(gfid, text);
    for (unsigned tries = 0; tries < 3 && ret == -ENOENT; tries++) {
        if (tries == 1)
            snprintf(path, sizeof(path), BRICK_UNLINK_DIR "/%s", text);
        else
            brick_handle_path(text, path);
        ret = env_fstatat(home->root, path, &st, AT_SYMLINK_NOFOLLOW);
        if (ret == 0 && !S_ISREG(st.st_mode))
            return -ENOENT;
        if (ret == 0)
            ret = env_openat(home->root, path, flags | O_NOFOLLOW | O_NOATIME | O_CLOEXEC, 0);
    }
    return ret;
}

void table_prune_one(const struct sums_home *home, const gfid_t *gfid)
{
    char path[SUMS_PATH_SIZE];
    AUTO_FD fd = handle_open(home, gfid, O_PATH);

    if (fd != -ENOENT)
        return;
    /* Most files have none, and the next scrub tries again. */
    (void)env_unlinkat(home->dir, sums_table_path(gfid, SUMS_TABLE_SUFFIX, path), 0);
    (void)env_unlinkat(home->dir, sums_table_path(gfid, "", path), 0);
}

static int table_prune(const char *name, void *home)
{
    char text[UUID_TEXT_SIZE];
    gfid_t gfid;

    snprintf(text, sizeof(text), "%.*s", UUID_TEXT_SIZE - 1, name);
    if (gfid_parse(text, &gfid) == 0)
        table_prune_one(home, &gfid);
    return 0;
}

void tables_prune(const struct sums_home *home, unsigned first_byte)
{
    char name[SUMS_PATH_SIZE];

    snprintf(name, sizeof(name), "%02x", first_byte);
    AUTO_FD dir = env_openat(home->dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    if (dir >= 0) /* the next pass tries again */
        (void)dir_names_each(dir, table_prune, (void *)(uintptr_t)home);
}
