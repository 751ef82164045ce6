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
    PROBES_MAX = 1024, /* for a longer range, which may be mostly holes, /.shard is listed */
    POLL_MS = 5,
    PATIENCE_MS = 1000,
};

uint64_t shard_data_limit(const struct shard_op *op)
{
    const uint64_t block_size = op->file->block_size;
    const uint64_t blocks = MAX(shard_last_index(shard_extent(&op->layout), block_size) + 1,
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

/* 1: the block has data in the gap. */
static int block_probe(struct shard_op *op, const struct gap *gap, uint64_t index)
{
    const uint64_t start = index * op->file->block_size;
    AUTO(fd) base = fd_anonymous(op->file->inode);
    struct seek_args args = { .fd = base,
                              .offset = gap->start - MIN(gap->start, start),
                              .what = SEEK_FOR_DATA };
    struct seek_reply out = { 0 };
    const struct shard_request request = {
        .fop = FOP_SEEK, .index = index, .args = &args, .fd = &args.fd, .reply = &out
    };
    const int ret = base ? shard_block_call(op, &request) : -ENOMEM;
    const bool has_data = ret >= 0 && out.offset < gap->end - start;

    seek_reply_fini(&out);
    return ret >= 0 || ret == -ENOENT || ret == -ENXIO ? has_data : ret;
}

static int listed_probe(struct shard_op *op, const char *name, void *arg)
{
    const struct gap *gap = arg;
    const uint64_t index = shard_block_index(&op->file->inode->gfid, name);
    const bool is_inside = index > gap->start / op->file->block_size &&
                           index <= shard_last_index(gap->end, op->file->block_size);
    const int ret = is_inside ? block_probe(op, gap, index) : 0;

    return ret > 0 ? -EEXIST : ret;
}

/* 1: there is data. */
static int gap_probe(struct shard_op *op, struct gap gap)
{
    const uint64_t first = gap.start / op->file->block_size;
    const uint64_t last = shard_last_index(gap.end, op->file->block_size);
    const bool lists = last - first > PROBES_MAX;
    struct inode *dir;
    int ret = 0;

    assert(gap.start < gap.end);
    for (uint64_t index = first; ret == 0 && index <= (lists ? first : last); index++)
        ret = block_probe(op, &gap, index);
    if (ret != 0 || !lists)
        return ret;
    ret = shard_dir_get(op, SHARD_BLOCKS, false, &dir);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    ret = shard_dir_each(op, dir, listed_probe, &gap) ?: shard_check_all_reachable(op);
    return ret == -EEXIST ? 1 : ret;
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
        ret = gap.start < gap.end ? gap_probe(op, gap) : 0;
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
