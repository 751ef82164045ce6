/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Removes a range of a file's blocks, in parallel batches. */
#include <errno.h>
#include <stdlib.h>

#include "fop/lock_keys.h"
#include "xlators/features/shard/shard.h"

#define SECTORS_KEY "gf_get_file_block_count"

enum {
    BATCH_MAX = 256,
    DELETION_VALID_S = 4,
    PROBES_MAX = 1024, /* a longer range may be mostly holes, so the bricks search it */
};

struct victim {
    char name[SHARD_NAME_SIZE];
    struct unlink_args args;
};

struct removal {
    const gfid_t *gfid;
    uint64_t first, removed, sectors;
    struct inode *dir;
    struct dict *xdata;
    struct victim *batch;
    unsigned count, batch_size;
};

static int victim_finish(struct shard_op *op, struct removal *removal, struct fanout_leg *leg)
{
    int64_t sectors = 0;
    int ret = leg->ret;

    if (ret == -EACCES || ret == -ETIME) { /* root is squashed, or the fence has expired */
        unlink_reply_fini(&leg->reply.unlink);
        ret = shard_fenced(op, shard_call, FOP_UNLINK, leg->args, &leg->reply);
    }
    if (ret < 0)
        return shard_is_gone(ret) ? 0 : ret;
    removal->removed++;
    if (dict_get_int(leg->reply.unlink.xdata, SECTORS_KEY, &sectors) == 0)
        removal->sectors += (uint64_t)sectors;
    return 0;
}

/* A deleter that has stalled may have lost its lock, and the gfid may have a new file. */
static int deletion_stamp(struct shard_op *op, const struct removal *removal,
                          struct dict **ret_xdata)
{
    const uint64_t before_ns = env_now_ns() + DELETION_VALID_S * NS_PER_S;

    *ret_xdata = dict_copy(removal->xdata);
    if (!*ret_xdata || dict_set_int(*ret_xdata, SEND_BEFORE_KEY, (int64_t)before_ns) < 0)
        return -ENOMEM;
    return shard_check_gone(op, removal->gfid);
}

static int batch_run(struct shard_op *op, struct removal *removal)
{
    unsigned count = removal->count;
    AUTO(fanout) fan = fanout_new(&op->root, count);
    AUTO(dict) stamped = NULL;
    int ret = fan ? shard_checkpoint(op) : -ENOMEM;

    if (ret == 0 && (op->fenced || op->locked_ns) && count > 0)
        ret = shard_fence_stamp(op, removal->xdata, 0, &stamped);
    else if (ret == 0 && count > 0)
        ret = deletion_stamp(op, removal, &stamped);
    if (ret < 0)
        return ret;
    removal->count = 0;
    for (unsigned i = 0; i < count; i++) {
        removal->batch[i].args.xdata = stamped ? stamped : removal->xdata;
        fop_unlink_start(fan, i, first_child(op->xl), &removal->batch[i].args);
    }
    fanout_wait(fan);
    for (unsigned i = 0; i < count && ret == 0; i++)
        ret = victim_finish(op, removal, &fan->leg[i]);
    return ret;
}

static int batch_add(struct shard_op *op, struct removal *removal, uint64_t index)
{
    struct victim *victim = &removal->batch[removal->count++];

    assert(index >= removal->first);
    shard_block_name(removal->gfid, index, victim->name);
    victim->args = (struct unlink_args){ .parent = removal->dir, .name = victim->name };
    return removal->count == removal->batch_size ? batch_run(op, removal) : 0;
}

static int remove_range(struct shard_op *op, struct removal *removal, uint64_t first, uint64_t last)
{
    int ret = 0;

    for (uint64_t index = last; index >= first && ret == 0; index--)
        ret = batch_add(op, removal, index);
    return ret < 0 ? ret : batch_run(op, removal);
}

static bool block_is_found(struct shard_op *op, const struct removal *removal, uint64_t index)
{
    char name[SHARD_NAME_SIZE];
    const struct lookup_args in = { .parent = removal->dir, .name = name };

    shard_block_name(removal->gfid, index, name);
    return shard_call(op, FOP_LOOKUP, &in, NULL) >= 0;
}

/* A writer that died before it raised the size has left blocks after the last one. */
static int remove_by_probing(struct shard_op *op, struct removal *removal, uint64_t last)
{
    int ret = remove_range(op, removal, removal->first, last);

    while (ret == 0 && block_is_found(op, removal, ++last))
        ret = remove_range(op, removal, last, last);
    return ret;
}

static int remove_if_ours(struct shard_op *op, const char *name, void *arg)
{
    struct removal *removal = arg;
    uint64_t index = shard_block_index(removal->gfid, name);

    return index >= removal->first ? batch_add(op, removal, index) : 0;
}

static int remove_found(struct shard_op *op, struct removal *removal, uint64_t last)
{
    BLOCK_NUMBERS found = { 0 };
    int ret = 0;

    if (shard_survey_existing(op, removal->dir, removal->gfid, removal->first, last, &found) < 0)
        return shard_dir_each(op, removal->dir, remove_if_ours, removal);
    for (size_t i = found.count; i > 0 && ret == 0; i--) {
        const uint64_t index = block_numbers_at(&found, i - 1);
        ret = index >= removal->first ? batch_add(op, removal, index) : 0;
    }
    return ret;
}

/* Until a pass finds nothing: a block that is being migrated can escape one search. */
static int remove_by_searching(struct shard_op *op, struct removal *removal, uint64_t last)
{
    int ret = shard_check_all_reachable(op);

    for (uint64_t before = UINT64_MAX; ret == 0 && before != removal->removed;) {
        before = removal->removed;
        ret = remove_found(op, removal, last);
        if (ret == 0)
            ret = batch_run(op, removal);
    }
    return ret < 0 ? ret : shard_check_all_reachable(op);
}

static int remove_all(struct shard_op *op, struct removal *removal, uint64_t last)
{
    const int ret = last < removal->first + PROBES_MAX ? remove_by_probing(op, removal, last)
                                                       : remove_by_searching(op, removal, last);

    /* A block that came back after a power loss would show old data, or never be freed. */
    return ret < 0 || removal->removed == 0 ? ret : shard_dir_sync(op, removal->dir);
}

int shard_blocks_remove(struct shard_op *op, const gfid_t *gfid, uint64_t first, uint64_t last,
                        uint64_t *ret_sectors)
{
    int64_t rate = op->shard->deletion_rate;
    struct removal removal = {
        .gfid = gfid,
        .first = first,
        .batch_size = (unsigned)MIN(rate, BATCH_MAX),
    };
    int ret = shard_dir_get(op, SHARD_BLOCKS, false, &removal.dir);

    assert(first > 0 && last + 1 >= first);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    AUTO(dict) xdata = dict_new();
    AUTO_FREE struct victim *batch = calloc(removal.batch_size, sizeof(*batch));
    if (!batch || !xdata || dict_set_uint(xdata, SECTORS_KEY, sizeof(uint64_t)) < 0)
        return -ENOMEM;
    removal.xdata = xdata;
    removal.batch = batch;
    ret = remove_all(op, &removal, last);
    /* The sync reports once that a power cut may have undone any of this client's changes. */
    if (ret == -EIO && removal.count == 0)
        ret = remove_all(op, &removal, last);
    *ret_sectors = removal.sectors;
    return ret;
}
