/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick that has missed a file's rename gets the new name as a second link, and keeps the old
 * one until that directory is healed. Its copy therefore survives the file's deletion, and needs
 * evidence of it: otherwise self-heal may restore it as the victim of an interrupted rename. */
#include <endian.h>

#include "cluster/links.h"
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
                             const char *name, gfid_t *ret_needed)
{
    AUTO(dict) xdata = marks_request(replicate_of(view->cluster), NULL);
    const struct lookup_args in = { .parent = parent, .name = name, .xdata = xdata };
    AUTO(fanout) fan = xdata ? view_fanout(view, view->members, FOP_LOOKUP, &in) : NULL;
    const struct link_counts counts = links_count(fan);
    const brick_set losing = counts.losing, keeping = counts.keeping;

    if (!keeping)
        return fan ? 0 : -ENOMEM;
    if (would_delete_last_source(view, fan, losing, keeping)) {
        *ret_needed = counts.gfid;
        return -EBUSY;
    }

    const uint32_t value = htobe32(losing);
    AUTO(inode) inode = inode_get(parent->table, &counts.gfid);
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
