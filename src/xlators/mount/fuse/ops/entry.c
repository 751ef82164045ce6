/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Names: LOOKUP, FORGET, READLINK, SYMLINK, MKNOD, MKDIR, CREATE, UNLINK, RMDIR, RENAME, LINK. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "fop/rename_flags.h"
#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/names/bound.h"
#include "xlators/mount/fuse/names/coherence.h"
#include "xlators/mount/fuse/names/export.h"
#include "xlators/mount/fuse/names/mount_points.h"
#include "xlators/mount/fuse/names/moved.h"
#include "xlators/mount/fuse/names/replaced.h"
#include "xlators/mount/fuse/names/whiteout.h"
#include "xlators/mount/fuse/ops/attr.h"
#include "xlators/mount/fuse/ops/file.h"
#include "xlators/mount/fuse/ops/ops.h"
#include "xlators/mount/fuse/ops/subjects.h"
#include "xlators/mount/fuse/state/inode_state.h"

enum {
    CREATE_TRIES_MAX = 16
};

/* --- LOOKUP, FORGET --------------------------------------------------------------------------- */
/* "No such name", to be remembered for a while. */
static int negative_reply(struct request *req, const char *name)
{
    struct fuse_entry_out out = {};
    double timeout_s = coherence_name_timeout(req, name, 0);

    if (timeout_s <= 0)
        return -ENOENT;
    timeout_fill(timeout_s, &out.entry_valid, &out.entry_valid_nsec);
    return request_reply(req, &out, sizeof(out));
}

static int mount_point_confirm(struct request *req, const char *name)
{
    struct fuse_entry_out out;
    AUTO(inode) inode = NULL;
    struct iatt stat;

    if (!mount_point_find(req, name, &stat) || entry_fill(req, name, &stat, &out, &inode) < 0)
        return -ENOTCONN;
    out.entry_valid = out.attr_valid = out.entry_valid_nsec = out.attr_valid_nsec = 0;
    const int ret = request_reply(req, &out, sizeof(out));
    if (ret < 0)
        nodeid_forget(req->fuse, out.nodeid, 1);
    return ret;
}

int lookup_run(struct request *req)
{
    size_t offset = 0;
    const char *name;
    int ret = request_name(req, &offset, &name);
    if (ret < 0)
        return ret;

    AUTO(dict) xdata = gfid_request(); /* for a file that has no gfid yet */
    if (!xdata)
        return -ENOMEM;
    struct lookup_args args = { .parent = request_inode(req), .name = name, .xdata = xdata };
    struct lookup_reply out = {};
    coherence_take_old_times(req);
    ret = fop_lookup(fuse_child(req->fuse), &req->call, &args, &out);
    struct iatt stat = out.stat;
    lookup_reply_fini(&out);
    if (ret >= 0)
        ret = replaced_lookup(req, &args, &stat);
    if (ret < 0)
        replaced_miss(req);
    if (ret == -ENOENT && !req->way)
        return negative_reply(req, name);
    if (ret == -ENOTCONN && !req->way)
        return mount_point_confirm(req, name);
    /* Linux would not try the path again. It does when the request that follows gives ESTALE. */
    if (ret == -ESTALE && caller_creates_name(req, name))
        return -ENOENT;
    if (ret >= 0)
        moved_lookup(req, &stat);
    return ret < 0 ? ret : entry_reply(req, name, &stat);
}

/* The nodeid comes from a program's handle and can be any number. */
static int handle_lookup_run(struct request *req)
{
    struct inode_table *table = req->fuse->root->table;
    uint64_t nodeid = req->in.nodeid;
    gfid_t gfid = gfid_root;

    if (nodeid != FUSE_ROOT_ID && !gfid_by_key(table, nodeid, &gfid) &&
        !export_find(req->fuse, nodeid, &gfid))
        return -ESTALE;
    AUTO(inode) inode = inode_get(table, &gfid);
    if (!inode)
        return -ENOMEM;
    if (inode_nodeid(inode) != nodeid)
        return -ESTALE;
    struct lookup_args args = { .inode = inode };
    struct lookup_reply out = {};
    int ret = fop_lookup(fuse_child(req->fuse), &req->call, &args, &out);
    struct iatt stat = out.stat;
    lookup_reply_fini(&out);
    return ret < 0 ? ret : entry_reply(req, NULL, &stat);
}

