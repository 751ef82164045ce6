/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/names/mount_points.h"

#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "xlators/mount/fuse/state/inode_state.h"

struct search {
    const struct request *req;
    const char *name;
    bool is_mounted;
    uint64_t key;
    struct iatt stat;
};

uint64_t mount_point_key(const struct request *req, const char *name)
{
    return XXH3_64bits_withSeed(name, strlen(name), req->in.nodeid);
}

/* Only the last component is compared, because the caller's path is not known. */
static void mounts_search_hop(void *arg)
{
    struct search *search = arg;
    char text[2 * PATH_MAX];
    struct mntent mount;

    snprintf(text, sizeof(text), "/proc/%u/mounts", search->req->in.pid);
    FILE *table = setmntent(text, "re");
    if (!table)
        return;
    while (!search->is_mounted && getmntent_r(table, &mount, text, sizeof(text)))
        search->is_mounted = strcmp(basename(mount.mnt_dir), search->name) == 0;
    endmntent(table);
}

/* An open file is left out: an old size would cut its cached pages. */
static void inode_compare(struct inode *inode, void *arg)
{
    struct search *search = arg;
    const struct inode_state *state = slot_get(&inode->slots, search->req->fuse->xl);

    if (!state || state->names.name_key != search->key || !inode->lookups || state->pages.opens)
        return;
    HOLD(&inode->slots.mutex);
    search->stat = (struct iatt){ .gfid = inode->gfid,
                                  .ino = gfid_ino(&inode->gfid),
                                  .mode = state->names.last.mode,
                                  .uid = state->names.last.uid,
                                  .gid = state->names.last.gid,
                                  .size = state->names.last.size,
                                  .nlink = 1 };
}

bool mount_point_find(const struct request *req, const char *name, struct iatt *ret_stat)
{
    struct search search = { req, name, .key = mount_point_key(req, name) };

    hop(pool_default(), mounts_search_hop, &search);
    if (search.is_mounted) /* too rare for an index, which every LOOKUP would pay for */
        inode_table_each(req->fuse->xl->graph->inodes, inode_compare, &search);
    *ret_stat = search.stat;
    return search.stat.mode != 0;
}
