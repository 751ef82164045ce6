/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LOOKUP, and the repair of what a crash left (spec/disk.md 1.3): an entry without a gfid is
 * labelled with the one that the client offers; a missing or wrong handle is made anew, and a copy
 * that was made by hand gets a gfid of its own. */
#include <errno.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/xattr.h>

#include "fop/glusterfs_writers.h"
#include "fop/shard_names.h"
#include "xlators/storage/posix/claim.h"
#include "xlators/storage/posix/entry.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/mdata.h"
#include "xlators/storage/posix/migration/migration.h"
#include "xlators/storage/posix/migration/seal.h"
#include "xlators/storage/posix/speculation.h"
#include "xlators/storage/posix/xattr.h"

/* What is answered from caches on the lane must not wait: -EAGAIN then means "ask a worker".
 * What is wrong with an entry is judged and repaired with its name's lock held: -EUCLEAN asks
 * for that. */
enum lookup_where { ON_LANE, ON_WORKER, ON_WORKER_WITH_NAME };
enum { LANE_KEYS_MAX = 64 }; /* who asks for more xattrs than that does not hold up the lane */

static int answer_xdata(struct posix *posix, struct call *call, struct node *node,
                        const struct object *object, const struct lookup_args *in,
                        const struct iatt *stat, struct lookup_reply *out)
{
    int64_t content_max;

    if (!in->xdata) /* disperse cannot heal without a dict in the reply */
        return (out->xdata = dict_new()) ? 0 : -ENOMEM;
    migration_unguard(object, in->xdata);
    if (dict_get(in->xdata, SHARD_WRITE_KEY)) { /* shard's recount */
        speculation_hide_at(posix, object, &out->stat);
        block_estimates_report(posix->estimates, BLOCK_SUM_KEEP, 0, stat);
    }
    int ret = xattr_answer(posix, call, node, object, in->xdata, &out->xdata);
    if (ret < 0 || !S_ISREG(stat->mode) ||
        dict_get_int(in->xdata, "glusterfs.content", &content_max) < 0)
        return ret;
    if (content_max <= 0 || stat->size > (uint64_t)content_max || stat->size == 0 ||
        stat->size > BUF_BYTES_MAX)
        return 0;
    return lookup_content(object, stat->size, &out->xdata);
}

int lookup_content(const struct object *object, uint64_t size, struct dict **dict)
{
    AUTO_FREE char *bytes = malloc(size);
    char path[OBJECT_PROC_BYTES];

    if (!bytes)
        return -ENOMEM;
    snprintf(path, sizeof(path), "/proc/self/fd/%d", object->at);
    AUTO_FD fd = object->form == OBJECT_AT
                     ? env_openat(object->at, object->path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0)
                     : env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0)
        return 0; /* the client reads it the ordinary way, and sees the error */
    struct iovec iov = { bytes, size };
    ssize_t ret = env_preadv(fd, &iov, 1, 0);
    if (ret != (ssize_t)size)
        return 0; /* it changes right now */
    if (!*dict && !(*dict = dict_new()))
        return -ENOMEM;
    return dict_set_bytes(*dict, "glusterfs.content", bytes, (uint32_t)size);
}

/* --- named ------------------------------------------------------------------------------------ */
static int finish_named(struct posix *posix, struct call *call, const struct lookup_args *in,
                        const struct object *object, const struct stat *st, const gfid_t *gfid,
                        enum lookup_where where, struct lookup_reply *out)
{
    AUTO(inode) inode = inode_get(posix->xl->graph->inodes, gfid);
    struct node *node = inode ? node_get(posix, inode) : NULL;
    if (!node)
        return -ENOMEM;
    if (where == ON_LANE && st->st_nlink >= NAME_SEARCH_LINKS_MIN && call->pid == PID_SELF_HEAL)
        return -EAGAIN; /* listing its xattrs may search the brick */
    if (where == ON_LANE && !(node_is(node, st) && mdata_is_known(posix, node)))
        return -EAGAIN;
    struct claim claim = { .st = st, .parent = &in->parent->gfid, .name = in->name };
    if (where == ON_WORKER && !claim_is_good(posix, node, gfid, &claim))
        return -EUCLEAN;
    if (node->lacks_handle && S_ISDIR(st->st_mode) && strcmp(in->name, ".") != 0 &&
        strcmp(in->name, "..") != 0) {
        if (where != ON_WORKER_WITH_NAME)
            return -EUCLEAN;
        const int ret = handle_restore(posix, node, &in->parent->gfid, in->name);
        if (ret < 0 && call->pid == PID_SELF_HEAL) /* others may have come to free space */
            return ret;
    }
    node_becomes(posix, node, st);
    mdata_load(posix, node, object, st);
    inode->type = st->st_mode & S_IFMT;
    iatt_fill(posix, node, st, &out->stat);
    if (where == ON_WORKER_WITH_NAME) { /* a new handle is one more link */
        int ret = stat_iatt(posix, node, object, &out->stat);
        if (ret < 0)
            return ret;
    }
    node_keep(posix, node);
    return answer_xdata(posix, call, node, object, in, &out->stat, out);
}

