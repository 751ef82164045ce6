/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* lsattr and chattr. The kernel checks CAP_LINUX_IMMUTABLE, and the bricks enforce the flags. */
#include <errno.h>
#include <linux/fs.h>

#include "fop/keys.h"
#include "xlators/mount/fuse/ops/ops.h"

union argument {
    uint32_t flags;
    struct fsxattr extended;
};

/* -ENOTTY: the bricks would not enforce them. */
static int flags_get(struct request *req, uint32_t *ret_flags)
{
    const struct getxattr_args in = { .inode = request_inode(req), .name = FILE_FLAGS_QUERY };
    struct getxattr_reply out = { 0 };
    int ret = fop_getxattr(fuse_child(req->fuse), &req->call, &in, &out);
    const char *letters = dict_get_str(out.dict, FILE_FLAGS_QUERY) ?: "";

    *ret_flags = (strchr(letters, 'a') ? FS_APPEND_FL : 0) |
                 (strchr(letters, 'i') ? FS_IMMUTABLE_FL : 0);
    if (ret == -ENODATA || ret == -EOPNOTSUPP || ret == -EINVAL || (ret >= 0 && !*letters))
        ret = -ENOTTY;
    getxattr_reply_fini(&out);
    return MIN(ret, 0);
}

static int flags_set(struct request *req, uint32_t flags)
{
    const char *letters = flags == FS_APPEND_FL ? "a" : flags == FS_IMMUTABLE_FL ? "i" : "ai";
    AUTO(dict) xattrs = dict_new();
    const struct setxattr_args setting = { .inode = request_inode(req), .dict = xattrs };
    const struct removexattr_args removal = { .inode = setting.inode, .name = FILE_FLAGS_XATTR };
    const enum fop op = flags ? FOP_SETXATTR : FOP_REMOVEXATTR;
    union fop_reply out;

    if (flags & ~(uint32_t)(FS_APPEND_FL | FS_IMMUTABLE_FL))
        return -EOPNOTSUPP;
    if (!xattrs || dict_set_bytes(xattrs, FILE_FLAGS_XATTR, letters, (uint32_t)strlen(letters)) < 0)
        return -ENOMEM;
    memset(&out, 0, sizeof(out));
    const int ret = fop_call(fuse_child(req->fuse), &req->call, op,
                             flags ? (const void *)&setting : &removal, &out);
    fop_reply_fini(op, &out);
    return ret == -ENODATA ? 0 : MIN(ret, 0);
}

/* Anything that has no equivalent becomes flags that flags_set refuses. */
static uint32_t flags_of_extended(const struct fsxattr *extended)
{
    const uint32_t xflags = extended->fsx_xflags;

    if ((xflags & ~(uint32_t)(FS_XFLAG_APPEND | FS_XFLAG_IMMUTABLE)) || extended->fsx_projid ||
        extended->fsx_extsize || extended->fsx_cowextsize)
        return UINT32_MAX;
    return (xflags & FS_XFLAG_APPEND ? FS_APPEND_FL : 0) |
           (xflags & FS_XFLAG_IMMUTABLE ? FS_IMMUTABLE_FL : 0);
}

static int flags_run(struct request *req)
{
    const struct fuse_ioctl_in *in = request_in(req);
    struct {
        struct fuse_ioctl_out head;
        union argument argument;
    } out;
    union argument *argument = &out.argument;
    uint32_t flags;

    if (in->in_size > MIN(sizeof(*argument), req->body_bytes - sizeof(*in)) ||
        in->out_size > sizeof(*argument))
        return -EINVAL;
    memset(&out, 0, sizeof(out));
    memcpy(argument, in + 1, in->in_size);
    int ret = flags_get(req, &flags);
    if (in->cmd == FS_IOC_GETFLAGS) {
        argument->flags = flags;
    } else if (in->cmd == FS_IOC_FSGETXATTR) {
        argument->extended.fsx_xflags = (flags & FS_APPEND_FL ? FS_XFLAG_APPEND : 0) |
                                        (flags & FS_IMMUTABLE_FL ? FS_XFLAG_IMMUTABLE : 0);
    } else if (ret == 0) {
        const uint32_t wanted = in->cmd == FS_IOC_SETFLAGS ? argument->flags
                                                           : flags_of_extended(&argument->extended);
        /* Older kernels pass the ioctl on unchecked. */
        ret = wanted == flags ? 0 : req->call.uid == 0 ? flags_set(req, wanted) : -EPERM;
    }
    return ret ?: request_reply(req, &out, sizeof(out.head) + in->out_size);
}

const struct operation *file_flags_operation(const struct request *req)
{
    static const struct operation flags = { "IOCTL", flags_run, sizeof(struct fuse_ioctl_in),
                                            .flags = OP_INODE };
    const struct fuse_ioctl_in *in = request_in(req);

    if (req->in.opcode != FUSE_IOCTL || req->body_bytes < sizeof(*in))
        return NULL;
    return in->cmd == FS_IOC_GETFLAGS || in->cmd == FS_IOC_SETFLAGS ||
                   in->cmd == FS_IOC_FSGETXATTR || in->cmd == FS_IOC_FSSETXATTR
               ? &flags
               : NULL;
}
