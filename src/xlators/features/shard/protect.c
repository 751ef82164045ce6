/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A block does not follow its file's mode or directory, so users on the servers must not be able to
 * read any. Earlier versions and GlusterFS created /.shard and the blocks readable. The directory
 * is changed last, and tells that the blocks are done. */
#include <errno.h>

#include "xlators/features/shard/shard.h"

int shard_chmod(struct shard_op *op, struct inode *inode, uint32_t mode)
{
    const struct setattr_args in = { .inode = inode, .stat.mode = mode, .valid = VALID_MODE };

    return shard_call(op, FOP_SETATTR, &in, NULL);
}

static int protect_block(struct shard_op *op, const char *name, void *dir)
{
    const struct lookup_args in = { .parent = dir, .name = name };
    struct lookup_reply out = { 0 };
    int ret = name[0] == '.' ? 0 : shard_call(op, FOP_LOOKUP, &in, &out);

    if (ret >= 0 && S_ISREG(out.stat.mode) && (out.stat.mode & (S_IRWXG | S_IRWXO))) {
        AUTO(inode) inode = inode_get(op->xl->graph->inodes, &out.stat.gfid);
        ret = inode ? shard_chmod(op, inode, S_IFREG | SHARD_BLOCK_MODE) : -ENOMEM;
    }
    lookup_reply_fini(&out);
    return shard_is_gone(ret) ? 0 : ret;
}

/* After a failure the next client tries again. */
bool shard_protect(struct shard_op *op)
{
    struct inode *dir = op->shard->dirs[SHARD_BLOCKS];
    int ret = shard_dir_each(op, dir, protect_block, dir);

    if (ret == 0)
        ret = shard_chmod(op, dir, S_IFDIR | SHARD_DIR_MODE);
    if (ret < 0)
        log_debug(op->xl, ret, "cannot make the blocks in /" SHARD_DIR_NAME " private");
    return false;
}
