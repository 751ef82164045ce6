/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A write stores its data before the size, so a crash can leave data past the end of a file. An
 * extension that skips a range must not bring that back, and looks for it first. A live writer's
 * data looks the same, but the size soon covers it. */
#include <errno.h>

#include "fop/holes.h"
#include "xlators/features/shard/shard.h"

enum {
    UNRECORDED_BLOCKS = 16, /* may exist whatever the reach is, so small files need no sync */
    REACH_STEP_BLOCKS = 256,
    READ_BYTES = 128 << 10,
    POLL_MS = 5,
    PATIENCE_MS = 1000,
};

uint64_t shard_data_limit(const struct shard_op *op)
{
    const uint64_t block_size = op->file->block_size;
    const uint64_t blocks = MAX(shard_last_index(shard_extent(&op->layout), block_size) + 2,
                                (uint64_t)UNRECORDED_BLOCKS);

    return blocks > INT64_MAX / block_size ? INT64_MAX : blocks * block_size;
}

/* The size does not count, because a power cut may take it back. */
int shard_block_announce(struct shard_op *op, uint64_t index)
{
    const uint64_t block_size = op->file->block_size;
    const uint64_t blocks = index + 1 + MIN(index, (uint64_t)REACH_STEP_BLOCKS);

    if (index < UNRECORDED_BLOCKS || op->layout.reach > index * block_size)
        return 0;
    const uint64_t reach = MIN(blocks, INT64_MAX / block_size) * block_size;
    return shard_reach_raise(op, MAX(reach, op->layout.size), false) ?: shard_base_sync(op);
}

/* --- looking for data ------------------------------------------------------------------------- */

struct gap {
    uint64_t start, end;
};

static int block_ask(struct shard_op *op, enum fop fop, uint64_t index, const void *args,
                     struct fd **fd, void *reply)
{
    AUTO(fd) base = *fd = fd_anonymous(op->file->inode);
    struct shard_op own = *op;
    const struct shard_request request = {
        .fop = fop, .index = index, .args = args, .fd = fd, .reply = reply
    };

    own.caller = fop == FOP_READV ? &own.root : op->caller; /* a writer may have no right to read */
    const int ret = base ? shard_block_call(&own, &request) : -ENOMEM;
    op->misses = own.misses;
    return ret;
}

int shard_find_data(struct shard_op *op, uint64_t offset, uint32_t bytes)
{
    struct readv_args args = { .offset = offset % op->file->block_size, .size = bytes };
    struct readv_reply out = { 0 };
    const int ret = block_ask(op, FOP_READV, offset / op->file->block_size, &args, &args.fd, &out);
    bool are_zeros = ret >= 0 || ret == -ENOENT;

    for (uint32_t i = 0; are_zeros && i < out.payload.segs; i++)
        are_zeros = is_zeros(out.payload.iov[i].iov_base, out.payload.iov[i].iov_len);
    readv_reply_fini(&out);
    return are_zeros ? 0 : ret >= 0 || ret == -EACCES || ret == -EPERM ? 1 : ret;
}

/* 1: the block has data in the gap. A SEEK alone would count the rest of the file's last page. */
static int block_probe(struct shard_op *op, const struct gap *gap, uint64_t index)
{
    const uint64_t start = index * op->file->block_size;
    const uint64_t end = MIN(gap->end - start, op->file->block_size);

    for (uint64_t at = gap->start - MIN(gap->start, start); at < end; at += READ_BYTES) {
        struct seek_args args = { .offset = at, .what = SEEK_FOR_DATA };
        struct seek_reply out = { 0 };
        int ret = block_ask(op, FOP_SEEK, index, &args, &args.fd, &out);
        at = MAX(out.offset, at);
        seek_reply_fini(&out);
        if (ret < 0)
            return ret == -ENOENT || ret == -ENXIO ? 0 : ret;
        ret = at < end ? shard_find_data(op, start + at, (uint32_t)MIN(end - at, READ_BYTES)) : 0;
        if (ret != 0)
            return ret;
    }
    return 0;
}

/* 1: there is data. */
static int gap_probe(struct shard_op *op, struct gap gap)
{
    int ret = 0;

    while (ret == 0 && gap.start < gap.end) {
        ret = block_probe(op, &gap, gap.start / op->file->block_size);
        gap.start += shard_piece(op->file, gap.start, gap.end - gap.start);
        ret = ret ?: shard_skip_missing(op, &gap.start, gap.end);
    }
    return ret;
}

static bool lacks_brick(const struct graph *graph)
{
    for (uint32_t i = 0; i < graph->count; i++) {
        if (graph->xlators[i]->child_count == 0 && !xlator_connection(graph->xlators[i]))
            return true;
    }
    return false;
}

/* A replica that is down may have a block that a power cut took from the others, and heal would
 * bring it back. An empty block in its place makes that one outdated. */
static int gap_occupy(struct shard_op *op, struct gap gap)
{
    const uint64_t first = MAX(gap.start / op->file->block_size, 1);
    const uint64_t last = MIN(shard_last_index(gap.end, op->file->block_size),
                              first + 2 * REACH_STEP_BLOCKS);
    int ret = 0;

    for (uint64_t index = first; ret >= 0 && index <= last; index++) {
        struct fstat_args args = { 0 };
        struct fstat_reply out = { 0 };
        const struct shard_request request = { FOP_FSTAT, index, &args,
                                               &args.fd,  &out,  .creates = true };
        ret = shard_block_call(op, &request);
        fstat_reply_fini(&out);
    }
    return MIN(ret, 0);
}

/* --- extensions ------------------------------------------------------------------------------- */

static uint64_t claimed_end(const struct shard_op *op)
{
    HOLD(&op->shard->mutex);
    return MAX(op->file->stat.size, op->file->claimed_end);
}

int shard_gap_check(struct shard_op *op, uint64_t end)
{
    uint64_t stuck_at = UINT64_MAX, until_ns = 0;
    struct iatt stat;

    while (claimed_end(op) < end) {
        int ret = shard_stat_fetch(op, op->file->inode, &stat);
        if (ret < 0 || op->layout.is_cutting)
            return ret ?: MUST_FINISH_CUT;
        const struct gap gap = { claimed_end(op), MIN(end, shard_data_limit(op)) };
        ret = gap_probe(op, gap);
        if (ret == 0 && gap.start < gap.end && !op->shard->has_lost_blocks &&
            lacks_brick(op->xl->graph))
            return gap_occupy(op, gap);
        if (ret <= 0)
            return ret;
        if (gap.start != stuck_at) {
            stuck_at = gap.start;
            until_ns = env_now_ns() + PATIENCE_MS * NS_PER_MS;
        } else if (env_now_ns() > until_ns) {
            return MUST_FINISH_CUT;
        } else {
            env_sleep(POLL_MS * NS_PER_MS);
        }
    }
    return 0;
}

void shard_extension_begin(struct shard_op *op, uint64_t end)
{
    HOLD(&op->shard->mutex);
    op->file->extensions++;
    op->file->claimed_end = MAX(op->file->claimed_end, end);
}

void shard_extension_end(struct shard_op *op, bool is_complete)
{
    HOLD(&op->shard->mutex);
    assert(op->file->extensions > 0);
    if (--op->file->extensions == 0 || !is_complete)
        op->file->claimed_end = 0;
}
