/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* TRUNCATE and FTRUNCATE. A file shrinks in one step, which sets its size and its `is_cutting`
 * flag. Then the data past the end is cut, and the flag is cleared. After an interruption, the next
 * write or truncate finishes the cut first, so that no extension brings old data back. Each step
 * is synced before the next, so that this also holds in a power cut. */
#include <errno.h>
#include <fcntl.h>

#include "core/guards.h"
#include "fop/bitrot.h"
#include "xlators/features/shard/shard.h"

struct truncation {
    enum fop fop;
    const void *args; /* NULL: only an interrupted one is finished */
    void *reply;
    uint64_t size; /* without args: where a change is to begin */
    struct iatt pre;
    bool is_sent, has_size; /* the new size may be stored; it is stored */
};

/* Removes nothing inside the old size. It runs as the caller, so that the brick checks permissions
 * and sets the times. */
static int base_authorize(struct shard_op *op, const struct truncation *truncation)
{
    const enum fop fop = truncation->fop;
    void *reply = truncation->reply;
    uint64_t size = MIN(MAX(truncation->size, truncation->pre.size), op->file->block_size);
    union fop_args copy;

    memcpy(&copy, truncation->args, fop_info[fop].args_size);
    *(fop == FOP_TRUNCATE ? &copy.truncate.offset : &copy.ftruncate.offset) = size;
    fop_reply_fini(fop, reply);
    shard_note_begin(op);
    int ret = shard_forward(op, fop, &copy, reply);
    if (ret < 0)
        return ret;
    shard_note_change(op, 0, fop_reply_prestat(fop, reply), fop_reply_poststat(fop, reply));
    /* What it has cut past the size must not come back after an extension. */
    return fop_reply_prestat(fop, reply)->size > size ? shard_base_sync(op) : ret;
}

/* Cuts the block that holds the end of the file, and corrects the sector count. */
static int last_block_cut(struct shard_op *op, struct shard_layout *layout)
{
    uint64_t index = shard_last_index(layout->size, op->file->block_size);
    AUTO(fd) base = fd_anonymous(op->file->inode);
    struct ftruncate_args args = { .fd = base,
                                   .offset = layout->size - index * op->file->block_size };
    struct ftruncate_reply out = { 0 };
    const struct shard_request request = {
        .fop = FOP_FTRUNCATE,
        .index = index,
        .args = &args,
        .fd = &args.fd,
        .reply = &out,
    };
    int ret = base ? shard_block_call(op, &request) : -ENOMEM;

    if (ret >= 0 && index > 0)
        layout->sectors -= MIN(layout->sectors, out.prestat.blocks);
    if (ret >= 0)
        layout->sectors = out.poststat.blocks + (index > 0 ? layout->sectors : 0);
    const bool has_cut = out.prestat.size > args.offset;
    ftruncate_reply_fini(&out);
    if (ret >= 0 && (layout->is_cutting || has_cut))
        ret = index > 0 ? shard_write_back(op) : shard_base_sync(op);
    return ret == -ENOENT ? 0 : MIN(ret, 0);
}

/* Removes all that lies past the size. */
static int cut(struct shard_op *op, struct shard_layout layout)
{
    struct shard_file *file = op->file;
    uint64_t last = shard_last_index(layout.size, file->block_size), freed = 0;
    int ret = shard_blocks_remove(op, &file->inode->gfid, last + 1,
                                  shard_last_index(shard_extent(&layout), file->block_size),
                                  &freed);

    layout.sectors -= MIN(layout.sectors, freed);
    if (ret == 0)
        ret = last_block_cut(op, &layout);
    if (ret < 0)
        return ret;
    shard_blocks_forget(op->shard, file, last + 1);
    layout.reach = shard_reach_to(&layout, 0);
    layout.is_cutting = false;
    return shard_size_set(op, &layout);
}

/* No disk may keep the cut if the base file loses its new size. */
static int cut_durably(struct shard_op *op, struct shard_layout layout)
{
    int ret = shard_base_sync(op);

    return ret < 0 ? ret : cut(op, layout);
}

/* A GlusterFS writer may have come since it began. */
static int clearing_finish(struct shard_op *op)
{
    int ret = shard_glusterfs_writers_hold(op);

    if (ret == -EBUSY)
        return shard_clearing_cancel(op) ?: -EBUSY;
    ret = ret ?: cut_durably(op, op->layout);
    op->held_ns = 0;
    return ret;
}

