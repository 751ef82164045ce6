/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* WRITE, FALLOCATE, DISCARD and ZEROFILL: change the blocks, then raise the size. In that order a
 * reader never sees a size whose data has not arrived. */
#include <endian.h>
#include <errno.h>
#include <fcntl.h>

#include "fop/quota.h"
#include "fop/same_as.h"
#include "fop/write_flags.h"
#include "xlators/features/shard/shard.h"

enum {
    PAGE_SECTORS = 8,
    SECTOR_BYTES = 512,
    FREEING_POLL_MS = 500,
    FREEING_POLLS_MAX = 40,
};

struct change {
    enum fop fop;
    struct fd *fd;
    uint64_t offset, bytes;
    uint32_t flags;
    const struct payload *payload;
    const struct dict *xdata;                /* of a write */
    const struct copy_file_range_args *copy; /* whose source is one block, or part of one */
    bool keeps_size, appends, is_sync;
    bool is_tentative; /* it allocates more than a block */
    bool is_prepaid;   /* under a quota limit */
    int64_t prepay_ahead;
    uint64_t done;
    bool block_grew;
    bool is_extension;             /* past the size, without the inode lock */
    uint64_t reach, boots;         /* the file's, before it began */
    uint64_t gap_end, cleared_end; /* of the range past the size that it does not overwrite */
    uint64_t raised_from; /* 1 + the offset of an earlier attempt whose raise may have arrived */
};

static struct change change_of_write(const struct writev_args *in)
{
    uint32_t flags = (in->flags ? in->flags : in->fd->flags) | (in->fd->flags & O_SYNC);

    return (struct change){
        .offset = in->offset,
        .bytes = in->payload.bytes,
        .flags = (flags & ~(uint32_t)(O_APPEND | O_ACCMODE)) | O_RDWR,
        .payload = &in->payload,
        .xdata = in->xdata,
        .appends = write_appends(in->fd->flags, in->flags),
        .is_sync = flags & O_DSYNC,
    };
}

static struct change change_of(enum fop fop, const void *args)
{
    const struct fallocate_args *allocate = args;
    const struct discard_args *discard = args;
    const struct zerofill_args *zero = args;
    const struct copy_file_range_args *copy = args;

    if (fop == FOP_WRITEV)
        return change_of_write(args);
    if (fop == FOP_COPY_FILE_RANGE)
        return (struct change){ .offset = copy->out_offset, .bytes = copy->size, .copy = copy };
    if (fop == FOP_ZEROFILL)
        return (struct change){ .offset = zero->offset, .bytes = zero->size };
    if (fop == FOP_DISCARD)
        return (struct change){
            .offset = discard->offset,
            .bytes = discard->size,
            .keeps_size = true,
        };
    return (struct change){
        .offset = allocate->offset,
        .bytes = allocate->size,
        .flags = allocate->flags,
        .keeps_size = allocate->flags & FALLOC_FL_KEEP_SIZE,
    };
}

static bool may_be_short(const struct change *change)
{
    return change->payload || change->copy;
}

/* Fills in the arguments for one block, and returns the place of their fd. */
static struct fd **piece_args(const struct change *change, uint64_t offset, uint64_t bytes,
                              union fop_args *args)
{
    switch (change->fop) {
    case FOP_WRITEV:
        args->writev = (struct writev_args){ .offset = offset, .flags = change->flags };
        payload_slice(&args->writev.payload, change->payload, change->done, bytes);
        return &args->writev.fd;
    case FOP_COPY_FILE_RANGE:
        args->copy_file_range = (struct copy_file_range_args){
            .in = change->copy->in,
            .in_offset = change->copy->in_offset + change->done,
            .out_offset = offset,
            .size = (uint32_t)bytes,
        };
        return &args->copy_file_range.out;
    case FOP_FALLOCATE:
        args->fallocate = (struct fallocate_args){ .offset = offset,
                                                   .size = bytes,
                                                   .flags = change->flags };
        return &args->fallocate.fd;
    case FOP_DISCARD:
        args->discard = (struct discard_args){ .offset = offset, .size = bytes };
        return &args->discard.fd;
    default:
        args->zerofill = (struct zerofill_args){ .offset = offset, .size = bytes };
        return &args->zerofill.fd;
    }
}

/* NULL: no memory. */
static struct dict *piece_xdata(const struct shard_op *op, const struct change *change,
                                uint64_t index)
{
    struct same_as hint;
    const bool has_hint = same_as_get(change->xdata, &hint);

    if (!has_hint && !change->is_tentative)
        return dict_ref(op->shard->atomic_request);
    AUTO(dict) xdata = dict_copy(op->shard->atomic_request);
    hint.block_be = htobe64(index);
    const int ret = !xdata     ? -ENOMEM
                    : has_hint ? same_as_put(xdata, &hint)
                               : dict_set_int(xdata, SHARD_TENTATIVE_KEY, 1);
    return ret < 0 ? NULL : TAKE(xdata);
}

