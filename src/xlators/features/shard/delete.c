/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Deletes the blocks of a file that has lost its last name (spec/disk.md 4).
 *
 *     unlink:   lock the marker's name, create /.shard/.remove_me/<gfid>, sync, unlink, unlock
 *     deleter:  a name leads to the file: drop the marker.  It is still open: try later.
 *               It is gone, also on disk: remove the blocks, then the marker. All under the lock.
 *
 * A marker outlives a crash, and any client finishes the work.
 *
 * Every brick must confirm that the file is gone, because one that is away may bring its name back.
 * It cannot once the removal is synced, which records that it has missed it. So an unlink that
 * finds a brick away also syncs the directory, and makes the marker *final*: a quorum will do. */
#include <errno.h>
#include <stdlib.h>

#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "fop/path_xattrs.h"
#include "fop/write_flags.h"
#include "graph/subdir.h"
#include "xlators/features/shard/shard.h"

enum {
    XATTROP_SET = 4,
    MARKER_FINAL = S_IRUSR, /* in its mode */
};
enum {
    ENTRYLK_LOCK,
    ENTRYLK_UNLOCK,
    ENTRYLK_TRY
};

struct found {
    gfid_t gfid;
    uint32_t nlink, mode;
    struct shard_layout layout; /* its size covers all blocks */
};

static int find(struct shard_op *op, const struct lookup_args *in, struct found *ret_found)
{
    struct lookup_reply out = { 0 };
    struct shard_layout layout = { 0 };
    int ret = shard_call(op, FOP_LOOKUP, in, &out);

    *ret_found = (struct found){ .gfid = out.stat.gfid,
                                 .nlink = out.stat.nlink,
                                 .mode = out.stat.mode };
    if (ret >= 0 && S_ISREG(out.stat.mode))
        ret = shard_layout_read(out.xdata, &layout);
    ret_found->layout = (struct shard_layout){ .block_size = layout.block_size,
                                               .size = shard_extent(&layout),
                                               .sectors = layout.sectors };
    lookup_reply_fini(&out);
    return ret;
}

static int find_name(struct shard_op *op, struct inode *parent, const char *name,
                     struct found *ret_found)
{
    const struct lookup_args in = {
        .parent = parent,
        .name = name,
        .xdata = op->shard->layout_request,
    };

    return find(op, &in, ret_found);
}

/* Also finds a file that has no name but is open on some client. */
static int find_gfid(struct shard_op *op, const gfid_t *gfid, struct found *ret_found)
{
    AUTO(inode) inode = inode_get(op->xl->graph->inodes, gfid);
    AUTO(dict) xdata = shard_layout_request(NULL);

    if (!inode || !xdata || dict_set_uint(xdata, "unlinked-lookup", 1) < 0 ||
        (op->has_discarded && dict_set_int(xdata, DISCARDED_KEY, 1) < 0))
        return -ENOMEM;
    return find(op, &(struct lookup_args){ .inode = inode, .name = "", .xdata = xdata }, ret_found);
}

static int marker_lock(struct shard_op *op, const gfid_t *gfid, uint32_t cmd)
{
    char name[UUID_TEXT_SIZE];
    struct entrylk_args in = {
        .cmd = cmd,
        .type = RANGE_WRITE,
        .name = gfid_format(gfid, name),
        .domain = op->xl->name,
    };
    int ret = shard_dir_get(op, SHARD_MARKERS, true, &in.inode);

    if (cmd != ENTRYLK_UNLOCK)
        shard_set_owner(op);
    return ret < 0 ? ret : shard_call(op, FOP_ENTRYLK, &in, NULL);
}

static void marker_unlock(struct shard_op *op, const gfid_t *gfid)
{
    (void)marker_lock(op, gfid, ENTRYLK_UNLOCK); /* else it ended with the connection */
}

static int marker_set_mode(struct shard_op *op, const struct found *marker, uint32_t mode)
{
    AUTO(inode) inode = inode_get(op->xl->graph->inodes, &marker->gfid);
    const struct setattr_args in = { .inode = inode,
                                     .stat.mode = S_IFREG | mode,
                                     .valid = VALID_MODE };

    return inode ? shard_call(op, FOP_SETATTR, &in, NULL) : -ENOMEM;
}

