/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The operations that shard makes on its own behalf: its directories and its inode lock. */
#include <errno.h>
#include <fcntl.h>

#include "fop/cluster_keys.h"
#include "fop/lock_commands.h"
#include "fop/lock_keys.h"
#include "graph/subdir.h"
#include "xlators/features/shard/shard.h"

enum {
    LISTING_BYTES = 128 << 10
};

static const struct {
    const char *name, *gfid;
} dirs[SHARD_DIRS] = {
    [SHARD_BLOCKS] = { SHARD_DIR_NAME, SHARD_DIR_GFID },
    [SHARD_MARKERS] = { SHARD_MARKERS_NAME, SHARD_MARKERS_GFID },
};

struct shard_op shard_op_of(struct xlator *xl, struct call *call)
{
    struct shard_op op = { .xl = xl, .shard = xl->state, .caller = call, .root = call_clone(call) };

    op.root.uid = op.root.gid = op.root.group_count = 0;
    return op;
}

static bool depends_on_lock(enum fop fop)
{
    return fop == FOP_STAT || fop == FOP_FSTAT || fop == FOP_XATTROP ||
           fop_info[fop].modifies == MODIFIES_DATA;
}

/* Steps under the inode lock give -ETIME if it may have ended with a connection. */
static int child_call(struct shard_op *op, struct call *call, enum fop fop, const void *args,
                      void *reply)
{
    union fop_args copy;

    if (!op->locked_ns || !depends_on_lock(fop))
        return fop_call(first_child(op->xl), call, fop, args, reply);
    AUTO(dict) xdata = dict_copy(*fop_args_xdata(fop, args));
    if (!xdata || dict_set_int(xdata, LOCKED_SINCE_KEY, (int64_t)op->locked_ns) < 0)
        return -ENOMEM;
    memcpy(&copy, args, fop_info[fop].args_size);
    *fop_args_xdata(fop, &copy) = xdata;
    return fop_call(first_child(op->xl), call, fop, &copy, reply);
}

/* The caller's pid is kept, so that a read-only or full brick refuses. Only when root is squashed
 * does it try the pid that exempts trusted clients, and then the caller's own rights. */
int shard_call(struct shard_op *op, enum fop fop, const void *args, void *reply)
{
    union fop_reply unused;
    void *out = reply ? reply : memset(&unused, 0, fop_info[fop].reply_size);
    int ret = child_call(op, &op->root, fop, args, out);

    if (ret == -EACCES || ret == -EPERM) {
        struct call exempt = op->root;
        exempt.pid = PID_NO_ROOT_SQUASH;
        fop_reply_fini(fop, out);
        ret = child_call(op, &exempt, fop, args, out);
    }
    if ((ret == -EACCES || ret == -EPERM) && op->caller->uid != 0) {
        struct call user = op->root;
        user.uid = op->caller->uid;
        user.gid = op->caller->gid;
        user.groups = op->caller->groups;
        user.group_count = op->caller->group_count;
        fop_reply_fini(fop, out);
        ret = child_call(op, &user, fop, args, out);
    }
    if (!reply)
        fop_reply_fini(fop, out);
    return ret;
}

int shard_forward(struct shard_op *op, enum fop fop, const void *args, void *reply)
{
    if (!op->file || (fop != FOP_READV && fop != FOP_WRITEV))
        return child_call(op, op->caller, fop, args, reply);
    struct call call = *op->caller;
    call.flow = gfid_key(&op->file->inode->gfid); /* all blocks of a file are one flow */
    call.expiry = op->expiry;
    return child_call(op, &call, fop, args, reply);
}

static gfid_t dir_gfid(enum shard_dir dir)
{
    gfid_t gfid;
    int ret = gfid_parse(dirs[dir].gfid, &gfid);

    assert(ret == 0);
    return gfid;
}