static int change_block(struct shard_op *op, struct change *change, void *reply)
{
    uint64_t offset = change->offset + change->done, inside = offset % op->file->block_size;
    uint64_t bytes = shard_piece(op->file, offset, change->bytes - change->done);
    union fop_args args;
    const struct shard_request request = {
        .fop = change->fop,
        .index = offset / op->file->block_size,
        .args = &args,
        .fd = piece_args(change, inside, bytes, &args),
        .reply = reply,
        .creates = change->fop != FOP_DISCARD,
    };
    AUTO(dict) xdata = piece_xdata(op, change, request.index);

    if (!xdata)
        return -ENOMEM;
    *request.fd = change->fd;
    *fop_args_xdata(change->fop, &args) = xdata;
    int ret = shard_block_call(op, &request);
    /* A replayed reply shows the size after the change, so an equal size counts too. */
    change->block_grew |= shard_reply_stat(change->fop, reply, false)->size <= inside + bytes;
    fop_reply_fini(change->fop, reply);
    if (ret < 0 && (ret != -ENOENT || request.creates))
        return ret;
    if (may_be_short(change) && ret == 0)
        return -EIO;
    change->done += may_be_short(change) ? MIN((uint64_t)ret, bytes) : bytes;
    return 0;
}

/* Only the base file shows an interrupted truncate, and has the mode by which frontends clear
 * set-ID bits. */
static int base_check(struct shard_op *op, struct iatt *ret_stat)
{
    const uint64_t boots = shard_boots(op->xl), recalls = op->file->recalls;
    const uint64_t found = op->file->blocks_found;
    int ret = shard_stat_fetch(op, op->file->inode, ret_stat);

    if (ret < 0 || op->layout.is_cutting)
        return ret < 0 ? ret : MUST_FINISH_CUT;
    op->file->checked_boots = boots;
    op->file->blocks_checked = found;
    op->file->check_due_ns = op->fetched_ns + SHARD_CHECK_NS;
    if (op->file->recalls != recalls) /* the reply may be older than that change */
        op->file->check_due_ns = 0;
    return 0;
}

/* The cached size is too large if another client has truncated the file. That has cut the blocks
 * too, so a change that did not extend its block needs no check. The exception is a block that was
 * created at its full length during the truncate, so one check follows the finding of any block. */
static int size_cover(struct shard_op *op, const struct change *change)
{
    const bool has_new_block = op->file->blocks_checked != op->file->blocks_found;
    uint64_t end = change->offset + change->done;
    struct iatt stat = shard_stat_cached(op);
    int ret = 0;

    if (end <= stat.size && (change->block_grew || has_new_block))
        ret = base_check(op, &stat);
    op->layout.reach = op->file->seen_reach;
    if (ret == 0 && end > stat.size)
        ret = shard_size_raise(op, end, change->appends);
    op->locked_ns = 0;
    if (ret == 0 && change->is_extension && (op->layout.reach - change->reach) % SHARD_REACH_UNIT)
        return MUST_FINISH_CUT; /* another client has taken it for a dead writer's */
    const struct shard_reliance reliance = { end, change->boots };
    if (ret == 0 && !change->is_sync && end <= stat.size)
        shard_note_reliance(op, reliance);
    if (ret < 0 || !change->is_sync)
        return ret;
    ret = shard_sync_size(op, change->fd, reliance);
    return ret == -FOP_OUTDATED && change->appends ? -ENOTCONN : ret; /* it is done */
}

/* Blocks past the one that holds the end of the file would never be deleted. */
static int change_confine(struct shard_op *op, struct change *change, uint64_t size)
{
    uint64_t limit = (shard_last_index(size, op->file->block_size) + 1) * op->file->block_size;

    if (change->offset + change->bytes <= limit)
        return 0;
    change->bytes = limit - MIN(limit, change->offset);
    return change->fop == FOP_DISCARD ? 0 : -EOPNOTSUPP;
}

/* Dispersed sets take no cache leases, so nothing tells of another client's truncate. */
static bool lacks_recalls(const struct xlator *xl)
{
    return shard_redundancy(xl) == CHILDREN_HOLD_FRAGMENTS;
}

