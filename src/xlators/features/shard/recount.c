/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Corrects a file's stored sector count from its blocks, for `volume quota verify`. */
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "xlators/features/shard/shard.h"

#define IDLE_NS (2 * NS_PER_S) /* by then a writer has stored its count */

enum {
    BUSY_MARGIN_SECTORS = (16 << 20) / 512, /* for what writers have prepaid or not stored yet */
};

struct tally {
    int64_t sectors;
    uint64_t changed_ns; /* the latest ctime */
};

/* The key tells the bricks that later differences start from this reply. */
static int block_add(struct shard_op *op, struct lookup_args in, struct tally *tally)
{
    AUTO(dict) xdata = dict_copy(op->shard->atomic_request);
    struct lookup_reply out = { 0 };

    in.xdata = xdata;
    const int ret = xdata ? shard_call(op, FOP_LOOKUP, &in, &out) : -ENOMEM;
    if (ret >= 0) {
        tally->sectors += (int64_t)out.stat.blocks;
        tally->changed_ns = MAX(tally->changed_ns, shard_time_ns(out.stat.ctime));
    }
    lookup_reply_fini(&out);
    op->misses = ret < 0 ? op->misses + 1 : 0;
    return MIN(ret, 0);
}

static int blocks_add(struct shard_op *op, struct tally *tally)
{
    const uint64_t block_size = op->file->block_size, end = shard_extent(&op->layout);
    char name[SHARD_NAME_SIZE];
    struct inode *dir;
    int ret = block_add(op, (struct lookup_args){ .inode = op->file->inode, .name = "" }, tally);

    if (ret < 0 || end <= block_size)
        return ret;
    ret = shard_dir_get(op, SHARD_BLOCKS, false, &dir);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    for (uint64_t offset = block_size; ret == 0 && offset < end;) {
        shard_block_name(&op->file->inode->gfid, offset / block_size, name);
        ret = block_add(op, (struct lookup_args){ .parent = dir, .name = name }, tally);
        offset += block_size;
        if (ret == -ENOENT)
            ret = shard_skip_missing(op, &offset, end);
    }
    return ret;
}

static bool is_recent(uint64_t changed_ns, struct timespec now)
{
    return changed_ns + IDLE_NS > (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

/* A file that is being written is corrected only if it is far off, and never to too low a count. */
static int correction_find(struct shard_op *op, int64_t *ret_sectors)
{
    const struct timespec began = env_wallclock();
    struct tally tally = { 0 };
    struct iatt stat;
    int ret = shard_stat_fetch(op, op->file->inode, &stat);
    const int64_t before = op->layout.sum;

    ret = ret ?: blocks_add(op, &tally) ?: shard_stat_fetch(op, op->file->inode, &stat);
    if (ret < 0 || op->layout.is_cutting)
        return ret;
    const int64_t after = op->layout.sum;
    if (before == after && !is_recent(tally.changed_ns, began))
        *ret_sectors = tally.sectors - after;
    else if (tally.sectors > MAX(before, after) + BUSY_MARGIN_SECTORS)
        *ret_sectors = tally.sectors + BUSY_MARGIN_SECTORS - MIN(before, after);
    else
        *ret_sectors = MIN(tally.sectors + BUSY_MARGIN_SECTORS - MIN(before, after), 0);
    return 0;
}

/* The lock keeps truncates and other recounts out. Most files need neither it nor a correction. */
static int file_recount(struct shard_op *op, uint64_t not_before_ns, int64_t *ret_sectors)
{
    struct tally tally = { 0 };
    struct iatt stat;
    int ret = op->fetched_ns ? 0 : shard_stat_fetch(op, op->file->inode, &stat);

    ret = ret ?: blocks_add(op, &tally);
    if (ret < 0 || tally.sectors == op->layout.sum)
        return ret;
    const uint64_t now_ns = env_now_ns();
    if (now_ns < not_before_ns && is_recent(tally.changed_ns, env_wallclock()))
        env_sleep(not_before_ns - now_ns);
    ret = shard_lock_fenced(op);
    if (ret < 0)
        return ret;
    ret = correction_find(op, ret_sectors);
    if (ret == 0 && *ret_sectors != 0)
        ret = shard_sectors_add(op, *ret_sectors);
    shard_unlock(op);
    return ret;
}

/* A file whose last change was before "since-ns" gets its exact count. */
int shard_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    struct call call = { .fail_fast = true };
    struct shard_op op = shard_op_of(xl, &call);
    int64_t sectors = 0;
    gfid_t gfid;

    if (strcmp(what, "shard-recount") != 0)
        return -EOPNOTSUPP;
    if (gfid_parse(json_string_value(json_object_get(request, "gfid")) ?: "", &gfid) < 0)
        return -EINVAL;
    const uint64_t since_ns = (uint64_t)json_integer_value(json_object_get(request, "since-ns"));
    AUTO(inode) inode = inode_get(xl->graph->inodes, &gfid);
    int ret = inode ? shard_op_open(&op, inode) : -ENOMEM;
    if (ret > 0)
        ret = file_recount(&op, since_ns + IDLE_NS, &sectors);
    if (ret < 0)
        return shard_is_gone(ret) ? 0 : ret;
    return json_object_set_new(answer, "corrected", json_boolean(sectors != 0)) < 0 ? -ENOMEM : 0;
}