/* Fetches the attributes of a file in which no cut is left to do. A client that has lost the lock
 * may still have requests on their way to the blocks, and they must not meet new data. */
static int cut_resume(struct shard_op *op, struct iatt *ret_stat)
{
    int ret = shard_stat_fetch(op, op->file->inode, ret_stat);

    if (ret == 0 && op->layout.is_cutting && op->layout.reach > op->file->block_size) {
        env_sleep(SHARD_FENCE_EXPIRY_NS);
        ret = shard_stat_fetch(op, op->file->inode, ret_stat);
    }
    if (ret < 0 || !op->layout.is_cutting)
        return ret;
    ret = op->layout.is_clearing ? clearing_finish(op) : cut_durably(op, op->layout);
    return ret < 0 ? ret : shard_stat_fetch(op, op->file->inode, ret_stat);
}

/* A disk cannot cut inside a block that it cannot read. An unfinished cut would stop all writes. */
static int cut_check(struct shard_op *op, uint64_t size)
{
    if (size % SUM_BLOCK_BYTES == 0 || op->shard->has_lost_blocks)
        return 0;
    return shard_find_data(op, size - 1, 1) == -EIO ? -EIO : 0;
}

/* A live writer whose data this removes finds the flag, or later the new count, and repeats.
 * -EBUSY: the data may be a GlusterFS writer's, which would not. */
static int gap_clear(struct shard_op *op, uint64_t end, struct iatt *stat)
{
    char gfid[UUID_TEXT_SIZE];
    int ret = shard_gap_check(op, end);

    if (ret != MUST_FINISH_CUT)
        return ret;
    ret = shard_glusterfs_writers_hold(op);
    op->held_ns = 0;
    if (ret < 0)
        return ret;
    guards_count(GUARD_DATA_PAST_END);
    log_warn(op->xl, 0, "removing data that an unfinished write has left past the end of gfid %s",
             gfid_format(&op->file->inode->gfid, gfid));
    op->file->check_due_ns = 0;
    return shard_reach_raise(op, shard_data_limit(op), true) ?: cut_resume(op, stat);
}

/* The new reach lets that truncate find all blocks. */
static int gap_refuse(struct shard_op *op)
{
    char gfid[UUID_TEXT_SIZE];

    guards_count(GUARD_DATA_PAST_END);
    log_error(op->xl, -EBUSY,
              "cannot extend gfid %s: the data past its end may belong to a running write of "
              "GlusterFS. If a crash has left it, stop all programs that "
              "use the file, and run 'truncate -s +0 FILE' on a mount of this release",
              gfid_format(&op->file->inode->gfid, gfid));
    return shard_reach_raise(op, shard_data_limit(op), false) ?: -EBUSY;
}

static int shrink(struct shard_op *op, struct truncation *truncation, struct shard_layout layout)
{
    layout.reach = MAX(shard_reach_to(&layout, layout.size), layout.reach);
    layout.size = truncation->size;
    layout.is_cutting = true;
    layout.is_clearing = false;
    op->file->check_due_ns = 0;
    int ret = shard_size_set(op, &layout);
    truncation->is_sent = true;
    truncation->has_size = ret == 0;
    return ret < 0 ? ret : cut_durably(op, layout);
}

static int truncate_locked(struct shard_op *op, struct truncation *truncation)
{
    struct iatt stat = shard_stat_cached(op);
    int ret = cut_resume(op, &stat);

    if (ret == -EIO && op->layout.is_cutting && truncation->args && !truncation->is_sent &&
        truncation->size < op->layout.size)
        ret = 0; /* the block that cannot be cut may lie past the new end */
    if (ret == 0 && !truncation->is_sent)
        ret = truncation->args && truncation->size < stat.size
                  ? cut_check(op, truncation->size)
                  : gap_clear(op, truncation->size, &stat);
    if (ret < 0 || !truncation->args || truncation->has_size)
        return ret;
    if (truncation->is_sent && stat.size != truncation->pre.size)
        return stat.size == truncation->size ? 0 : -ENOTCONN; /* it must not take effect twice */
    const struct shard_layout layout = op->layout;
    truncation->pre = stat;
    ret = base_authorize(op, truncation);
    if (ret < 0)
        return ret;
    if (truncation->size > stat.size)
        return shard_size_raise(op, truncation->size, true);
    return truncation->size == stat.size ? cut(op, layout) : shrink(op, truncation, layout);
}

