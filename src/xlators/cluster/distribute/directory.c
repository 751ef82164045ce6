/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reading a directory's attributes and layout from all subvolumes. */
#include "xlators/cluster/distribute/directory.h"

#include <stdlib.h>
#include <xxhash.h>

#include "fop/keys.h"
#include "fop/path_xattrs.h"

void dir_view_fini(struct dir_view *view)
{
    fanout_free(TAKE(view->fan));
    layout_unref(TAKE(view->layout));
    inode_unref(TAKE(view->inode));
}

static void keep_later(struct iatt_time *time, struct iatt_time other)
{
    if (iatt_time_compare(other, *time) > 0)
        *time = other;
}

void dht_merge_times(struct iatt *stat, const struct iatt *other)
{
    keep_later(&stat->atime, other->atime);
    keep_later(&stat->mtime, other->mtime);
    keep_later(&stat->ctime, other->ctime);
}

static struct dict *view_request(const struct dict *xdata, const gfid_t *gfid)
{
    AUTO(dict) request = dict_copy(xdata);

    if (!request || dict_set_uint(request, LAYOUT_XATTR, LAYOUT_BYTES) < 0 ||
        dict_set_uint(request, MDS_XATTR, 4) < 0 ||
        dict_set_uint(request, COMMIT_HASH_XATTR, 4) < 0 ||
        dict_set_uint(request, MIGRATION_SUPPORT_KEY, 1) < 0)
        return NULL;
    /* A directory that was made by hand on several bricks must get the same gfid on each. */
    if (gfid && dict_get(xdata, DHT_GFID_KEY) && dict_set_gfid(request, DHT_GFID_KEY, gfid) < 0)
        return NULL;
    return TAKE(request);
}

static bool has_dir(const struct fanout_leg *leg, const gfid_t *gfid)
{
    const struct iatt *stat = &leg->reply.lookup.stat;

    return leg->ret >= 0 && S_ISDIR(stat->mode) && (!gfid || gfid_equal(&stat->gfid, gfid));
}

static int first_with_dir(const struct fanout *fan, const gfid_t *gfid)
{
    int error = -ESTALE;

    for (uint32_t i = 0; i < fan->count; i++) {
        if (has_dir(&fan->leg[i], gfid))
            return (int)i;
        if (fan->leg[i].ret < 0 && !dht_is_absent(fan->leg[i].ret))
            error = fan->leg[i].ret;
        else if (fan->leg[i].ret >= 0 && !gfid)
            error = -ENOTDIR;
    }
    return error;
}

static void note_commit_hash(struct dht *dht, const struct fanout *fan)
{
    uint32_t hash = 0;

    for (uint32_t i = 0; i < fan->count && hash == 0; i++) {
        const char *text = dict_get_str(fan->leg[i].reply.lookup.xdata, COMMIT_HASH_XATTR);
        if (text)
            hash = (uint32_t)strtoul(text, NULL, 10);
    }
    dht->commit_hash = hash;
    dht->knows_commit_hash = true;
}

/* A subvolume that is down keeps the range that it was last seen with. */
static void read_ranges(struct dht *dht, struct dir_view *view)
{
    AUTO(layout) old = dht_cached_layout(dht, view->inode);
    struct layout *layout = view->layout;

    layout->generation = dht->generation;
    layout->is_settled = true;
    for (uint32_t i = 0; i < dht->count; i++) {
        const struct fanout_leg *leg = &view->fan->leg[i];
        struct range *range = &layout->range[i];
        if (has_dir(leg, &view->inode->gfid)) {
            *range = range_decode(dict_get(leg->reply.lookup.xdata, LAYOUT_XATTR));
            layout->is_settled &= range->state == RANGE_SET && range->commit == dht->commit_hash;
            dht->subvol[i]->has_extensions = dict_get(leg->reply.lookup.xdata,
                                                      MIGRATION_SUPPORT_KEY);
        } else if (leg->ret >= 0 || dht_is_absent(leg->ret)) {
            range->state = RANGE_MISSING;
        } else if (old) {
            *range = old->range[i];
            range->state = RANGE_UNKNOWN;
        }
    }
}

/* The subvolume with the mds xattr. Without one it is the first that has a layout, so that a new
 * brick never decides. */
static int find_authority(const struct dir_view *view)
{
    const struct layout *layout = view->layout;
    bool is_root = gfid_is_root(&view->inode->gfid);

    for (uint32_t i = 0; i < layout->count && !is_root; i++)
        if (range_has_dir(&layout->range[i]) &&
            dict_get(view->fan->leg[i].reply.lookup.xdata, MDS_XATTR))
            return (int)i;
    if (!is_root && layout_count(layout, RANGE_UNKNOWN) > 0)
        return -1;
    for (uint32_t i = 0; i < layout->count; i++) {
        if (layout->range[i].state == RANGE_UNKNOWN)
            return -1;
        if (layout->range[i].state == RANGE_SET)
            return (int)i;
    }
    return (int)view->best;
}

static void merge(struct dir_view *view)
{
    struct layout *layout = view->layout;

    layout->authority = find_authority(view);
    if (layout->authority >= 0)
        view->best = (uint32_t)layout->authority;
    view->stat = view->fan->leg[view->best].reply.lookup.stat;
    for (uint32_t i = 0; i < layout->count; i++)
        if (layout->range[i].state == RANGE_SET)
            dht_merge_times(&view->stat, &view->fan->leg[i].reply.lookup.stat);
}

