/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick that has missed a file's rename gets the new name as a second link, and keeps the old
 * one until that directory is healed. Its copy therefore survives the file's deletion, and needs
 * evidence of it: otherwise self-heal may restore it as the victim of an interrupted rename. */
#include <endian.h>

#include "fop/keys.h"
#include "xlators/cluster/replicate/operations.h"

/* The further link may also be one that a majority has made, and `losing` has missed. */
static bool would_delete_last_source(const struct cluster_view *view, const struct fanout *fan,
                                     brick_set losing, brick_set keeping)
{
    const struct cluster *cluster = view->cluster;
    const brick_set others = keeping | (cluster->all & ~view->members);
    struct marks marks;

    marks_from_replies(replicate_of(view->cluster), fan, &marks);
    const brick_set stale = marks_blamed(&marks, MARK_DATA) | marks_demoted(&marks, MARK_DATA);
    return 2 * bricks_count(others) > cluster->count && !(others & cluster->data_bricks & ~stale) &&
           (losing & cluster->data_bricks & ~stale);
}

int stale_links_note_removal(const struct cluster_view *view, struct inode *parent,
                             const char *name)
{
    AUTO(dict) xdata = marks_request(replicate_of(view->cluster), NULL);
    const struct lookup_args in = { .parent = parent, .name = name, .xdata = xdata };
    AUTO(fanout) fan = xdata ? view_fanout(view, view->members, FOP_LOOKUP, &in) : NULL;
    brick_set losing = 0;

    for_each_brick(i, legs_succeeded(fan)) {
        const struct iatt *stat = &fan->leg[i].reply.lookup.stat;
        losing |= !S_ISDIR(stat->mode) && stat->nlink == 1 ? BRICK_BIT(i) : 0;
    }
    const brick_set keeping = losing ? names_same_file(fan, bricks_first(losing)) & ~losing : 0;
    if (!keeping)
        return fan ? 0 : -ENOMEM;
    if (would_delete_last_source(view, fan, losing, keeping)) {
        log_warn(view->cluster->xl, 0,
                 "'%s' cannot be removed until it is healed: only its stale copies have its other "
                 "name",
                 name);
        return -EBUSY;
    }

    const gfid_t *gfid = &fan->leg[bricks_first(keeping)].reply.lookup.stat.gfid;
    const uint32_t value = htobe32(losing);
    AUTO(inode) inode = inode_get(parent->table, gfid);
    AUTO(dict) xattrs = dict_new();
    if (inode && xattrs && dict_set_bytes(xattrs, REMOVED_FROM_XATTR, &value, sizeof(value)) == 0)
        fanout_free(view_fanout(view, keeping, FOP_SETXATTR,
                                &(struct setxattr_args){ .inode = inode, .dict = xattrs }));
    return 0;
}

brick_set stale_links_removed_from(const struct dict *xattrs)
{
    const struct dict_value *stored = dict_get(xattrs, REMOVED_FROM_XATTR);
    uint32_t value = 0;

    if (stored && stored->data && stored->bytes == sizeof(value))
        memcpy(&value, stored->data, sizeof(value));
    return be32toh(value);
}