static int marker_make_final(struct shard_op *op, const char *name)
{
    struct found marker;
    const int ret = find_name(op, op->shard->dirs[SHARD_MARKERS], name, &marker);

    return ret < 0 ? ret : marker_set_mode(op, &marker, MARKER_FINAL);
}

static int marker_raise(struct shard_op *op, const char *name, const struct shard_layout *layout)
{
    struct found marker;
    int ret = find_name(op, op->shard->dirs[SHARD_MARKERS], name, &marker);

    if (ret >= 0 && (marker.mode & MARKER_FINAL)) /* that was about an earlier name */
        ret = marker_set_mode(op, &marker, 0);
    if (ret < 0 || marker.layout.size >= layout->size)
        return ret;
    AUTO(inode) inode = inode_get(op->xl->graph->inodes, &marker.gfid);
    AUTO(dict) dict = dict_new();
    const struct xattrop_args in = { .inode = inode, .op = XATTROP_SET, .dict = dict };
    ret = inode ? shard_layout_write(dict, layout) : -ENOMEM;
    return ret < 0 ? ret : shard_call(op, FOP_XATTROP, &in, NULL);
}

int shard_marker_put(struct shard_op *op, const gfid_t *gfid, const struct shard_layout *layout)
{
    char name[UUID_TEXT_SIZE];
    AUTO(dict) xdata = gfid_request();
    struct mknod_args in = { .name = gfid_format(gfid, name), .mode = S_IFREG, .xdata = xdata };
    int ret = shard_layout_write(xdata, layout);

    if (ret == 0)
        ret = dict_set_str(xdata, "glusterfs-internal-fop", "yes"); /* may use the reserve */
    if (ret == 0)
        ret = shard_dir_get(op, SHARD_MARKERS, true, &in.parent);
    if (ret == 0)
        ret = shard_call(op, FOP_MKNOD, &in, NULL);
    return ret == -EEXIST ? marker_raise(op, name, layout) : ret;
}

static int marker_remove(struct shard_op *op, const char *name)
{
    const struct unlink_args in = { .parent = op->shard->dirs[SHARD_MARKERS], .name = name };
    int ret = shard_call(op, FOP_UNLINK, &in, NULL);

    return shard_is_gone(ret) ? 0 : ret;
}

int shard_check_gone(struct shard_op *op, const gfid_t *gfid)
{
    struct found base;
    const int ret = find_gfid(op, gfid, &base);

    return shard_is_gone(ret) ? 0 : ret < 0 ? ret : -EBUSY;
}

/* A file that a power cut brought back must find its blocks. Its directory is unknown, so all
 * bricks commit their metadata. Those that ignore the key only sync a later change.
 * -EBUSY: the file has come back already. */
static int removal_commit(struct shard_op *op, const gfid_t *gfid)
{
    struct inode *dir;
    int ret = shard_dir_get(op, SHARD_MARKERS, false, &dir);

    if (ret == -ENOENT)
        ret = shard_dir_get(op, SHARD_BLOCKS, false, &dir);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    AUTO(dict) xdata = dict_new();
    const struct setattr_args touch = {
        .inode = dir,
        .stat.atime.sec = env_wallclock().tv_sec,
        .valid = VALID_ATIME,
        .xdata = xdata,
    };
    ret = xdata ? dict_set_int(xdata, SYNC_KEY, 1) : -ENOMEM;
    ret = ret ?: shard_call(op, FOP_SETATTR, &touch, NULL);
    if (ret >= 0)
        ret = shard_dir_sync(op, dir);
    return ret < 0 ? ret : shard_check_gone(op, gfid);
}

static int blocks_delete(struct shard_op *op, const gfid_t *gfid, const struct shard_layout *layout)
{
    AUTO(inode) inode = inode_find(op->xl->graph->inodes, gfid);
    const struct shard_file *file = inode ? slot_get(&inode->slots, op->xl) : NULL;
    /* A marker without a layout, which heal is still filling in, says nothing about the size. */
    uint64_t last = layout->block_size ? shard_last_index(layout->size, layout->block_size)
                                       : INT64_MAX;
    uint64_t sectors;
    int ret = removal_commit(op, gfid);

    if (ret < 0)
        return ret;
    if (file)
        shard_blocks_forget(op->shard, file, 0);
    return shard_blocks_remove(op, gfid, 1, last, &sectors);
}