static int learn_commit_hash(struct dht *dht, const struct dir_view *view)
{
    if (gfid_is_root(&view->inode->gfid))
        note_commit_hash(dht, view->fan);
    if (dht->knows_commit_hash)
        return 0;
    AUTO(inode) root = inode_get(dht->xl->graph->inodes, &gfid_root);
    DIR_VIEW root_view = { 0 };
    return root ? dht_dir_read(dht, root, &root_view) : -ENOMEM;
}

int dht_dir_view(struct dht *dht, struct call *call, const struct lookup_args *in,
                 const gfid_t *gfid, struct dir_view *view)
{
    AUTO(dict) xdata = view_request(in->xdata, gfid);
    struct lookup_args args = *in;
    DIR_VIEW fresh = { .layout = layout_new(dht->count) };

    args.xdata = xdata;
    fresh.fan = xdata && fresh.layout ? dht_broadcast(dht, call, FOP_LOOKUP, &args) : NULL;
    int ret = fresh.fan ? first_with_dir(fresh.fan, gfid) : -ENOMEM;
    if (ret < 0)
        return ret;
    fresh.best = (uint32_t)ret;
    fresh.inode = inode_get(dht->xl->graph->inodes, &fresh.fan->leg[ret].reply.lookup.stat.gfid);
    ret = fresh.inode ? learn_commit_hash(dht, &fresh) : -ENOMEM;
    if (ret < 0)
        return ret;
    fresh.inode->type = S_IFDIR;
    read_ranges(dht, &fresh);
    merge(&fresh);
    dht_cache_layout(dht, fresh.inode, fresh.layout);
    struct dir_view old = *view;
    *view = fresh;
    fresh = old;
    return 0;
}

int dht_dir_read(struct dht *dht, struct inode *dir, struct dir_view *view)
{
    const struct lookup_args args = { .inode = dir, .name = "" };
    struct call admin = dht_admin();

    return dht_dir_view(dht, &admin, &args, gfid_is_root(&dir->gfid) ? &gfid_root : NULL, view);
}

static int add_ctime_digest(const struct dir_view *view, struct dict **xdata)
{
    uint64_t digest = 0;

    for (uint32_t i = 0; i < view->layout->count; i++) {
        const struct iatt_time *ctime = &view->fan->leg[i].reply.lookup.stat.ctime;
        if (view->layout->range[i].state == RANGE_SET &&
            (ctime->sec != view->stat.ctime.sec || ctime->nsec != view->stat.ctime.nsec))
            digest += XXH64(&ctime->sec, sizeof(ctime->sec), ctime->nsec);
    }
    if (digest == 0)
        return 0;
    AUTO(dict) old = TAKE(*xdata);
    *xdata = dict_copy(old);
    return *xdata ? dict_set_uint(*xdata, CTIME_DIGEST_KEY, digest >> 32) : -ENOMEM;
}

int dht_dir_lookup(struct dht *dht, struct call *call, const struct lookup_args *in,
                   const gfid_t *gfid, struct lookup_reply *out)
{
    DIR_VIEW view = { 0 };

    if (in->name && in->name[0] && dht_dir_is_displaced(dht, in->parent, in->name, gfid))
        return -ENOENT;
    int ret = dht_dir_view(dht, call, in, gfid, &view);
    if (ret < 0)
        return ret;
    struct dict *xdata = view.fan->leg[view.best].reply.lookup.xdata;
    AUTO(dict) requested = xdata ? dict_ref(xdata) : NULL;
    ret = dht_dir_repair(dht, call, in, &view);
    if (ret >= 0)
        ret = add_ctime_digest(&view, &requested);
    if (ret < 0)
        return ret;
    out->stat = view.stat;
    out->xdata = TAKE(requested);
    return 0;
}

int dht_layout_get(struct dht *dht, struct inode *dir, bool refresh, struct layout **ret_layout)
{
    const struct lookup_args args = { .inode = dir, .name = "" };
    struct call admin = dht_admin();
    DIR_VIEW view = { 0 };

    *ret_layout = refresh ? NULL : dht_cached_layout(dht, dir);
    if (*ret_layout)
        return 0;
    int ret = dht_dir_read(dht, dir, &view);
    if (ret == 0)
        ret = dht_dir_repair(dht, &admin, &args, &view);
    if (ret == 0)
        *ret_layout = TAKE(view.layout);
    return ret;
}

int dht_layout_error(struct dht *dht, const struct inode *dir)
{
    char gfid[UUID_TEXT_SIZE];

    if (!dht_all_up(dht))
        return -ENOTCONN;
    log_error(dht->xl, 0,
              "directory %s has no valid layout and this client cannot store one: run "
              "'gluster volume rebalance VOLUME fix-layout start'",
              gfid_format(&dir->gfid, gfid));
    return -EIO;
}

char *dht_dir_path(struct subvol *subvol, struct inode *dir)
{
    const struct getxattr_args args = { .inode = dir, .name = ANCESTRY_PATH_XATTR };
    DHT_REPLY(getxattr) reply = { 0 };
    struct call admin = dht_admin();

    if (gfid_is_root(&dir->gfid))
        return strdup("/");
    if (fop_getxattr(subvol->xl, &admin, &args, &reply) < 0)
        return NULL;
    const char *path = dict_get_str(reply.dict, ANCESTRY_PATH_XATTR);
    if (!path || path[0] != '/' || !path[1])
        return NULL;
    size_t bytes = strlen(path);
    return strndup(path, bytes - (path[bytes - 1] == '/'));
}
