/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/trash/io.h"

#include "fop/keys.h"
#include "graph/gate.h"

int trash_call(const struct trash_io *io, enum fop op, const void *args, void *reply)
{
    struct graph *graph = io->xl->graph;
    struct call call = io->call;
    union fop_reply own;
    void *out = reply ?: memset(&own, 0, sizeof(own));
    const int ret = io->is_background ? graph_call(graph, &graph->top, &call, op, args, out)
                                      : fop_call(first_child(io->xl), &call, op, args, out);

    if (!reply)
        fop_reply_fini(op, &own);
    return MIN(ret, 0);
}

struct inode *trash_inode(const struct trash_io *io, const gfid_t *gfid)
{
    return inode_get(io->xl->graph->inodes, gfid);
}

int trash_lookup(const struct trash_io *io, const gfid_t *dir, const char *name,
                 struct iatt *ret_stat)
{
    AUTO(inode) inode = trash_inode(io, dir);
    const struct lookup_args in = { .inode = *name ? NULL : inode,
                                    .parent = *name ? inode : NULL,
                                    .name = name };
    struct lookup_reply out = { 0 };
    const int ret = inode ? trash_call(io, FOP_LOOKUP, &in, &out) : -ENOMEM;

    *ret_stat = out.stat;
    lookup_reply_fini(&out);
    return ret;
}

/* The xdata by which bricks admit a new name to the trash. */
static struct dict *admission_new(void)
{
    AUTO(dict) xdata = dict_new();

    return xdata && dict_set_int(xdata, TRASH_KEY, 1) == 0 ? TAKE(xdata) : NULL;
}

int trash_mkdir(const struct trash_io *io, const gfid_t *dir, const char *name, struct iatt *stat)
{
    AUTO(inode) parent = trash_inode(io, dir);
    AUTO(dict) xdata = admission_new();
    const struct mkdir_args in = {
        .parent = parent, .name = name, .mode = stat->mode, .xdata = xdata
    };
    struct mkdir_reply out = { 0 };

    if (!parent || !xdata || dict_set_gfid(xdata, "gfid-req", &stat->gfid) < 0)
        return -ENOMEM;
    const int ret = trash_call(io, FOP_MKDIR, &in, &out);
    *stat = out.stat;
    mkdir_reply_fini(&out);
    return ret;
}

int trash_setattr(const struct trash_io *io, const struct iatt *stat, int32_t valid)
{
    AUTO(inode) inode = trash_inode(io, &stat->gfid);
    AUTO(dict) xdata = admission_new();
    const struct setattr_args in = {
        .inode = inode, .stat = *stat, .valid = valid, .xdata = xdata
    };

    return inode && xdata ? trash_call(io, FOP_SETATTR, &in, NULL) : -ENOMEM;
}

int trash_getxattr(const struct trash_io *io, const gfid_t *gfid, const char *name,
                   struct dict **ret_xattrs)
{
    AUTO(inode) inode = trash_inode(io, gfid);
    const struct getxattr_args in = { .inode = inode, .name = name };
    struct getxattr_reply out = { 0 };
    const int ret = inode ? trash_call(io, FOP_GETXATTR, &in, &out) : -ENOMEM;

    *ret_xattrs = TAKE(out.dict);
    getxattr_reply_fini(&out);
    return ret;
}

int trash_drop_acls(const struct trash_io *io, const gfid_t *dir)
{
    static const char *const names[] = { TRASH_ACCESS_ACL, TRASH_DEFAULT_ACL };
    AUTO(inode) inode = trash_inode(io, dir);
    AUTO(dict) xattrs = NULL;
    int ret = inode ? trash_getxattr(io, dir, "", &xattrs) : -ENOMEM;

    for (size_t i = 0; ret == 0 && i < ARRAY_SIZE(names); i++)
        if (dict_get(xattrs, names[i]))
            ret = trash_call(io, FOP_REMOVEXATTR,
                             &(struct removexattr_args){ .inode = inode, .name = names[i] }, NULL);
    return ret;
}

int trash_move(const struct trash_io *io, const gfid_t *from, const char *old_name,
               const gfid_t *to, const char *new_name, struct rename_reply *out)
{
    AUTO(inode) old_parent = trash_inode(io, from);
    AUTO(inode) new_parent = trash_inode(io, to);
    AUTO(dict) xdata = admission_new();
    const struct rename_args in = { .oldparent = old_parent,
                                    .oldname = old_name,
                                    .newparent = new_parent,
                                    .newname = new_name,
                                    .xdata = xdata };

    if (!old_parent || !new_parent || !xdata)
        return -ENOMEM;
    return dict_set_int(xdata, RENAME_FLAGS_KEY, RENAME_NOREPLACE)
               ?: trash_call(io, FOP_RENAME, &in, out);
}

int trash_link(const struct trash_io *io, const gfid_t *file, const gfid_t *dir, const char *name)
{
    AUTO(inode) inode = trash_inode(io, file);
    AUTO(inode) parent = trash_inode(io, dir);
    AUTO(dict) xdata = admission_new();
    const struct link_args in = {
        .inode = inode, .newparent = parent, .newname = name, .xdata = xdata
    };

    return inode && parent && xdata ? trash_call(io, FOP_LINK, &in, NULL) : -ENOMEM;
}

int trash_erase(const struct trash_io *io, const gfid_t *dir, const char *name, bool is_dir)
{
    assert(trash_is_inner(dir));
    AUTO(inode) parent = trash_inode(io, dir);

    if (!parent)
        return -ENOMEM;
    if (is_dir)
        return trash_call(io, FOP_RMDIR, &(struct rmdir_args){ .parent = parent, .name = name },
                          NULL);
    AUTO(dict) xdata = dict_new();
    const struct unlink_args in = { .parent = parent, .name = name, .xdata = xdata };
    if (!xdata || dict_set_int(xdata, DISCARDED_KEY, 1) < 0)
        return -ENOMEM;
    return trash_call(io, FOP_UNLINK, &in, NULL);
}

int trash_statfs(const struct trash_io *io, struct fsstat *ret_stat)
{
    AUTO(inode) top = trash_inode(io, &trash_top);
    struct statfs_reply out = { 0 };
    const int ret = top ? trash_call(io, FOP_STATFS, &(struct statfs_args){ .inode = top }, &out)
                        : -ENOMEM;

    *ret_stat = out.statfs;
    statfs_reply_fini(&out);
    return ret;
}