static struct inode *dir_parent(const struct shard_op *op, enum shard_dir dir)
{
    const gfid_t gfid = dir == SHARD_BLOCKS ? gfid_root : dir_gfid(SHARD_BLOCKS);

    return inode_get(op->xl->graph->inodes, &gfid);
}

/* An internal operation may use the reserve: removing a file needs these directories. */
static struct dict *dir_request(enum shard_dir dir)
{
    const gfid_t gfid = dir_gfid(dir);
    AUTO(dict) xdata = dict_new();

    if (!xdata || dict_set_gfid(xdata, "gfid-req", &gfid) < 0 ||
        dict_set_str(xdata, "glusterfs-internal-fop", "yes") < 0)
        return NULL;
    return TAKE(xdata);
}

static int dir_remember(struct shard_op *op, enum shard_dir dir, const struct iatt *stat)
{
    const gfid_t gfid = dir_gfid(dir);
    struct inode *none = NULL;

    if (!S_ISDIR(stat->mode) || !gfid_equal(&stat->gfid, &gfid)) {
        log_error(op->xl, 0, "%s was not created by sharding: large files cannot be stored",
                  dirs[dir].name);
        return -EIO;
    }
    struct inode *inode = inode_get(op->xl->graph->inodes, &gfid);
    if (!inode)
        return -ENOMEM;
    inode->type = S_IFDIR;
    if (!atomic_compare_exchange_strong(&op->shard->dirs[dir], &none, inode))
        inode_unref(inode);
    else if (dir == SHARD_BLOCKS && (stat->mode & S_IROTH))
        shard_worker_wake(&op->shard->protector);
    return 0;
}

static int dir_lookup_by_name(struct shard_op *op, enum shard_dir dir)
{
    AUTO(inode) parent = dir_parent(op, dir);
    AUTO(dict) xdata = dir_request(dir);
    const struct lookup_args in = { .parent = parent, .name = dirs[dir].name, .xdata = xdata };
    struct lookup_reply out = { 0 };
    int ret = parent && xdata ? shard_call(op, FOP_LOOKUP, &in, &out) : -ENOMEM;

    if (ret >= 0)
        ret = dir_remember(op, dir, &out.stat);
    lookup_reply_fini(&out);
    return ret;
}

static int blocks_lookup_by_gfid(struct shard_op *op)
{
    const gfid_t gfid = dir_gfid(SHARD_BLOCKS);
    AUTO(inode) inode = inode_get(op->xl->graph->inodes, &gfid);
    const struct lookup_args in = { .inode = inode, .name = "" };
    struct lookup_reply out = { 0 };
    int ret = inode ? shard_call(op, FOP_LOOKUP, &in, &out) : -ENOMEM;

    if (ret >= 0)
        ret = dir_remember(op, SHARD_BLOCKS, &out.stat);
    lookup_reply_fini(&out);
    return shard_is_gone(ret) ? -ENOENT : ret;
}

/* A subdirectory mount cannot name /.shard. Older ones created it in their own directory. */
int shard_dir_lookup(struct shard_op *op, enum shard_dir dir)
{
    const int ret = dir_lookup_by_name(op, dir);

    return ret == -ENOENT && dir == SHARD_BLOCKS ? blocks_lookup_by_gfid(op) : ret;
}

static int dir_create(struct shard_op *op, enum shard_dir dir)
{
    if (dir == SHARD_BLOCKS && subdir_is_mounted(op->xl)) {
        log_error(op->xl, -EPERM,
                  "a subdirectory mount cannot create /.shard: create any directory through a "
                  "mount of the whole volume");
        return -EPERM;
    }
    AUTO(inode) parent = dir_parent(op, dir);
    AUTO(dict) xdata = dir_request(dir);
    const struct mkdir_args in = {
        .parent = parent,
        .name = dirs[dir].name,
        .mode = SHARD_DIR_MODE,
        .xdata = xdata,
    };
    int ret = parent && xdata ? shard_call(op, FOP_MKDIR, &in, NULL) : -ENOMEM;

    return ret < 0 && ret != -EEXIST ? ret : shard_dir_lookup(op, dir);
}