/* Gives the entry the gfid that the client offers. */
static int label(struct posix *posix, const struct lookup_args *in, const struct desc *dir,
                 const struct object *object, const struct stat *st, gfid_t *ret_gfid)
{
    int ret = dict_get_gfid(in->xdata, "gfid-req", ret_gfid);
    if (ret < 0 || gfid_is_null(ret_gfid) || gfid_is_root(ret_gfid))
        return -ENODATA;
    if (entry_is_left_over(posix, dir->fd, in->name, st))
        return -ENOENT;
    STRIPES_HELD held = inodes_lock(posix, ret_gfid, NULL);
    gfid_t wanted = *ret_gfid;
    ret = object_setxattr(object, XATTR_GFID, &wanted, sizeof(wanted), XATTR_CREATE);
    if (ret == -EEXIST) {
        ret = object_gfid(object, ret_gfid);
        if (ret != -ENODATA)
            return ret; /* another name of the same file was faster */
        *ret_gfid = wanted; /* what is there is no gfid */
        ret = object_setxattr(object, XATTR_GFID, &wanted, sizeof(wanted), 0);
    }
    if (ret < 0)
        return ret;
    if (!S_ISDIR(st->st_mode))
        gfid2path_add(posix, object, &in->parent->gfid, in->name);
    posix->heals++;
    return 0;
}

/* Whoever was making, moving or removing the entry is done or dead once its name's lock is ours. */
static int lookup_repairing(struct posix *posix, struct call *call, const struct lookup_args *in,
                            struct desc *dir, struct lookup_reply *out)
{
    STRIPES_HELD held = names_lock(posix, &in->parent->gfid, in->name);
    struct stat st;
    gfid_t gfid;

    AUTO_FD fd = env_openat2(dir->fd, in->name, O_PATH | O_NOFOLLOW | O_CLOEXEC, 0, 0);
    if (fd < 0)
        return fd;
    struct object object = object_path_fd(fd);
    int ret = env_fstat(fd, &st);
    if (ret < 0)
        return ret;
    ret = object_gfid(&object, &gfid);
    if (ret == -ENODATA)
        ret = label(posix, in, dir, &object, &st, &gfid);
    if (ret == -ENODATA && dict_get(in->xdata, "gfidless-lookup")) {
        iatt_from_stat(&out->stat, &st, &gfid_null);
        return 0;
    }
    struct claim claim = {
        .object = &object, .st = &st, .parent = &in->parent->gfid, .name = in->name,
        .xdata = in->xdata,
    };
    if (ret == 0)
        ret = claim_settle(posix, &claim, &gfid);
    if (ret < 0)
        return ret;
    return finish_named(posix, call, in, &object, &st, &gfid, ON_WORKER_WITH_NAME, out);
}

/* What has the name may lose it while we look: what was found stands for the moment of the open;
 * where more than that is needed (a label, a handle) the name's lock settles it. */
static int lookup_named(struct posix *posix, struct call *call, const struct lookup_args *in,
                        struct desc *dir, enum lookup_where where, struct lookup_reply *out)
{
    struct stat st;
    gfid_t gfid;

    AUTO_FD fd = env_openat2(dir->fd, in->name, O_PATH | O_NOFOLLOW | O_CLOEXEC, 0,
                             where == ON_LANE ? RESOLVE_CACHED : 0);
    if (fd < 0)
        return fd;
    int ret = env_fstat(fd, &st);
    if (ret < 0)
        return ret;
    if (st.st_ino == posix->handle_ino && st.st_dev == posix->root_dev)
        return -ENOENT;
    struct object object = object_path_fd(fd);
    ret = object_gfid(&object, &gfid);
    if (ret == 0)
        ret = finish_named(posix, call, in, &object, &st, &gfid, where, out);
    if (ret == -ENODATA || ret == -EUCLEAN)
        return where == ON_LANE ? -EAGAIN : lookup_repairing(posix, call, in, dir, out);
    return ret;
}

static int lookup_entry(struct posix *posix, struct call *call, const struct lookup_args *in,
                        enum lookup_where where, struct lookup_reply *out)
{
    AUTO(desc) dir = NULL;
    struct stat st;

    int ret = posix_check_name(in->parent, in->name);
    if (ret < 0)
        return ret;
    if (where == ON_LANE && !(dir = dir_get_cached(posix, in->parent)))
        return -EAGAIN;
    if (!dir)
        ret = dir_get(posix, in->parent, &dir);
    if (ret < 0)
        return ret;
    ret = lookup_named(posix, call, in, dir, where, out);
    if ((ret >= 0 || ret == -ENOENT) && parent_layout_check(dir->fd, in->xdata) < 0)
        return -EREMCHG;
    if (ret < 0)
        return ret;
    ret = env_fstat(dir->fd, &st);
    if (ret == 0)
        iatt_fill(posix, node_find(posix, in->parent), &st, &out->postparent);
    return ret;
}

