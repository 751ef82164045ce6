/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Names of existing files: LOOKUP, REMOVE, RMDIR, RENAME and LINK. */
#include "xlators/nfs/server/files.h"
#include "xlators/nfs/server/nfs3.h"

enum {
    DEPTH_MAX = PATH_MAX / 2
};

int nfs_name_copy(const nfs_name *from, int dots, char name[NAME_MAX + 1])
{
    int ret = nfs_text_copy(&from->name, name, NAME_MAX + 1);

    if (ret == -ENAMETOOLONG)
        return ret;
    if (ret < 0 || !name[0] || strchr(name, '/'))
        return -EACCES; /* RFC 1813, 3.2 */
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 ? dots : 0;
}

int nfs_look_up(struct nfs_request *req, const gfid_t *dir, const char *name, struct iatt *ret_stat)
{
    AUTO(inode) parent = nfs_inode(req, dir);
    AUTO(dict) xdata = gfid_request(); /* for a file that was put directly into the brick */
    const struct lookup_args in = { .parent = parent, .name = name, .xdata = xdata };
    REPLY(lookup) out = { 0 };
    int ret = parent && xdata ? fop_lookup(nfs_top(req), &req->call, &in, &out) : -ENOMEM;

    *ret_stat = out.stat;
    nfs_stamp_directory(ret_stat, out.xdata);
    return MIN(ret, 0);
}

/* A directory moved out of a subdirectory export must not lead to the rest of the volume. */
static int check_inside_export(struct nfs_request *req, struct iatt dir)
{
    if (gfid_is_root(&req->handle.root))
        return 0;
    for (unsigned depth = 0; depth < DEPTH_MAX && !gfid_is_root(&dir.gfid); depth++) {
        if (gfid_equal(&dir.gfid, &req->handle.root))
            return 0;
        int ret = nfs_look_up(req, &dir.gfid, "..", &dir);
        if (ret < 0)
            return ret;
    }
    return -EACCES;
}

static int look_up_in_export(struct nfs_request *req, const char *name, struct iatt *ret_stat)
{
    bool is_parent = strcmp(name, "..") == 0;
    int ret;

    if (strcmp(name, ".") == 0 || (is_parent && gfid_equal(&req->handle.gfid, &req->handle.root))) {
        ret = nfs_stat(req, ret_stat);
        return ret < 0 || S_ISDIR(ret_stat->mode) ? ret : -ENOTDIR;
    }
    ret = nfs_look_up(req, &req->handle.gfid, name, ret_stat);
    return ret == 0 && is_parent ? check_inside_export(req, *ret_stat) : ret;
}

int nfs3_lookup(struct nfs_request *req)
{
    char name[NAME_MAX + 1];
    struct iatt stat;
    int ret = nfs_name_copy(&req->args.name, 0, name);

    if (ret == 0)
        ret = look_up_in_export(req, name, &stat);
    if (ret < 0)
        return ret;
    nfs_put_handle(req, &stat.gfid);
    nfs_put_attr(req, &stat);
    writer_u32(req->reply, false); /* no attributes of the directory */
    return 0;
}

int nfs3_remove(struct nfs_request *req)
{
    char name[NAME_MAX + 1];
    const struct unlink_args in = { .parent = req->inode, .name = name };
    REPLY(unlink) out = { 0 };
    int ret = nfs_name_copy(&req->args.name, -EISDIR, name);
    const gfid_t victim = ret == 0 ? nfs_files_find_victim(req, req->inode, name) : gfid_null;

    if (ret == 0)
        ret = fop_unlink(nfs_top(req), &req->call, &in, &out);
    if (ret >= 0)
        nfs_files_close(req->export->files, &victim);
    nfs_files_recheck(req->export->files);
    nfs_put_after(req, &out.postparent);
    return ret < 0 ? ret : nfs_sync_directory(req, req->inode);
}

int nfs3_rmdir(struct nfs_request *req)
{
    char name[NAME_MAX + 1];
    const struct rmdir_args in = { .parent = req->inode, .name = name };
    REPLY(rmdir) out = { 0 };
    int ret = nfs_name_copy(&req->args.name, -EINVAL, name);

    if (ret == 0)
        ret = fop_rmdir(nfs_top(req), &req->call, &in, &out);
    nfs_put_after(req, &out.postparent);
    return ret < 0 ? ret : nfs_sync_directory(req, req->inode);
}

/* The new name of RENAME or LINK, which must be in the same export. */
static int target_resolve(struct nfs_request *req, const nfs_name *target, int dots,
                          char name[NAME_MAX + 1], struct inode **ret_dir)
{
    struct nfs_handle handle;
    int ret = nfs_handle_parse(target->dir.data.data_val, target->dir.data.data_len, &handle);
    if (ret < 0)
        return ret;
    if (!gfid_equal(&handle.volume_id, &req->export->id) || handle.scope != req->handle.scope)
        return -EXDEV;
    ret = nfs_handle_verify(&handle, req->export->key);
    if (ret < 0)
        return ret;
    *ret_dir = nfs_inode(req, &handle.gfid);
    return *ret_dir ? nfs_name_copy(target, dots, name) : -ENOMEM;
}

int nfs3_rename(struct nfs_request *req)
{
    char from[NAME_MAX + 1], to[NAME_MAX + 1];
    AUTO(inode) dir = NULL;
    int ret = nfs_name_copy(&req->args.rename.from, -EINVAL, from);

    if (ret == 0)
        ret = target_resolve(req, &req->args.rename.to, -EINVAL, to, &dir);
    if (ret < 0)
        return ret;
    const struct rename_args in = {
        .oldparent = req->inode,
        .oldname = from,
        .newparent = dir,
        .newname = to,
    };
    REPLY(rename) out = { 0 };
    const gfid_t victim = nfs_files_find_victim(req, dir, to);
    ret = fop_rename(nfs_top(req), &req->call, &in, &out);
    if (ret >= 0 && (dir != req->inode || strcmp(from, to) != 0))
        nfs_files_close(req->export->files, &victim);
    nfs_files_recheck(req->export->files);
    nfs_put_after(req, &out.postoldparent);
    nfs_put_after(req, &out.postnewparent);
    if (ret >= 0)
        ret = nfs_sync_directory(req, dir);
    return ret < 0 || dir == req->inode ? ret : nfs_sync_directory(req, req->inode);
}

int nfs3_link(struct nfs_request *req)
{
    char name[NAME_MAX + 1];
    AUTO(inode) dir = NULL;
    int ret = target_resolve(req, &req->args.link.to, -EEXIST, name, &dir);
    if (ret < 0)
        return ret;

    const struct link_args in = { .inode = req->inode, .newparent = dir, .newname = name };
    REPLY(link) out = { 0 };
    ret = fop_link(nfs_top(req), &req->call, &in, &out);
    nfs_put_attr(req, &out.stat);
    nfs_put_after(req, &out.postparent);
    return ret < 0 ? ret : nfs_sync_directory(req, dir);
}