int shard_dir_get(struct shard_op *op, enum shard_dir dir, bool create, struct inode **ret_inode)
{
    for (enum shard_dir level = SHARD_BLOCKS; level <= dir; level++) {
        int ret = op->shard->dirs[level] ? 0 : shard_dir_lookup(op, level);
        if (ret == -ENOENT && create)
            ret = dir_create(op, level);
        if (ret < 0)
            return ret;
    }
    *ret_inode = op->shard->dirs[dir];
    return 0;
}

static int dir_open(struct shard_op *op, struct inode *dir, struct fd **ret_fd)
{
    *ret_fd = fd_new(dir, O_RDONLY | O_DIRECTORY, op->root.pid);
    if (!*ret_fd)
        return -ENOMEM;
    (*ret_fd)->is_dir = true;
    return shard_call(op, FOP_OPENDIR, &(struct opendir_args){ .inode = dir, .fd = *ret_fd }, NULL);
}

int shard_dir_sync(struct shard_op *op, struct inode *dir)
{
    AUTO(fd) fd = NULL;
    AUTO(dict) xdata = dict_new();
    int ret = xdata ? dict_set_int(xdata, OWN_CHANGES_KEY, 1) : -ENOMEM;

    if (ret == 0)
        ret = dir_open(op, dir, &fd);
    if (ret < 0)
        return ret;
    return shard_call(op, FOP_FSYNCDIR, &(struct fsyncdir_args){ .fd = fd, .xdata = xdata }, NULL);
}

int shard_dir_each(struct shard_op *op, struct inode *dir, shard_visit_fn *fn, void *arg)
{
    AUTO(fd) fd = NULL;
    int ret = dir_open(op, dir, &fd);
    struct readdir_args in = { .fd = fd, .size = LISTING_BYTES };

    for (bool has_more = true; ret >= 0 && has_more;) {
        struct readdir_reply out = { 0 };
        ret = shard_call(op, FOP_READDIR, &in, &out);
        has_more = out.entries.count > 0;
        for (struct dirent_entry *at = out.entries.first; at && ret >= 0; at = at->next) {
            in.offset = at->off;
            ret = shard_checkpoint(op);
            if (ret == 0)
                ret = fn(op, at->name, arg);
        }
        readdir_reply_fini(&out);
    }
    return MIN(ret, 0);
}

void shard_set_owner(struct shard_op *op)
{
    uint64_t unique = ++op->shard->clock;

    op->root.owner.bytes = sizeof(unique);
    memcpy(op->root.owner.data, &unique, sizeof(unique));
}

static int inode_lock(struct shard_op *op, uint32_t cmd, uint32_t type)
{
    const struct inodelk_args in = {
        .inode = op->file->inode,
        .cmd = cmd,
        .type = type,
        .lock = { .type = type, .owner = op->root.owner },
        .domain = op->xl->name,
    };

    return shard_call(op, FOP_INODELK, &in, NULL);
}

/* A request that was lost with its connection is not resent for us, and left no lock behind. */
int shard_lock(struct shard_op *op)
{
    shard_set_owner(op);
    int ret = inode_lock(op, LOCK_CMD_WAIT, RANGE_WRITE);
    return ret == -ENOTCONN ? inode_lock(op, LOCK_CMD_WAIT, RANGE_WRITE) : ret;
}

int shard_lock_fenced(struct shard_op *op)
{
    const uint64_t asked_ns = env_now_ns();
    int ret = shard_lock(op);

    op->locked_ns = ret < 0 ? 0 : asked_ns;
    op->fetched_ns = 0;
    return ret;
}

void shard_unlock(struct shard_op *op)
{
    op->locked_ns = 0;
    (void)inode_lock(op, LOCK_CMD_TRY, RANGE_UNLOCK); /* else it ended with the connection */
}