static int change_prepare(struct shard_op *op, struct change *change, struct iatt *pre)
{
    int ret = 0;

    change->done = 0;
    if (change->appends || change->keeps_size || env_now_ns() >= op->file->check_due_ns ||
        lacks_recalls(op->xl))
        ret = base_check(op, pre);
    if (ret < 0)
        return ret;
    if (change->raised_from && change->raised_from != 1 + pre->size)
        return -ENOTCONN; /* what is there now may be this append or another */
    if (change->appends)
        change->offset = pre->size;
    if (change->bytes > INT64_MAX - change->offset ||
        !shard_size_fits(op->file, change->offset + change->bytes))
        return -EFBIG;
    return change->keeps_size ? change_confine(op, change, pre->size) : 0;
}

/* The size stays. The reach records what was allocated past it, so that it can be freed. */
static int allocation_abandon(struct shard_op *op, const struct change *change, int error)
{
    uint64_t offset = change->offset + change->done;
    uint64_t reach = offset + shard_piece(op->file, offset, change->bytes - change->done);
    int ret = change->keeps_size ? 0 : shard_reach_raise(op, reach, false);
    char gfid[UUID_TEXT_SIZE];

    if (ret < 0 && ret != -FOP_OUTDATED)
        log_warn(op->xl, ret, "blocks past the end of gfid %s may outlive the file",
                 gfid_format(&op->file->inode->gfid, gfid));
    return error;
}

static int discard_skip(struct shard_op *op, struct change *change)
{
    uint64_t next = change->offset + change->done;
    const int ret = change->fop == FOP_DISCARD
                        ? shard_skip_missing(op, &next, change->offset + change->bytes)
                        : 0;

    change->done = next - change->offset;
    return ret;
}

/* What extends the first block is stored with the size, and cannot be read before. */
static int change_blocks(struct shard_op *op, struct change *change, uint64_t size, void *reply)
{
    const bool is_prepaid = change->is_prepaid &&
                            (change->offset < size ||
                             change->offset + change->bytes > op->file->block_size);
    const uint64_t sectors = change->bytes / SECTOR_BYTES + 2 * PAGE_SECTORS;
    int ret = is_prepaid ? shard_prepay(op, sectors, (uint64_t)change->prepay_ahead / SECTOR_BYTES)
                         : 0;

    while (ret == 0 && change->done < change->bytes)
        ret = change_block(op, change, reply) ?: discard_skip(op, change);
    if (is_prepaid)
        shard_prepay_end(op, sectors);
    return ret;
}

static int change_apply(struct shard_op *op, struct change *change, const struct iatt *pre,
                        void *reply)
{
    const int ret = change_blocks(op, change, pre->size, reply);

    if (ret == -ETIME)
        return ret;
    if (ret < 0 && !may_be_short(change))
        return allocation_abandon(op, change, ret);
    int covered = change->done > 0 && !change->keeps_size ? size_cover(op, change) : 0;
    if (covered == -ETIME)
        change->raised_from = 1 + change->offset;
    if (covered < 0)
        return covered;
    *shard_reply_stat(change->fop, reply, false) = *pre;
    *shard_reply_stat(change->fop, reply, true) = shard_stat_cached(op);
    return may_be_short(change) && change->done > 0 ? (int)change->done : ret;
}

static int extension_run(struct shard_op *op, struct change *change, const struct iatt *pre,
                         void *reply)
{
    const uint64_t end = change->offset + change->bytes;

    change->gap_end = change->fop == FOP_FALLOCATE ? end : change->offset;
    int ret = change->gap_end > change->cleared_end ? shard_gap_check(op, change->gap_end) : 0;
    if (ret < 0)
        return ret;
    change->reach = op->file->seen_reach;
    shard_extension_begin(op, end);
    ret = change_apply(op, change, pre, reply);
    shard_extension_end(op, ret >= 0 && change->done == change->bytes);
    return ret;
}

/* The bytes by which the volume's free space falls short. 0 also without figures. */
static uint64_t shortfall_of(struct shard_op *op, uint64_t bytes)
{
    struct statfs_reply out = { 0 };
    const int ret = shard_call(op, FOP_STATFS, &(struct statfs_args){ .inode = op->file->inode },
                               &out);
    const bool is_known = ret >= 0 && out.statfs.blocks > 0 && out.statfs.frsize > 0;
    const uint64_t shortfall = is_known && bytes / out.statfs.frsize > out.statfs.bfree
                                   ? bytes - out.statfs.bfree * out.statfs.frsize
                                   : 0;

    statfs_reply_fini(&out);
    return shortfall;
}

/* The least that it has to allocate, if it is an allocation. */
static uint64_t allocation_bytes(const struct change *change, const struct iatt *pre)
{
    const uint64_t inside = MIN(pre->size - MIN(pre->size, change->offset), change->bytes);

    return change->fop == FOP_FALLOCATE || change->fop == FOP_ZEROFILL
               ? change->bytes - MIN(inside, pre->blocks * SECTOR_BYTES)
               : 0;
}

