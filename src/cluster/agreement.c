/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/agreement.h"

#include <string.h>

#include "fop/cache_lease.h"

/* Fragments have other attributes than their file. */
static bool is_possible(const struct cluster_view *view)
{
    for_each_brick(i, view->members)
        if (!view->link[i].is_mortar)
            return false;
    return view->members == view->cluster->all && !view->cluster->ops->convert_entry &&
           view->call.pid >= 0;
}

static struct dict *probe_of(const struct dict *xdata)
{
    AUTO(dict) probe = dict_copy(xdata);

    return probe && dict_set_int(probe, CACHE_PROBE_KEY, 1) == 0 ? TAKE(probe) : NULL;
}

int agreement_begin(const struct cluster_view *view, unsigned brick, const struct readdirp_args *in,
                    struct readdirp_reply *out)
{
    AUTO(dict) probe = is_possible(view) ? probe_of(in->xdata) : NULL;
    AUTO(fanout) fan = probe ? fanout_new(&view->call, view->cluster->count) : NULL;
    const struct readdirp_args fill = { .fd = in->fd, .xdata = probe };

    assert(in->offset == 0);
    for_each_brick(i, fan ? view->members & ~BRICK_BIT(brick) : 0) {
        fan->leg[i].call.connection = view->link[i].connection;
        fan->leg[i].call.cover = NULL;
        fanout_start(fan, i, view->cluster->xl->children[i], FOP_READDIRP, &fill);
    }
    int ret = view_send(view, brick, FOP_READDIRP, in, out);
    if (fan)
        fanout_wait(fan);
    return ret;
}

/* A directory's size and number of links depend on the brick's file system. */
static bool is_same_stat(const struct iatt *a, const struct iatt *b, bool has_data)
{
    return gfid_equal(&a->gfid, &b->gfid) && a->mode == b->mode && a->uid == b->uid &&
           a->gid == b->gid && iatt_time_compare(a->mtime, b->mtime) == 0 &&
           iatt_time_compare(a->ctime, b->ctime) == 0 &&
           (S_ISDIR(a->mode) || (a->nlink == b->nlink && (!has_data || a->size == b->size)));
}

static bool has_same_xattrs(const struct dict *wanted, const struct dict *a, const struct dict *b)
{
    const struct dict_value *unused;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(wanted, i, &unused)); i++) {
        const struct dict_value *one = dict_get(a, key), *other = dict_get(b, key);
        if (!one && !other)
            continue;
        if (!one || !other || !one->data || !other->data || one->bytes != other->bytes ||
            memcmp(one->data, other->data, one->bytes) != 0)
            return false;
    }
    return true;
}

static bool brick_confirms(const struct cluster_view *view, unsigned brick, struct inode *dir,
                           const struct dirent_entry *entry, struct dict *probe)
{
    const bool is_dot = strcmp(entry->name, ".") == 0 || strcmp(entry->name, "..") == 0;
    AUTO(inode) inode = is_dot ? inode_find(dir->table, &entry->stat->gfid) : NULL;
    const struct lookup_args in = { .parent = is_dot ? NULL : dir,
                                    .name = is_dot ? NULL : entry->name,
                                    .inode = inode,
                                    .xdata = probe };
    struct lookup_reply out = { 0 };

    if (is_dot && !inode)
        return false;
    const bool is_same = view_send(view, brick, FOP_LOOKUP, &in, &out) >= 0 &&
                         is_same_stat(entry->stat, &out.stat,
                                      view->cluster->data_bricks & BRICK_BIT(brick)) &&
                         has_same_xattrs(probe, entry->dict, out.xdata);
    lookup_reply_fini(&out);
    return is_same;
}

bool agreement_confirms(const struct cluster_view *view, unsigned brick,
                        const struct readdirp_args *in, const struct dirents *entries)
{
    if (!is_possible(view) || !(view->cluster->data_bricks & BRICK_BIT(brick)))
        return false;
    AUTO(dict) probe = probe_of(in->xdata);
    for (const struct dirent_entry *entry = entries->first; probe && entry; entry = entry->next)
        for_each_brick(i, view->members & ~BRICK_BIT(brick))
            if (!brick_confirms(view, i, in->fd->inode, entry, probe))
                return false;
    return probe != NULL;
}
