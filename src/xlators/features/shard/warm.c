/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Tells cluster/replicate, by inode.warm_weight, which blocks belong to an image: a file of several
 * blocks or regions that is open and being written. Opens the blocks that a stream is about to
 * reach. Both are hints, on which no data depends (docs/spec/mortar-warm-bursts.md). */
#include "fop/warm.h"

#include "xlators/features/shard/shard.h"

enum {
    AHEAD_BLOCKS = 8
};
#define STILL_OPEN_NS (45 * NS_PER_S) /* for so long a warmed block is taken to have its burst */
#define COLD_PERIOD_NS (5 * NS_PER_S)

void shard_warm_begin(struct shard_op *op, struct fd *fd)
{
    const uint64_t block_size = op->file->block_size;
    const uint64_t weight = (block_size - 1) / WARM_UNIT_BYTES + 1;

    op->warms = !fd->anonymous && op->caller->pid >= 0 &&
                shard_redundancy(op->xl) == CHILDREN_HOLD_COPIES &&
                shard_stat_cached(op).size > MIN(block_size, (uint64_t)WARM_UNIT_BYTES) &&
                shard_watch_release(op->xl, fd);
    if (op->warms)
        op->file->inode->warm_weight = (uint16_t)MIN(weight, (uint64_t)UINT16_MAX);
}

/* NULL: it is not cached, or the file has been cooled meanwhile. */
static struct shard_block *block_warm_locked(struct shard_file *file, uint64_t index)
{
    struct shard_block *block = shard_block_find_locked(file, index);

    if (!block || !file->inode->warm_weight)
        return NULL;
    if (!block->warmed_ns)
        TAILQ_INSERT_TAIL(&file->warm, block, in_warm);
    block->warmed_ns = env_now_ns() + 1;
    block->fd->inode->warm_weight = file->inode->warm_weight;
    return block;
}

void shard_cool_block_locked(struct shard_block *block)
{
    if (!block->warmed_ns)
        return;
    TAILQ_REMOVE(&block->file->warm, block, in_warm);
    block->warmed_ns = block->streamed = 0;
    block->fd->inode->warm_weight = 0;
}

void shard_cool_file(struct xlator *xl, struct inode *inode)
{
    struct shard *shard = xl->state;
    struct shard_file *file = slot_get(&inode->slots, xl);

    if (!file)
        return;
    HOLD(&shard->mutex);
    inode->warm_weight = 0;
    file->base_streamed = 0;
    while (!TAILQ_EMPTY(&file->warm))
        shard_cool_block_locked(TAILQ_FIRST(&file->warm));
}

/* --- streams ---------------------------------------------------------------------------------- */

static bool needs_opening_locked(struct shard_file *file, uint64_t index)
{
    const struct shard_block *block = shard_block_find_locked(file, index);

    return index <= shard_last_index(file->stat.size, file->block_size) &&
           (!block || !block->warmed_ns || env_now_ns() > block->warmed_ns + STILL_OPEN_NS);
}

/* Counts a write to a block that is not open. At a rate that would soon open most blocks of a full
 * image one by one, opening them in groups saves syncs and leaves few more to compare. */
static bool is_scattering_locked(struct shard_file *file)
{
    const uint64_t now_ns = env_now_ns();

    if (now_ns >= file->cold_until_ns) {
        file->cold_until_ns = now_ns + COLD_PERIOD_NS;
        file->cold_writes = 0;
    }
    file->cold_writes++;
    return file->cold_writes >= AHEAD_BLOCKS && file->stat.blocks * 512 >= file->stat.size / 2 &&
           file->cold_writes * (STILL_OPEN_NS / COLD_PERIOD_NS) >
               shard_last_index(file->stat.size, file->block_size);
}

/* A block is part of a stream once half its size has been written, in whatever order. Returns
 * whether the opener has new work. */
static bool write_note(struct shard_op *op, uint64_t index, uint64_t bytes)
{
    struct shard_file *file = op->file;
    struct shard *shard = op->shard;

    HOLD(&shard->mutex);
    const bool scatters = index > 0 && needs_opening_locked(file, index) &&
                          is_scattering_locked(file);
    struct shard_block *block = block_warm_locked(file, index);
    if (index > 0 && !block)
        return false;
    uint64_t *streamed = block ? &block->streamed : &file->base_streamed;
    *streamed += bytes;
    if (*streamed < file->block_size / 2 && !scatters)
        return false;
    *streamed = 0;
    if (shard->stream_count == SHARD_STREAMS_MAX || !needs_opening_locked(file, index + 1))
        return false;
    shard->streams[shard->stream_count++] = (struct shard_stream){ file->inode->gfid, index + 1 };
    return true;
}

void shard_warm_block(struct shard_op *op, uint64_t index, const struct writev_args *in)
{
    if (write_note(op, index, in->payload.bytes))
        shard_worker_wake(&op->shard->opener);
}

/* A reference to the block. NULL: a hole, an error, or the file has been closed. */
static struct fd *block_expect(struct shard_op *op, uint64_t index)
{
    AUTO(fd) fd = NULL;

    if (index > shard_last_index(shard_stat_cached(op).size, op->file->block_size) ||
        shard_block_open(op, index, &fd) < 0)
        return NULL;
    HOLD(&op->shard->mutex);
    return block_warm_locked(op->file, index) ? TAKE(fd) : NULL;
}

/* The requests start together, so that their marks share a sync. */
static void blocks_open(struct shard_op *op, uint64_t first)
{
    struct fstat_args in[AHEAD_BLOCKS] = { 0 };
    AUTO(dict) xdata = dict_new();
    AUTO(fanout) fan = fanout_new(&op->root, AHEAD_BLOCKS);
    unsigned count = 0;

    if (!xdata || !fan || dict_set_int(xdata, EXPECTS_WRITE_KEY, 1) < 0)
        return;
    while (count < AHEAD_BLOCKS && (in[count].fd = block_expect(op, first + count)))
        in[count++].xdata = xdata;
    for (unsigned i = 0; i < count; i++)
        fop_fstat_start(fan, i, first_child(op->xl), &in[i]);
    fanout_wait(fan);
    for (unsigned i = 0; i < count; i++)
        fd_unref(in[i].fd);
}

static bool stream_take(struct shard *shard, struct shard_stream *ret_stream)
{
    HOLD(&shard->mutex);
    if (shard->stream_count == 0)
        return false;
    *ret_stream = shard->streams[--shard->stream_count];
    return true;
}

bool shard_open_ahead(struct shard_op *op)
{
    struct shard_stream stream;

    while (shard_checkpoint(op) == 0 && stream_take(op->shard, &stream)) {
        AUTO(inode) inode = inode_find(op->xl->graph->inodes, &stream.file);
        op->file = inode && inode->warm_weight ? slot_get(&inode->slots, op->xl) : NULL;
        if (op->file)
            blocks_open(op, stream.next);
    }
    return false;
}