/* --- nameless --------------------------------------------------------------------------------- */
/* A handle without a name is what a crash left between the two links of a creation. */
static bool remove_orphan(struct posix *posix, struct inode *inode)
{
    char path[HANDLE_PATH_SIZE];
    struct stat st;

    STRIPES_HELD held = inodes_lock(posix, &inode->gfid, NULL);
    handle_path(&inode->gfid, path);
    int ret = env_fstatat(posix->handle_fd, path, &st, AT_SYMLINK_NOFOLLOW);
    if (ret < 0 || st.st_nlink != 1 || S_ISLNK(st.st_mode) || S_ISDIR(st.st_mode))
        return false;
    posix->heals++;
    return handle_unlink(posix, &inode->gfid) == 0;
}

static int lookup_gfid(struct posix *posix, struct call *call, const struct lookup_args *in,
                       struct lookup_reply *out)
{
    LOCATED located = {};
    int64_t unlinked_too = 0;

    best_effort(dict_get_int(in->xdata, "unlinked-lookup", &unlinked_too)); /* absent: 0 */
    int ret = locate(posix, in->inode, &located);
    if (ret == -ESTALE && !remove_orphan(posix, in->inode) && !located.is_unlinked)
        handle_drop_dangling(posix, &in->inode->gfid);
    if (ret == -ESTALE || (ret == 0 && located.is_unlinked && !unlinked_too))
        return -ENOENT;
    if (ret < 0)
        return ret;
    in->inode->type = located.st.st_mode & S_IFMT;
    located_iatt(posix, &located, &out->stat);
    node_keep(posix, located.node);
    return answer_xdata(posix, call, located.node, &located.object, in, &out->stat, out);
}

static int lookup_work(struct posix *posix, struct call *call, const struct lookup_args *in,
                       struct lookup_reply *out)
{
    if (in->name && in->name[0])
        return lookup_entry(posix, call, in, ON_WORKER, out);
    int ret = lookup_gfid(posix, call, in, out);
    if (ret != -ESTALE)
        return ret;
    lookup_reply_fini(out); /* it lost its name meanwhile, but may still be open */
    return lookup_gfid(posix, call, in, out);
}

struct lookup_frame {
    struct posix *posix;
    struct call *call;
    const struct lookup_args *in;
    struct lookup_reply *out;
    int ret;
};

static void lookup_hop(void *arg)
{
    struct lookup_frame *frame = arg;
    frame->ret = lookup_work(frame->posix, frame->call, frame->in, frame->out);
}

static int lookup_anywhere(struct posix *posix, struct call *call, const struct lookup_args *in,
                           struct lookup_reply *out)
{
    /* On ZFS an xattr may be a file of its own, which a cached name does not keep in memory. */
    if (in->name && in->name[0] && dict_count(in->xdata) <= LANE_KEYS_MAX &&
        posix->fs_kind != ENV_FS_ZFS) {
        int ret = lookup_entry(posix, call, in, ON_LANE, out);
        if (ret != -EAGAIN)
            return ret;
        lookup_reply_fini(out);
    }
    struct lookup_frame frame = { .posix = posix, .call = call, .in = in, .out = out };
    hop(pool_default(), lookup_hop, &frame);
    return frame.ret;
}

static bool concerns_blocks(const struct lookup_args *in)
{
    if (!in->parent || !in->name || !in->name[0])
        return in->inode && gfid_is(&in->inode->gfid, SHARD_DIR_GFID);
    return strcmp(in->name, SHARD_DIR_NAME) == 0 || gfid_is(&in->parent->gfid, SHARD_DIR_GFID);
}

/* A missing block of a sharded file reads as zeros. A brick that was emptied while it runs must
 * therefore deny none, until the health check stops it. */
int brick_lookup(struct xlator *xl, struct call *call, const struct lookup_args *in,
                 struct lookup_reply *out)
{
    struct posix *posix = xl->state;
    struct stat store;
    int ret = lookup_anywhere(posix, call, in, out);

    if ((ret == -ENOENT || ret == -ESTALE) && concerns_blocks(in) &&
        env_fstatat(posix->handle_fd, "", &store, AT_EMPTY_PATH) == 0 && store.st_nlink == 0)
        return -EIO;
    if (ret >= 0 && S_ISREG(out->stat.mode) && out->stat.size > 0) {
        AUTO(inode) inode = inode_find(xl->graph->inodes, &out->stat.gfid);
        mdata_note_seen(inode ? node_find(posix, inode) : NULL, call, &out->stat);
    }
    return ret;
}
