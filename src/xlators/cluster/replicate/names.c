/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Names on which the bricks disagree. The directory's sources decide what a name means. If they
 * disagree among themselves, the change was never synced, and a name that exists is kept. */
#include <stdlib.h>

#include "core/guards.h"
#include "fop/cluster_keys.h"
#include "fop/path_xattrs.h"
#include "graph/subdir.h"
#include "xlators/cluster/replicate/heal/heal.h"
#include "xlators/cluster/replicate/operations.h"

#define PATH_ATTEMPTS 2 /* the file may be renamed while its path is followed */

brick_set names_same_file(const struct fanout *fan, unsigned child)
{
    const struct iatt *stat = &fan->leg[child].reply.lookup.stat;
    brick_set same = 0;

    for_each_brick(i, legs_succeeded(fan)) {
        const struct iatt *other = &fan->leg[i].reply.lookup.stat;
        if (gfid_equal(&other->gfid, &stat->gfid) && !((other->mode ^ stat->mode) & S_IFMT))
            same |= BRICK_BIT(i);
    }
    return same;
}

unsigned names_newest(const struct fanout *fan, brick_set holders)
{
    unsigned best = bricks_first(holders);

    for_each_brick(i, holders) {
        struct iatt_time a = fan->leg[i].reply.lookup.stat.ctime;
        struct iatt_time b = fan->leg[best].reply.lookup.stat.ctime;
        if (iatt_time_compare(a, b) > 0)
            best = i;
    }
    return best;
}

/* As self-heal decides: an interrupted create has reached only the arbiter. Returns the filled
 * sources that show it, which a snapshot's clients can follow without a repair. */
static brick_set hollow_witnesses(const struct locked_dir *dir, const struct fanout *fan)
{
    const struct cluster *cluster = dir->view->cluster;
    const brick_set holders = legs_succeeded(fan);
    const brick_set filled = cluster->data_bricks & ~cluster->unfilled;

    if (!(holders & ~cluster->data_bricks) || (holders & filled) || !dir->is_dirty ||
        ((holders | legs_absent(fan)) & cluster->all) != cluster->all ||
        !S_ISREG(fan->leg[bricks_first(holders)].reply.lookup.stat.mode))
        return 0;
    return dir->sources & filled;
}

/* The source whose reply counts, or -errno. */
static int find_authority(const struct locked_dir *dir, const struct fanout *fan)
{
    const struct replicate *rep = replicate_of(dir->view->cluster);
    brick_set holders = legs_succeeded(fan) & dir->sources;
    brick_set lacking = legs_absent(fan) & dir->sources;
    const brick_set witnesses = hollow_witnesses(dir, fan);

    if (witnesses)
        return (int)bricks_first(witnesses);
    if (!holders)
        return lacking ? (int)bricks_first(lacking) : legs_error(fan, dir->sources);
    for_each_brick(i, holders)
        if (names_same_file(fan, i) == (names_same_file(fan, i) | holders))
            return (int)i;
    /* Two files under one name. Only under quorum can one of them be an interrupted change. */
    if (rep->quorum_type != QUORUM_AUTO)
        return -EIO;
    for_each_brick(i, holders)
        if (2 * bricks_count(names_same_file(fan, i) & holders) > bricks_count(holders))
            return (int)i;
    return dir->is_dirty ? (int)names_newest(fan, holders) : -EIO;
}

/* An entry without a gfid gets that of its other copies, or a new one. */
static struct fanout *look_up(const struct locked_dir *dir, const char *name)
{
    struct lookup_args in = { .parent = dir->inode, .name = name };
    AUTO(fanout) fan = view_fanout(dir->view, dir->view->members, FOP_LOOKUP, &in);
    brick_set holders = legs_succeeded(fan);

    if (!legs_failed_with(fan, -ENODATA))
        return TAKE(fan);
    AUTO(dict) xdata = gfid_request();
    if (!xdata || (holders &&
                   dict_set_gfid(xdata, "gfid-req",
                                 &fan->leg[names_newest(fan, holders)].reply.lookup.stat.gfid) < 0))
        return NULL;
    in.xdata = xdata;
    return view_fanout(dir->view, dir->view->members, FOP_LOOKUP, &in);
}

/* The same, after an interrupted rename of the name's file has been decided. */
static struct fanout *look_up_settled(const struct locked_dir *dir, const char *name)
{
    AUTO(fanout) fan = look_up(dir, name);
    const int source = fan && dir->is_dirty ? find_authority(dir, fan) : -ENOENT;

