/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/set_id.h"

#include <errno.h>
#include <sys/stat.h>

#include "graph/fanout.h"

static bool is_in_group(const struct call *call, uint32_t gid)
{
    for (uint32_t i = 0; i < call->group_count; i++)
        if (call->groups[i] == gid)
            return true;
    return call->gid == gid;
}

/* As on Linux: set-group-ID without group execute stays if the caller is in the group. */
static uint32_t bits_to_clear(const struct call *call, const struct iatt *stat)
{
    if (call->uid == 0 || !S_ISREG(stat->mode) || !(stat->mode & (S_ISUID | S_ISGID)))
        return 0;
    bool keeps_gid = !(stat->mode & S_IXGRP) && is_in_group(call, stat->gid);
    return stat->mode & (keeps_gid ? S_ISUID : S_ISUID | S_ISGID);
}

static int mode_set(struct xlator *top, struct call *call, struct inode *inode, struct fd *fd,
                    uint32_t mode)
{
    const struct setattr_args by_inode = { .inode = inode, .stat.mode = mode, .valid = VALID_MODE };
    const struct fsetattr_args by_fd = { .fd = fd, .stat.mode = mode, .valid = VALID_MODE };
    struct setattr_reply inode_out = { 0 };
    struct fsetattr_reply fd_out = { 0 };
    int ret = fd && !fd->anonymous ? fop_fsetattr(top, call, &by_fd, &fd_out)
                                   : fop_setattr(top, call, &by_inode, &inode_out);

    setattr_reply_fini(&inode_out);
    fsetattr_reply_fini(&fd_out);
    return MIN(ret, 0);
}

/* Mortar's bricks let any writer clear the bits. GlusterFS's allow only the owner and root. */
int set_id_clear(struct xlator *top, const struct call *call, struct inode *inode, struct fd *fd,
                 struct iatt *stat)
{
    const uint32_t bits = bits_to_clear(call, stat), mode = stat->mode & ALLPERMS & ~bits;

    if (!bits)
        return 0;
    struct call own = call_clone(call);
    int ret = mode_set(top, &own, inode, fd, mode);
    if (ret == -EPERM || ret == -EACCES) {
        own.uid = 0;
        ret = mode_set(top, &own, inode, fd, mode);
    }
    if (ret == 0)
        stat->mode &= ~bits;
    return ret;
}

int set_id_clear_open(struct xlator *top, const struct call *call, struct fd *fd)
{
    struct fstat_reply out = { 0 };

    if (call->uid == 0)
        return 0;
    struct call own = call_clone(call);
    int ret = fop_fstat(top, &own, &(struct fstat_args){ .fd = fd }, &out);
    if (ret >= 0)
        ret = set_id_clear(top, call, fd->inode, fd, &out.stat);
    fstat_reply_fini(&out);
    return ret;
}
