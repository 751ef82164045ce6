/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* New files: CREATE, MKDIR, SYMLINK and MKNOD. */
#include <sys/sysmacros.h>

#include "xlators/nfs/server/nfs3.h"

struct creation {
    char name[NAME_MAX + 1];
    nfs_set_attr attr; /* what remains to be set; borrows from the arguments */
    uint32_t mode;
    struct dict *xdata;
    struct iatt stat, dir_after;
};

typedef int make_fn(struct nfs_request *req, struct creation *new);

static void made(struct creation *new, const struct iatt *stat, const struct iatt *dir_after)
{
    new->stat = *stat;
    new->dir_after = *dir_after;
    new->attr.mode = NULL;
    if (!S_ISREG(stat->mode) || (new->attr.size &&*new->attr.size == 0))
        new->attr.size = NULL;
}

static int create_with(struct nfs_request *req, make_fn *make, uint32_t type,
                       const nfs_set_attr *attr)
{
    AUTO(dict) xdata = gfid_request_for_creation();
    uint32_t private_mode = type == S_IFDIR ? S_IRWXU : S_IRUSR | S_IWUSR;
    struct creation new = {
        .attr = *attr,
        .mode = type | (attr->mode ? *attr->mode & ALLPERMS : private_mode),
        .xdata = xdata,
    };
    int ret = xdata ? nfs_name_copy(&req->args.name, -EEXIST, new.name) : -ENOMEM;

    if (ret == 0)
        ret = make(req, &new);
    if (ret < 0)
        return ret;
    if (req->call.uid != 0) /* some clients name their own user, which may have been squashed */
        new.attr.uid = new.attr.gid = NULL;
    AUTO(inode) dir = req->inode;
    req->inode = nfs_inode(req, &new.stat.gfid);
    ret = req->inode ? nfs_set_attributes(req, &new.attr, &new.stat) : -ENOMEM;
    if (ret == 0)
        ret = nfs_sync_directory(req, dir);
    writer_u32(req->reply, true);
    nfs_put_handle(req, &new.stat.gfid);
    struct iatt stamped = new.stat;
    if (ret == 0 && type == S_IFDIR && nfs_stat(req, &stamped) < 0)
        stamped = (struct iatt){ 0 };
    nfs_put_attr(req, &stamped);
    nfs_put_after(req, &new.dir_after);
    return ret;
}

/* --- CREATE ----------------------------------------------------------------------------------- */

static bool has_verifier(const struct iatt *stat, const nfs_set_attr *attr)
{
    return stat->size == 0 && stat->atime.sec == attr->atime.nfs_set_time_u.value.sec &&
           stat->mtime.sec == attr->mtime.nfs_set_time_u.value.sec;
}

static int use_existing(struct nfs_request *req, struct creation *new)
{
    bool is_exclusive = req->args.create.how.mode == NFS_EXCLUSIVE;
    int ret = nfs_look_up(req, &req->handle.gfid, new->name, &new->stat);

    if (ret == -ENOENT) /* it has just been removed */
        return is_exclusive ? -EEXIST : -EAGAIN;
    if (ret < 0)
        return ret;
    if (!S_ISREG(new->stat.mode) || (is_exclusive && !has_verifier(&new->stat, &new->attr)))
        return -EEXIST;
    new->attr = (nfs_set_attr){ .size = new->attr.size };
    return 0;
}

static int make_file(struct nfs_request *req, struct creation *new)
{
    AUTO(fd) fd = fd_new(NULL, O_RDWR | O_CREAT | O_EXCL, NFS_PID);
    if (!fd)
        return -ENOMEM;

    const struct create_args in = {
        .parent = req->inode,
        .name = new->name,
        .fd = fd,
        .flags = fd->flags,
        .mode = new->mode,
        .xdata = new->xdata,
    };
    REPLY(create) out = { 0 };
    int ret = fop_create(nfs_top(req), &req->call, &in, &out);
    if (ret == -EEXIST && req->args.create.how.mode != NFS_GUARDED)
        return use_existing(req, new);
    if (ret == -ESTALE && fd->inode) /* not the directory: the client is to try again */
        return -EAGAIN;
    made(new, &out.stat, &out.postparent);
    return ret;
}

/* 31 bits, because some file systems end in 2038. */
static nfs_set_time verifier_time(uint64_t half)
{
    return (nfs_set_time){ .how = NFS_CLIENT_TIME, .nfs_set_time_u.value.sec = half & INT32_MAX };
}

int nfs3_create(struct nfs_request *req)
{
    const nfs_create_how *how = &req->args.create.how;

    if (how->mode != NFS_EXCLUSIVE)
        return create_with(req, make_file, S_IFREG, &how->nfs_create_how_u.attr);
    /* The times hold the verifier until the client's SETATTR replaces them. */
    const nfs_set_attr attr = {
        .atime = verifier_time(how->nfs_create_how_u.verifier >> 32),
        .mtime = verifier_time(how->nfs_create_how_u.verifier),
    };
    return create_with(req, make_file, S_IFREG, &attr);
}

/* --- MKDIR, SYMLINK, MKNOD -------------------------------------------------------------------- */

static int make_directory(struct nfs_request *req, struct creation *new)
{
    const struct mkdir_args in = {
        .parent = req->inode,
        .name = new->name,
        .mode = new->mode,
        .xdata = new->xdata,
    };
    REPLY(mkdir) out = { 0 };
    int ret = fop_mkdir(nfs_top(req), &req->call, &in, &out);

    made(new, &out.stat, &out.postparent);
    return ret;
}

int nfs3_mkdir(struct nfs_request *req)
{
    return create_with(req, make_directory, S_IFDIR, &req->args.mkdir.attr);
}

static int make_symlink(struct nfs_request *req, struct creation *new)
{
    AUTO_FREE char *target = malloc(PATH_MAX);
    const struct symlink_args in = {
        .parent = req->inode,
        .name = new->name,
        .target = target,
        .xdata = new->xdata,
    };
    REPLY(symlink) out = { 0 };
    int ret = target ? nfs_text_copy(&req->args.symlink.target, target, PATH_MAX) : -ENOMEM;

    if (ret == 0)
        ret = fop_symlink(nfs_top(req), &req->call, &in, &out);
    made(new, &out.stat, &out.postparent);
    return ret;
}

int nfs3_symlink(struct nfs_request *req)
{
    return create_with(req, make_symlink, S_IFLNK, &req->args.symlink.attr);
}

static int make_node(struct nfs_request *req, struct creation *new)
{
    const nfs_device *device = &req->args.mknod.node.nfs_node_u.device; /* else zeroed */
    const struct mknod_args in = {
        .parent = req->inode,
        .name = new->name,
        .mode = new->mode,
        .dev = makedev(device->major, device->minor),
        .xdata = new->xdata,
    };
    REPLY(mknod) out = { 0 };
    int ret = fop_mknod(nfs_top(req), &req->call, &in, &out);

    made(new, &out.stat, &out.postparent);
    return ret;
}

int nfs3_mknod(struct nfs_request *req)
{
    const nfs_node *node = &req->args.mknod.node;
    uint32_t type = nfs_type_mode(node->type);

    if (S_ISSOCK(type) || S_ISFIFO(type))
        return create_with(req, make_node, type, &node->nfs_node_u.attr);
    if (!S_ISBLK(type) && !S_ISCHR(type))
        return -NFS3_BAD_TYPE;
    return req->call.uid == 0 ? create_with(req, make_node, type, &node->nfs_node_u.device.attr)
                              : -EPERM;
}