const struct operation *export_operation(const struct request *req)
{
    static const struct operation by_handle = {
        "LOOKUP", handle_lookup_run, 2, .flags = OP_GROUPS | OP_INODE | OP_ANY_NODEID | OP_CACHED
    };

    bool is_dot = req->in.opcode == FUSE_LOOKUP && strcmp((const char *)req->body, ".") == 0;
    return is_dot ? &by_handle : NULL;
}

int forget_run(struct request *req)
{
    const struct fuse_forget_in *in = request_in(req);

    nodeid_forget(req->fuse, req->in.nodeid, in->nlookup);
    return 0;
}

int batch_forget_run(struct request *req)
{
    const struct fuse_batch_forget_in *in = request_in(req);
    const struct fuse_forget_one *one = (const void *)(in + 1);
    size_t room = (req->body_bytes - sizeof(*in)) / sizeof(*one);

    for (size_t i = 0; i < in->count && i < room; i++)
        nodeid_forget(req->fuse, one[i].nodeid, one[i].nlookup);
    return 0;
}

/* --- new entries ------------------------------------------------------------------------------ */
/* 1, 0, or an error. */
static int parent_has_default_acl(struct request *req)
{
    struct getxattr_args args = { .inode = request_inode(req), .name = "system.posix_acl_default" };
    struct getxattr_reply out = {};
    int ret = fop_getxattr(fuse_child(req->fuse), &req->call, &args, &out);
    bool has = ret >= 0 && dict_get(out.dict, args.name);

    getxattr_reply_fini(&out);
    return ret < 0 && ret != -ENODATA ? ret : has;
}

/* Without -o acl the kernel has applied the umask. With it we do, unless the parent's default ACL
 * takes its place; a brick need not know (genuine ones are told 0). */
static uint32_t mode_masked(struct request *req, uint32_t mode, uint32_t umask)
{
    if (!(req->fuse->flags & FUSE_DONT_MASK) || !(mode & umask & 0777))
        return mode;
    return parent_has_default_acl(req) > 0 ? mode : mode & ~(umask & 0777);
}

static bool is_born_without_acl(struct request *req)
{
    const struct fuse_create_in *in = request_in(req);

    return (req->fuse->flags & FUSE_DONT_MASK) && (in->flags & O_EXCL) &&
           parent_has_default_acl(req) == 0;
}

int mknod_run(struct request *req)
{
    const struct fuse_mknod_in *in = request_in(req);
    size_t offset = sizeof(*in);
    const char *name;
    int ret = request_name(req, &offset, &name);
    if (ret < 0)
        return ret;

    AUTO(dict) xdata = gfid_request_for_creation();
    if (!xdata)
        return -ENOMEM;
    unsigned major = (in->rdev >> 8) & 0xfff,
             minor = (in->rdev & 0xff) | (in->rdev >> 12 & 0xfff00);
    struct mknod_args args = { .parent = request_inode(req),
                               .name = name,
                               .xdata = xdata,
                               .mode = mode_masked(req, in->mode, in->umask),
                               .dev = makedev(major, minor) };
    struct mknod_reply out = {};
    ret = fop_mknod(fuse_child(req->fuse), &req->call, &args, &out);
    struct iatt stat = out.stat;
    mknod_reply_fini(&out);
    return ret < 0 ? ret : entry_reply(req, name, &stat);
}

int mkdir_run(struct request *req)
{
    const struct fuse_mkdir_in *in = request_in(req);
    size_t offset = sizeof(*in);
    const char *name;
    int ret = request_name(req, &offset, &name);
    if (ret < 0)
        return ret;

    AUTO(dict) xdata = gfid_request_for_creation();
    if (!xdata)
        return -ENOMEM;
    struct mkdir_args args = { .parent = request_inode(req),
                               .name = name,
                               .xdata = xdata,
                               .mode = mode_masked(req, in->mode & 07777, in->umask) };
    struct mkdir_reply out = {};
    ret = fop_mkdir(fuse_child(req->fuse), &req->call, &args, &out);
    struct iatt stat = out.stat;
    mkdir_reply_fini(&out);
    return ret < 0 ? ret : entry_reply(req, name, &stat);
}

