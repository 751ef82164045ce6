/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/set_id.h"

#include <errno.h>
#include <sys/stat.h>

#include "graph/fanout.h"
#include "graph/graph.h"

static bool is_in_group(const struct call *call, uint32_t gid)
{
    for (uint32_t i = 0; i < call->group_count; i++)
        if (call->groups[i] == gid)
            return true;
    return call->gid == gid;
}

static uint32_t bits_of(const struct iatt *stat)
{
    return S_ISREG(stat->mode) ? stat->mode & (S_ISUID | S_ISGID) : 0;
}

/* As on Linux: set-group-ID without group execute stays if the caller is in the group. */
static uint32_t bits_to_clear(const struct call *call, const struct iatt *stat)
{
    if (!bits_of(stat))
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
static int clear(struct xlator *top, const struct call *call, struct inode *inode, struct fd *fd,
                 uint32_t bits, struct iatt *stat)
{
    const uint32_t mode = stat->mode & ALLPERMS & ~bits;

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

/* Only a brick knows whom it squashes. The question is about the root directory, because the file
 * may have no name. */
int set_id_clear_if_squashed(struct xlator *top, const struct call *call, struct inode *inode,
                             struct fd *fd, struct iatt *stat)
{
    if (!bits_of(stat))
        return 0;
    AUTO(inode) root = inode_get(top->graph->inodes, &gfid_root);
    AUTO(dict) xdata = dict_new();
    if (!root || !xdata || dict_set_int(xdata, UNSQUASHED_KEY, 1) < 0)
        return -ENOMEM;
    struct call own = call_clone(call);
    struct access_reply out = { 0 };
    int ret = fop_access(top, &own, &(struct access_args){ .inode = root, .xdata = xdata }, &out);

    access_reply_fini(&out);
    return ret == -EACCES ? clear(top, call, inode, fd, bits_of(stat), stat) : MIN(ret, 0);
}

int set_id_clear(struct xlator *top, const struct call *call, struct inode *inode, struct fd *fd,
                 struct iatt *stat)
{
    return call->uid == 0 ? set_id_clear_if_squashed(top, call, inode, fd, stat)
                          : clear(top, call, inode, fd, bits_to_clear(call, stat), stat);
}

int set_id_clear_open(struct xlator *top, const struct call *call, struct fd *fd)
{
    struct fstat_reply out = { 0 };
    struct call own = call_clone(call);
    int ret = fop_fstat(top, &own, &(struct fstat_args){ .fd = fd }, &out);
    if (ret >= 0)
        ret = set_id_clear(top, call, fd->inode, fd, &out.stat);
    fstat_reply_fini(&out);
    return ret;
}