/* There was no space for a marker, and removing files must work then most of all. */
static void delete_unmarked(struct shard_op *op, const struct found *victim)
{
    char gfid[UUID_TEXT_SIZE];
    struct found base = { 0 };
    int ret = find_gfid(op, &victim->gfid, &base);

    if (shard_is_gone(ret))
        ret = blocks_delete(op, &victim->gfid, &victim->layout);
    else if (base.nlink == 0)
        ret = shard_marker_put(op, &victim->gfid, &victim->layout);
    if (ret < 0)
        log_warn(op->xl, ret, "cannot free the blocks of a removed file: /.shard/%s.* remain",
                 gfid_format(&victim->gfid, gfid));
}

/* Under the lock, of two clients that remove the last two names one sees a single link. */
static int mark_if_last(struct shard_op *op, const gfid_t *gfid, bool *ret_is_last)
{
    struct found base = { 0 };
    int ret = find_gfid(op, gfid, &base);

    if (ret < 0 || base.nlink > 1)
        return ret;
    *ret_is_last = true;
    ret = shard_marker_put(op, gfid, &base.layout);
    if (ret >= 0) /* after a failure, a power cut could at worst leave the blocks behind */
        (void)shard_dir_sync(op, op->shard->dirs[SHARD_MARKERS]);
    return ret;
}

/* A replica that missed the unlink still has the file by gfid, but its name is not found. */
static bool is_reachable(struct shard_op *op, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(op->xl->graph->inodes, gfid);
    const struct getxattr_args in = { .inode = inode, .name = GFID_PATH_XATTR };
    struct getxattr_reply out = { 0 };
    int ret = inode ? shard_call(op, FOP_GETXATTR, &in, &out) : -ENOMEM;
    const char *text = ret < 0 ? NULL : dict_get_str(out.dict, GFID_PATH_XATTR);
    AUTO_FREE char *path = text && text[0] == '/' ? strdup(text) : NULL;
    struct found at = { 0 };

    getxattr_reply_fini(&out);
    for (char *rest = subdir_walk_begin(op->xl, path, &at.gfid); rest && ret >= 0;) {
        AUTO(inode) parent = inode_get(op->xl->graph->inodes, &at.gfid);
        ret = parent ? find_name(op, parent, strsep(&rest, "/"), &at) : -ENOMEM;
    }
    return ret >= 0 && gfid_equal(&at.gfid, gfid);
}

/* -EBUSY: the file is open. If a name leads to it, its unlink has failed. */
static int marker_settle(struct shard_op *op, const char *name, const gfid_t *gfid)
{
    struct found base = { 0 }, marker;
    int ret = find_name(op, op->shard->dirs[SHARD_MARKERS], name, &marker);

    if (ret < 0)
        return ret == -ENOENT ? 0 : ret; /* another client has finished it */
    op->has_discarded |= (marker.mode & MARKER_FINAL) != 0;
    ret = find_gfid(op, gfid, &base);
    if (ret >= 0)
        return base.nlink > 0 && is_reachable(op, gfid) ? marker_remove(op, name) : -EBUSY;
    if (!shard_is_gone(ret))
        return ret;
    ret = blocks_delete(op, gfid, &marker.layout);
    return ret < 0 ? ret : marker_remove(op, name);
}

static bool has_brick_away(const struct graph *graph)
{
    for (uint32_t i = 0; i < graph->count; i++) {
        struct xlator *brick = graph->xlators[i];
        if (brick->child_count == 0 && brick->told != EVENT_CHILD_UP)
            return true;
    }
    return false;
}

/* A loss is left for the application's own sync, and then nothing is final. */
static bool removal_sync(struct shard_op *op, struct inode *parent)
{
    const uint32_t losses = parent->losses.count;
    AUTO(fd) fd = fd_anonymous(parent);

    if (!fd)
        return false;
    fd->is_dir = fd->ignores_losses = true;
    return shard_call(op, FOP_FSYNCDIR, &(struct fsyncdir_args){ .fd = fd }, NULL) >= 0 &&
           parent->losses.count == losses;
}