int symlink_run(struct request *req)
{
    size_t offset = 0;
    const char *name, *target;
    int ret = request_name(req, &offset, &name);
    if (ret < 0)
        return ret;
    target = request_text(req, &offset);
    if (!target)
        return -EINVAL;

    AUTO(dict) xdata = gfid_request_for_creation();
    if (!xdata)
        return -ENOMEM;
    struct symlink_args args = {
        .parent = request_inode(req), .name = name, .target = target, .xdata = xdata
    };
    struct symlink_reply out = {};
    ret = fop_symlink(fuse_child(req->fuse), &req->call, &args, &out);
    struct iatt stat = out.stat;
    symlink_reply_fini(&out);
    return ret < 0 ? ret : entry_reply(req, name, &stat);
}

static int create_reply_send(struct request *req, const char *name, const struct iatt *stat,
                             struct handle *handle, const struct kept_look *look)
{
    struct {
        struct fuse_entry_out entry;
        struct fuse_open_out open;
    } out;
    AUTO(inode) inode = NULL;
    int ret = entry_fill(req, name, stat, &out.entry, &inode);

    if (ret < 0)
        return ret;
    fd_bind(handle->fd, inode); /* the leaf has done it, or nobody */
    const struct opened_file file = { .size = stat->size,
                                      .look = look,
                                      .is_for_root = req->in.uid == 0 };
    ret = open_reply_fill(req, handle, &file, &out.open);
    if (ret == 0 && is_born_without_acl(req))
        handle->inode_state->no_acl_until_ns = handle->inode_state->no_capability_until_ns;
    if (ret == 0)
        ret = request_reply(req, &out, sizeof(out));
    if (ret < 0)
        nodeid_forget(req->fuse, out.entry.nodeid, 1);
    return ret;
}

static int create_file(struct request *req, const char *name, struct fd *fd, struct iatt *ret_stat)
{
    const struct fuse_create_in *in = request_in(req);
    AUTO(dict) xdata = gfid_request_for_creation();
    if (!xdata)
        return -ENOMEM;
    struct create_args args = { .parent = request_inode(req),
                                .fd = fd,
                                .flags = fd->flags,
                                .mode = mode_masked(req, in->mode, in->umask) | S_IFREG,
                                .name = name,
                                .xdata = xdata };
    struct create_reply out = {};

    if (req->call.vouched) /* the kernel has checked only the directory */
        args.flags |= O_EXCL;
    int ret = fop_create(fuse_child(req->fuse), &req->call, &args, &out);
    *ret_stat = out.stat;
    create_reply_fini(&out);
    if (ret == -EEXIST && req->call.vouched && !(in->flags & O_EXCL))
        return -ESTALE; /* the kernel looks the name up, and checks the file */
    gfid_t wanted;
    bool existed = dict_get_gfid(xdata, "gfid-req", &wanted) == 0 &&
                   !gfid_equal(&wanted, &ret_stat->gfid);
    if (ret >= 0 && existed && (in->open_flags & FUSE_OPEN_KILL_SUIDGID)) /* it was emptied */
        ret = privileges_drop(req, NULL, fd, ret_stat);
    else if (ret >= 0 && existed && (in->flags & O_TRUNC))
        ret = privileges_drop_if_squashed(req, NULL, fd, ret_stat);
    return ret;
}

int create_run(struct request *req)
{
    const struct fuse_create_in *in = request_in(req);
    size_t offset = sizeof(*in);
    struct iatt stat;
    const char *name;
    int ret = request_name(req, &offset, &name);
    if (ret < 0)
        return ret;

    replaced_over(req);
    AUTO(fd) fd = NULL;
    struct kept_look look;
    unsigned tries = 0;
    pages_look_begin(req->fuse, NULL, &req->call, &look);
    do { /* again if another client's file had the name, and was removed before it was open */
        fd_unref(fd);
        fd = fd_new(NULL, fuse_child_flags(req->fuse, in->flags), req->call.pid);
        ret = fd ? create_file(req, name, fd, &stat) : -ENOMEM;
    } while (ret == -ESTALE && fd->inode && !req->call.vouched && ++tries < CREATE_TRIES_MAX);
    kept_look_end(&req->call, &look, ret < 0 ? NULL : &stat);
    if (ret < 0)
        return ret;
    struct handle *handle = handle_new(req->fuse, fd);
    if (!handle)
        return -ENOMEM;
    (void)TAKE(fd); /* the handle's now */
    handle->opener = (struct thread_ids){ req->in.uid, req->in.gid };
    handle->changes++; /* close must wait for held attributes, which arrive without the handle */
    ret = create_reply_send(req, name, &stat, handle, &look);
    if (ret < 0)
        handle_free(req->fuse, handle);
    return ret;
}

