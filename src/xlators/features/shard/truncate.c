/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* TRUNCATE and FTRUNCATE. Data is cut before the size: an interrupted truncate leaves zeros in the
 * part that was to go, never old data past the end that a later extension would bring back.
 * Where several blocks are involved, both steps are synced, so a power cut has the same effect. */
#include <errno.h>
#include <fcntl.h>

#include "xlators/features/shard/shard.h"

enum {
    TRIES_MAX = 2
};

/* As the caller, so that the brick checks permissions and sets the times. */
static int base_truncate(struct shard_op *op, enum fop fop, const void *args, uint64_t size,
                         void *reply)
{
    union fop_args copy;

    memcpy(&copy, args, fop_info[fop].args_size);
    *(fop == FOP_TRUNCATE ? &copy.truncate.offset
                          : &copy.ftruncate.offset) = MIN(size, op->file->block_size);
    shard_note_begin(op);
    int ret = shard_forward(op, fop, &copy, reply);
    if (ret >= 0)
        shard_note_change(op, 0, fop_reply_prestat(fop, reply), fop_reply_poststat(fop, reply));
    return ret;
}

static int block_truncate(struct shard_op *op, uint64_t index, uint64_t size)
{
    struct ftruncate_args args = { .offset = size };
    struct ftruncate_reply out = { 0 };
    const struct shard_request request = {
        .fop = FOP_FTRUNCATE,
        .index = index,
        .args = &args,
        .fd = &args.fd,
        .reply = &out,
    };
    int ret = shard_block_call(op, &request);

    ftruncate_reply_fini(&out);
    return ret == -ENOENT ? 0 : ret;
}

static int size_sync(struct shard_op *op)
{
    AUTO(fd) fd = fd_anonymous(op->file->inode);

    return fd ? shard_call(op, FOP_FSYNC, &(struct fsync_args){ .fd = fd }, NULL) : -ENOMEM;
}

static int shrink(struct shard_op *op, uint64_t old_size, uint64_t size, const struct iatt *base)
{
    struct shard_file *file = op->file;
    uint64_t last = shard_last_index(size, file->block_size), freed = 0;
    int ret = shard_blocks_remove(op, &file->inode->gfid, last + 1,
                                  shard_last_index(old_size, file->block_size), &freed);

    if (ret == 0 && last > 0)
        ret = block_truncate(op, last, size - last * file->block_size);
    if (ret >= 0 && last > 0 && size < old_size)
        ret = shard_write_back(op);
    if (ret < 0)
        return ret;
    shard_blocks_forget(op->shard, file, last + 1);
    uint64_t sectors = shard_stat_cached(op).blocks;
    ret = shard_size_set(op, size, last == 0 ? base->blocks : sectors - MIN(sectors, freed));
    return ret < 0 || old_size <= MAX(size, file->block_size) ? ret : size_sync(op);
}

static int truncate_locked(struct shard_op *op, enum fop fop, const void *args, uint64_t size,
                           void *reply)
{
    struct iatt pre, *post = fop_reply_poststat(fop, reply);
    int ret = shard_stat_fetch(op, op->file->inode, &pre);

    if (ret < 0)
        return ret;
    ret = base_truncate(op, fop, args, size, reply);
    if (ret < 0)
        return ret;
    ret = size > pre.size ? shard_size_raise(op, size, true) : shrink(op, pre.size, size, post);
    *fop_reply_prestat(fop, reply) = pre;
    *post = shard_stat_cached(op);
    return ret;
}

static int truncate_run(struct shard_op *op, enum fop fop, const void *args, uint64_t size,
                        void *reply)
{
    unsigned tries = 0;

    frwlock_write(&op->file->content);
    shard_store_attributes(op);
    int ret;
    while ((ret = shard_lock(op)) >= 0) {
        ret = truncate_locked(op, fop, args, size, reply);
        if (shard_unlock(op) || ret < 0 || ++tries == TRIES_MAX)
            break;
        fop_reply_fini(fop, reply); /* others may have written between the cut and the new size */
    }
    shard_store_attributes(op);
    frwlock_unlock(&op->file->content);
    return ret;
}

int shard_truncate(struct shard_op *op, enum fop fop, const void *args, void *reply)
{
    uint64_t size = fop == FOP_TRUNCATE ? ((const struct truncate_args *)args)->offset
                                        : ((const struct ftruncate_args *)args)->offset;

    if (size > INT64_MAX)
        return -EINVAL;
    shard_fence_begin(op, fop_subject_fd(fop, args));
    return shard_size_fits(op->file, size) ? truncate_run(op, fop, args, size, reply) : -EFBIG;
}

/* The open has checked permissions. The base file is cut again because it was not locked then. */
int shard_truncate_opened(struct shard_op *op)
{
    AUTO(fd) fd = fd_anonymous(op->file->inode);
    const struct ftruncate_args in = { .fd = fd };
    struct ftruncate_reply out = { 0 };
    int ret = fd ? truncate_run(op, FOP_FTRUNCATE, &in, 0, &out) : -ENOMEM;

    ftruncate_reply_fini(&out);
    return ret;
}
