/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/indexed.h"

#include "cluster/heal/heal_daemon.h"

enum {
    ENTRY_BYTES = 128, /* about what one takes in a reply */
    REPLY_BYTES_MAX = 128 << 10,
};

static struct fd *index_open(struct inode *root, const struct fanout_leg *leg)
{
    gfid_t gfid;

    if (leg->ret < 0 || dict_get_gfid(leg->reply.getxattr.dict, INDEX_PENDING, &gfid) < 0)
        return NULL;
    AUTO(inode) index = inode_get(root->table, &gfid);
    return index ? fd_anonymous(index) : NULL;
}

static int gfids_add(const struct fanout_leg *leg, struct map *gfids)
{
    gfid_t gfid;

    if (leg->ret < 0 || !leg->reply.readdir.eof)
        return leg->ret < 0 ? leg->ret : -E2BIG;
    for (const struct dirent_entry *entry = leg->reply.readdir.entries.first; entry;
         entry = entry->next)
        if (gfid_parse(entry->name, &gfid) == 0 && !map_put(gfids, &gfid, sizeof(gfid)))
            return -ENOMEM;
    return 0;
}

int indexed_read(const struct cluster_view *view, brick_set bricks, uint32_t most,
                 struct map *gfids)
{
    AUTO(inode) root = inode_get(view->cluster->xl->graph->inodes, &gfid_root);
    const struct getxattr_args ask = { .inode = root, .name = INDEX_PENDING };
    const uint32_t bytes = MIN(most * ENTRY_BYTES, (uint32_t)REPLY_BYTES_MAX);
    struct readdir_args in[CLUSTER_BRICKS_MAX];
    const void *args[CLUSTER_BRICKS_MAX];
    const struct cluster_view own = view_as_healer(view);
    int ret = 0;

    for_each_brick(i, bricks)
        if (!view->link[i].is_mortar)
            return -EOPNOTSUPP;
    AUTO(fanout) found = root ? view_fanout(&own, bricks, FOP_GETXATTR, &ask) : NULL;
    if (!found)
        return -ENOMEM;
    for_each_brick(i, bricks) {
        in[i] = (struct readdir_args){ .fd = index_open(root, &found->leg[i]), .size = bytes };
        args[i] = &in[i];
        ret = in[i].fd ? ret : -ENODATA;
    }
    AUTO(fanout) listed = ret < 0 ? NULL : view_fanout_each(&own, bricks, FOP_READDIR, args);
    for_each_brick(i, bricks) {
        ret = ret ?: listed ? gfids_add(&listed->leg[i], gfids) : -ENOMEM;
        fd_unref(in[i].fd);
    }
    return ret;
}