/* After a name has gone, under the marker's lock. The trash waits for the space. */
static void outage_handle(struct shard_op *op, struct inode *parent, const gfid_t *gfid,
                          bool is_marked, bool is_from_trash)
{
    char name[UUID_TEXT_SIZE];

    if (!has_brick_away(op->xl->graph) && !(is_from_trash && shard_check_gone(op, gfid) == -EAGAIN))
        return;
    op->has_discarded = removal_sync(op, parent);
    gfid_format(gfid, name);
    if (op->has_discarded && is_marked && (marker_make_final(op, name) < 0 || is_from_trash))
        (void)marker_settle(op, name, gfid); /* or the deleter does, with all bricks */
}

int shard_drop_name(struct shard_op *op, struct inode *parent, const char *name, enum fop fop,
                    const void *args, void *reply)
{
    struct found victim;
    bool is_last = false;
    int ret = find_name(op, parent, name, &victim);

    if (ret == -ENOTCONN || ret == -ENOMEM || ret == -FOP_OUTDATED)
        return ret;
    if (ret < 0 || !victim.layout.block_size || victim.layout.size < victim.layout.block_size)
        return shard_forward(op, fop, args, reply);
    int locked = marker_lock(op, &victim.gfid, ENTRYLK_LOCK);
    int marked = locked < 0 ? locked : mark_if_last(op, &victim.gfid, &is_last);
    ret = marked == -ENOTCONN || marked == -FOP_OUTDATED ? marked
                                                         : shard_forward(op, fop, args, reply);
    /* Also for one of several names, which must not come back after the last one has gone. */
    if (ret >= 0)
        outage_handle(op, parent, &victim.gfid, marked >= 0 && is_last,
                      dict_get(*fop_args_xdata(fop, args), DISCARDED_KEY));
    if (locked >= 0)
        marker_unlock(op, &victim.gfid);
    if (ret >= 0 && marked < 0)
        delete_unmarked(op, &victim);
    shard_worker_wake(&op->shard->deleter);
    return ret;
}

static int marker_process(struct shard_op *op, const char *name, const gfid_t *gfid, uint32_t cmd)
{
    int ret = marker_lock(op, gfid, cmd);

    if (ret < 0)
        return ret;
    ret = marker_settle(op, name, gfid);
    op->has_discarded = false; /* the next marker may not be final */
    marker_unlock(op, gfid);
    return MIN(ret, 0);
}

/* Blocks have no marker if their file was lost with its brick. */
int shard_gfid_reclaim(struct shard_op *op, const gfid_t *gfid)
{
    char name[UUID_TEXT_SIZE];
    struct found marker;
    struct inode *dir;
    int ret = shard_dir_get(op, SHARD_MARKERS, false, &dir);

    gfid_format(gfid, name);
    ret = ret ?: find_name(op, dir, name, &marker);
    if (ret >= 0)
        ret = marker_process(op, name, gfid, ENTRYLK_LOCK);
    else if (shard_is_gone(ret))
        ret = 0;
    ret = ret ?: shard_had_blocks(op, gfid);
    return ret > 0 ? blocks_delete(op, gfid, &(struct shard_layout){ 0 }) : ret;
}

static int marker_visit(struct shard_op *op, const char *name, void *has_work_left)
{
    gfid_t gfid;
    int ret = gfid_parse(name, &gfid) < 0 ? 0 : marker_process(op, name, &gfid, ENTRYLK_TRY);

    if (ret < 0) {
        log_debug(op->xl, ret, "the blocks of gfid %s will be deleted later", name);
        *(bool *)has_work_left = true;
    }
    return 0;
}

bool shard_delete_marked(struct shard_op *op)
{
    bool has_work_left = false;
    struct inode *dir;
    int ret = shard_dir_get(op, SHARD_MARKERS, false, &dir);

    if (ret < 0)
        return ret != -ENOENT;
    return shard_dir_each(op, dir, marker_visit, &has_work_left) < 0 || has_work_left;
}
