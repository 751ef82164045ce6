/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/subdir.h"

#include <errno.h>
#include <string.h>

#include "fop/shard_names.h"
#include "fop/trash.h"

/* Without a leading slash; empty for the whole volume. */
static const char *subdir_of(const struct xlator *xl)
{
    while (xl->child_count > 0)
        xl = xl->children[0];
    const char *subdir = option_set_get(&xl->options, "subdir-mount");
    return subdir ? subdir + strspn(subdir, "/") : "";
}

bool subdir_is_mounted(const struct xlator *xl)
{
    return *subdir_of(xl);
}

static char *path_below(char *path, const char *directory)
{
    for (;;) {
        path += strspn(path, "/");
        directory += strspn(directory, "/");
        const size_t bytes = strcspn(directory, "/");
        if (bytes == 0)
            return path;
        if (strcspn(path, "/") != bytes || memcmp(path, directory, bytes) != 0)
            return NULL;
        path += bytes;
        directory += bytes;
    }
}

char *subdir_walk_begin(const struct xlator *xl, char *path, gfid_t *ret_start)
{
    char *rest = path ? path_below(path, subdir_of(xl)) : NULL;

    *ret_start = gfid_root;
    if (rest || !path)
        return rest;
    for (const struct xlator *above = xl; above->parent_count > 0;) {
        above = above->parents[0];
        const char *trash = option_set_get(&above->options, "trash-dir");
        if (trash && (rest = path_below(path, trash))) {
            *ret_start = trash_top;
            return rest;
        }
    }
    rest = path_below(path, SHARD_DIR_NAME);
    return rest && gfid_parse(SHARD_DIR_GFID, ret_start) == 0 ? rest : NULL;
}

static subdir_fetch_fn *fetcher;

void subdir_set_fetcher(subdir_fetch_fn *fetch)
{
    fetcher = fetch;
}

int subdir_fetch(const char *path)
{
    return fetcher ? fetcher(path) : -ENOENT;
}