/* A brick sees one block at a time. It would fill up for an allocation that fails in the end. The
 * blocks of a file that was just removed are still being freed, so this waits while the free space
 * grows. */
static bool exceeds_free_space(struct shard_op *op, uint64_t needed)
{
    uint64_t earlier = UINT64_MAX;

    for (unsigned polls = 0;; polls++) {
        const uint64_t shortfall = shortfall_of(op, needed);
        if (shortfall == 0 || shortfall >= earlier || polls == FREEING_POLLS_MAX)
            return shortfall > 0;
        earlier = shortfall;
        env_sleep(FREEING_POLL_MS * NS_PER_MS);
    }
}

static int change_run(struct shard_op *op, struct change *change, void *reply)
{
    struct iatt pre = shard_stat_cached(op);
    const int ret = change_prepare(op, change, &pre);

    if (ret < 0)
        return ret;
    change->is_tentative = allocation_bytes(change, &pre) > op->file->block_size;
    if (change->is_tentative && exceeds_free_space(op, allocation_bytes(change, &pre)))
        return -ENOSPC;
    change->boots = op->file->checked_boots;
    change->is_extension = !change->appends && !change->keeps_size && change->bytes > 0 &&
                           change->offset + change->bytes > pre.size;
    return (change->is_extension ? extension_run : change_apply)(op, change, &pre, reply);
}

/* If the lock is lost, another client can take the same offset, so the append starts again. */
static int append_run(struct shard_op *op, struct change *change, void *reply)
{
    int ret = -ETIME;

    for (unsigned tries = 0; ret == -ETIME && tries < SHARD_LOCK_TRIES_MAX; tries++) {
        ret = shard_lock_fenced(op);
        if (ret < 0)
            return ret;
        ret = change_run(op, change, reply);
        shard_unlock(op);
    }
    return ret == -ETIME ? -ENOTCONN : ret;
}

/* Only the bricks of the base file know that it is immutable, and they refuse to open it. A writer
 * that has not opened it must ask. */
static int flags_check(struct shard_op *op)
{
    const struct getxattr_args in = { .inode = op->file->inode, .name = FILE_FLAGS_QUERY };
    struct getxattr_reply out = { 0 };

    if (op->caller->pid < 0 && op->caller->pid != PID_NO_ROOT_SQUASH)
        return 0;
    if (env_now_ns() < op->file->flags_due_ns)
        return 0;
    const int ret = shard_call(op, FOP_GETXATTR, &in, &out);
    const bool is_immutable = strchr(dict_get_str(out.dict, FILE_FLAGS_QUERY) ?: "", 'i');
    getxattr_reply_fini(&out);
    if (ret == -EOPNOTSUPP || ret == -ENODATA)
        op->file->flags_due_ns = env_now_ns() + SHARD_CHECK_NS;
    else if (ret < 0 && !shard_is_gone(ret))
        return ret;
    return is_immutable ? -EPERM : 0;
}

int shard_write(struct shard_op *op, enum fop fop, const void *args, void *reply)
{
    struct change change = change_of(fop, args);
    struct fd *opened = change.copy ? change.copy->out : fop_subject_fd(fop, args);

    if ((opened->flags & O_ACCMODE) == O_RDONLY)
        return -EBADF;
    if (change.offset > INT64_MAX || (change.bytes == 0 && !change.payload))
        return -EINVAL;
    shard_fence_begin(op, opened);
    int ret = shard_fence_check(op);
    if (ret == 0 && opened->anonymous && change.offset + change.bytes > op->file->block_size)
        ret = flags_check(op);
    if (ret < 0)
        return ret;
    /* On an O_APPEND descriptor the brick would write at the end of the first block. */
    AUTO(fd) fd = opened->flags & O_APPEND ? fd_anonymous(opened->inode) : fd_ref(opened);
    if (!fd)
        return -ENOMEM;
    if (fop == FOP_WRITEV)
        shard_warm_begin(op, opened);
    change.fop = fop;
    change.fd = fd;
    change.is_prepaid = dict_get_int(*fop_args_xdata(fop, args), QUOTA_PREPAY_KEY,
                                     &change.prepay_ahead) == 0;
    for (;;) {
        (change.appends ? frwlock_write : frwlock_read)(&op->file->content);
        ret = (change.appends ? append_run : change_run)(op, &change, reply);
        frwlock_unlock(&op->file->content);
        if ((ret == -ENOSPC || ret == -EDQUOT) && change.is_extension && !may_be_short(&change))
            shard_excess_release(op);
        if (ret != MUST_FINISH_CUT || (ret = shard_truncate_finish(op, change.gap_end)) != 0)
            return ret;
        change.cleared_end = change.gap_end;
    }
}