static int truncate_run(struct shard_op *op, struct truncation *truncation)
{
    int ret = -ETIME;

    frwlock_write(&op->file->content);
    shard_store_attributes(op);
    /* Each attempt gives a slow writer another second to raise the size. */
    for (unsigned tries = 0; (ret == -ETIME || ret == -EBUSY) && tries < SHARD_LOCK_TRIES_MAX;
         tries++) {
        ret = shard_lock_fenced(op);
        if (ret < 0)
            break;
        ret = truncate_locked(op, truncation);
        shard_unlock(op);
    }
    if (ret == -EBUSY && !truncation->is_sent)
        ret = gap_refuse(op);
    shard_store_attributes(op);
    frwlock_unlock(&op->file->content);
    return ret == -ETIME ? -ENOTCONN : ret;
}

static int truncate_to(struct shard_op *op, enum fop fop, const void *args, uint64_t size,
                       void *reply)
{
    struct truncation truncation = { .fop = fop, .args = args, .reply = reply, .size = size };
    int ret = truncate_run(op, &truncation);

    *fop_reply_prestat(fop, reply) = truncation.pre;
    *fop_reply_poststat(fop, reply) = shard_stat_cached(op);
    if (ret < 0 && truncation.has_size && ret != -ENOTCONN && ret != -FOP_OUTDATED)
        return -EIO; /* other errors promise that nothing has changed */
    return ret;
}

int shard_truncate_finish(struct shard_op *op, uint64_t gap_end)
{
    return truncate_run(op, &(struct truncation){ .size = gap_end });
}

/* Like gap_clear, so a writer that extends the file meanwhile repeats. The cut is our own, so no
 * earlier holder of the lock has to be waited for. */
static int excess_clear(struct shard_op *op)
{
    struct iatt stat;
    int ret = cut_resume(op, &stat) ?: shard_glusterfs_writers_hold(op);

    op->held_ns = 0;
    if (ret < 0)
        return ret;
    op->file->check_due_ns = 0;
    ret = shard_reach_raise(op, 0, true) ?: shard_stat_fetch(op, op->file->inode, &stat);
    return ret < 0 || !op->layout.is_clearing ? ret : clearing_finish(op);
}

void shard_excess_release(struct shard_op *op)
{
    frwlock_write(&op->file->content);
    shard_store_attributes(op);
    if (shard_lock_fenced(op) == 0) {
        (void)excess_clear(op); /* the next write finishes it */
        shard_unlock(op);
    }
    shard_store_attributes(op);
    frwlock_unlock(&op->file->content);
}

int shard_truncate(struct shard_op *op, enum fop fop, const void *args, void *reply)
{
    uint64_t size = fop == FOP_TRUNCATE ? ((const struct truncate_args *)args)->offset
                                        : ((const struct ftruncate_args *)args)->offset;

    if (size > INT64_MAX)
        return -EINVAL;
    shard_fence_begin(op, fop_subject_fd(fop, args));
    return shard_size_fits(op->file, size) ? truncate_to(op, fop, args, size, reply) : -EFBIG;
}

/* The open of a read-only descriptor has not checked the permission to write. */
int shard_truncate_opened(struct shard_op *op, struct fd *fd)
{
    const enum fop fop = (fd->flags & O_ACCMODE) == O_RDONLY ? FOP_TRUNCATE : FOP_FTRUNCATE;
    union fop_args args;
    union fop_reply reply;
    int ret = shard_op_open(op, fd->inode);

    if (ret < 0)
        return ret;
    if (fop == FOP_TRUNCATE)
        args.truncate = (struct truncate_args){ .inode = fd->inode };
    else
        args.ftruncate = (struct ftruncate_args){ .fd = fd };
    memset(&reply, 0, fop_info[fop].reply_size);
    ret = ret ? truncate_to(op, fop, &args, 0, &reply) : shard_forward(op, fop, &args, &reply);
    fop_reply_fini(fop, &reply);
    return ret;
}