    if (source < 0 || fan->leg[source].ret < 0 ||
        bricks_within(dir->sources & dir->view->members, names_same_file(fan, (unsigned)source)) ||
        heal_renamed_name(dir, name, (unsigned)source) == 0)
        return TAKE(fan);
    return look_up(dir, name);
}

int names_reconcile(const struct locked_dir *dir, const char *name, brick_set *ret_agreeing)
{
    AUTO(fanout) fan = look_up_settled(dir, name);
    int ret = fan ? find_authority(dir, fan) : -ENOMEM;
    char gfid[UUID_TEXT_SIZE];

    if (ret == -EIO) {
        guards_count(GUARD_NO_CURRENT_COPY);
        log_error(dir->view->cluster->xl, ret, "cannot decide which file '%s' in gfid %s is", name,
                  gfid_format(&dir->inode->gfid, gfid));
    }
    if (ret < 0)
        return ret;
    unsigned source = (unsigned)ret;
    *ret_agreeing = fan->leg[source].ret < 0 ? legs_absent(fan) : names_same_file(fan, source);
    for_each_brick(i, dir->view->members & ~*ret_agreeing)
        if (heal_name(dir, name, source, BRICK_BIT(i)) == 0)
            *ret_agreeing |= BRICK_BIT(i);
    return 0;
}

/* The caller frees it. NULL unless some bricks have the inode under a name and others lack it. */
static char *path_of_partial(struct replicate *rep, struct inode *inode, bool *ret_is_parked)
{
    struct cluster_view view = view_internal(&rep->cluster, PID_SELF_HEAL);
    const struct getxattr_args in = { .inode = inode, .name = GFID_PATH_XATTR };
    AUTO(fanout) fan = view_fanout(&view, view.members, FOP_GETXATTR, &in);

    *ret_is_parked = false;
    for_each_brick(i, legs_absent(fan) ? legs_succeeded(fan) : 0) {
        const char *path = dict_get_str(fan->leg[i].reply.getxattr.dict, GFID_PATH_XATTR);
        if (!path || path[0] != '/')
            continue;
        /* A parked copy is what a stale brick has left of a deleted file. */
        *ret_is_parked = heal_path_is_parked(path);
        if (!*ret_is_parked)
            return strdup(path);
    }
    return NULL;
}

/* -ESTALE if the path does not lead to the inode. */
static int path_follow(struct replicate *rep, char *path, struct inode *inode)
{
    struct call call = { .pid = PID_SELF_HEAL };
    gfid_t gfid;

    path = subdir_walk_begin(rep->cluster.xl, path, &gfid);
    if (!path)
        return -ESTALE;
    for (const char *name; (name = strtok_r(path, "/", &path));) {
        AUTO(inode) parent = inode_get(inode->table, &gfid);
        const struct lookup_args in = { .parent = parent, .name = name };
        struct lookup_reply out = { 0 };
        int ret = parent ? replicate_lookup_name(rep, &call, &in, true, &out) : -ENOMEM;
        gfid = out.stat.gfid;
        lookup_reply_fini(&out);
        if (ret < 0)
            return error_is_absent(ret) ? -ESTALE : ret;
    }
    return gfid_equal(&gfid, &inode->gfid) ? 0 : -ESTALE;
}

bool names_restore(struct replicate *rep, struct inode *inode)
{
    bool is_parked;
    AUTO_FREE char *path = path_of_partial(rep, inode, &is_parked);

    return path && path_follow(rep, path, inode) == 0;
}

int names_check_partial(struct replicate *rep, struct inode *inode)
{
    for (unsigned attempt = 0; attempt < PATH_ATTEMPTS; attempt++) {
        bool is_parked;
        AUTO_FREE char *path = path_of_partial(rep, inode, &is_parked);
        if (!path)
            return is_parked ? -ESTALE : 0;
        int ret = path_follow(rep, path, inode);
        if (ret != -ESTALE)
            return ret;
    }
    return -ESTALE;
}

bool names_is_stranded(struct replicate *rep, struct inode *inode)
{
    bool is_parked;
    AUTO_FREE char *path = inode ? path_of_partial(rep, inode, &is_parked) : NULL;

    if (!path || path_follow(rep, path, inode) == -ESTALE)
        return false;
    const struct cluster_view view = view_internal(&rep->cluster, PID_SELF_HEAL);
    const struct stat_args in = { .inode = inode };
    AUTO(fanout) fan = view_fanout(&view, view.members, FOP_STAT, &in);

    return legs_succeeded(fan) && !cluster_is_quorum(&rep->cluster, legs_succeeded(fan));
}