/* --- READLINK --------------------------------------------------------------------------------- */
int readlink_run(struct request *req)
{
    struct readlink_args args = { .inode = request_inode(req), .size = 4096 };
    struct readlink_reply out = {};
    int ret = fop_readlink(fuse_child(req->fuse), &req->call, &args, &out);

    if (ret >= 0 && !out.path)
        ret = -EIO;
    if (ret >= 0)
        ret = request_reply(req, out.path, strlen(out.path));
    readlink_reply_fini(&out);
    return ret;
}

/* --- UNLINK, RMDIR, RENAME, LINK -------------------------------------------------------------- */
int unlink_run(struct request *req)
{
    size_t offset = 0;
    struct unlink_args args = { .parent = request_inode(req) };
    int ret = request_name(req, &offset, &args.name);
    if (ret < 0)
        return ret;

    struct unlink_reply out = {};
    bound_keep(req, args.parent, args.name);
    ret = fop_unlink(fuse_child(req->fuse), &req->call, &args, &out);
    unlink_reply_fini(&out);
    return ret < 0 ? ret : request_reply(req, NULL, 0);
}

int rmdir_run(struct request *req)
{
    size_t offset = 0;
    struct rmdir_args args = { .parent = request_inode(req) };
    int ret = request_name(req, &offset, &args.name);
    if (ret < 0)
        return ret;

    struct rmdir_reply out = {};
    ret = fop_rmdir(fuse_child(req->fuse), &req->call, &args, &out);
    rmdir_reply_fini(&out);
    return ret < 0 ? ret : request_reply(req, NULL, 0);
}

static int rename_do(struct request *req, uint64_t newdir, size_t offset, uint32_t flags)
{
    uint32_t brick_flags = flags & (RENAME_NOREPLACE | RENAME_EXCHANGE);
    AUTO(dict) xdata = brick_flags ? dict_new() : NULL;

    if (brick_flags && (!xdata || dict_set_int(xdata, RENAME_FLAGS_KEY, brick_flags) < 0))
        return -ENOMEM;
    struct rename_args args = { .oldparent = request_inode(req),
                                .newparent = nodeid_inode(req->fuse, newdir),
                                .xdata = xdata };
    int ret = request_name(req, &offset, &args.oldname);
    if (ret == 0)
        ret = request_name_in(req, newdir, &offset, &args.newname);
    if (ret < 0)
        return ret;

    struct rename_reply out = {};
    if (!brick_flags)
        bound_keep(req, args.newparent, args.newname);
    coherence_note_rename(req->fuse, &args, flags & RENAME_EXCHANGE);
    ret = flags & RENAME_WHITEOUT ? whiteout_rename(req, &args)
                                  : fop_rename(fuse_child(req->fuse), &req->call, &args, &out);
    if (ret >= 0)
        moved_note_rename(req->fuse, &args,
                          out.stat.mode && !(flags & RENAME_EXCHANGE) ? &out.stat : NULL);
    rename_reply_fini(&out);
    return ret < 0 ? ret : request_reply(req, NULL, 0);
}

int rename_run(struct request *req)
{
    const struct fuse_rename_in *in = request_in(req);
    return rename_do(req, in->newdir, sizeof(*in), 0);
}

int rename2_run(struct request *req)
{
    const struct fuse_rename2_in *in = request_in(req);

    if (in->flags & ~(uint32_t)(RENAME_NOREPLACE | RENAME_EXCHANGE | RENAME_WHITEOUT))
        return -EINVAL;
    return rename_do(req, in->newdir, sizeof(*in), in->flags);
}

int link_run(struct request *req)
{
    const struct fuse_link_in *in = request_in(req);
    struct link_args args = { .inode = nodeid_inode(req->fuse, in->oldnodeid),
                              .newparent = request_inode(req) };
    size_t offset = sizeof(*in);
    int ret = nodeid_is_tree(in->oldnodeid) ? -EXDEV : request_name(req, &offset, &args.newname);
    if (ret < 0)
        return ret;

    struct link_reply out = {};
    ret = fop_link(fuse_child(req->fuse), &req->call, &args, &out);
    struct iatt stat = out.stat;
    link_reply_fini(&out);
    return ret < 0 ? ret : entry_reply(req, args.newname, &stat);
}
