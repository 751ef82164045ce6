/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The top directory of the trash. Its gfid identifies it, whatever its name. */
#include "graph/subdir.h"
#include "xlators/features/trash/io.h"

enum {
    TOP_MODE = 0755
};

/* -EEXIST: something else has the name. Unlike a lookup by gfid, this reaches new bricks. */
static int top_find(const struct trash_io *io, const char *name)
{
    struct iatt stat;

    return trash_lookup(io, &gfid_root, name, &stat)
               ?: gfid_equal(&stat.gfid, &trash_top) ? 0
                                                     : -EEXIST;
}

/* It must inherit neither ACLs nor a set-group-ID bit. */
static int top_create(const struct trash_io *io, const char *name)
{
    const struct iatt wanted = { .gfid = trash_top, .mode = S_IFDIR | TOP_MODE };
    struct iatt stat = wanted;
    const int ret = trash_mkdir(io, &gfid_root, name, &stat);

    if (ret == -EEXIST)
        return top_find(io, name);
    return ret ?: trash_drop_acls(io, &trash_top) ?: trash_setattr(io, &wanted, VALID_MODE);
}

int trash_top_ensure(const struct trash_io *io, const char *name)
{
    char spare[NAME_MAX + 1];
    struct iatt stat;

    if (!io->is_background && subdir_is_mounted(io->xl))
        return trash_lookup(io, &trash_top, "", &stat);
    int ret = top_find(io, name);
    if (ret == -EEXIST) {
        snprintf(spare, sizeof(spare), "%.200s" TRASH_SPARE_SUFFIX, name);
        name = spare;
        ret = top_find(io, name);
    }
    if (ret != -ENOENT)
        return ret;
    ret = trash_lookup(io, &trash_top, "", &stat);
    return trash_is_gone(ret) ? top_create(io, name) : ret;
}
