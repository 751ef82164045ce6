/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Asks each brick directly about one file's blocks, in one request whatever the file's size. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "xlators/features/shard/shard.h"

uint64_t shard_connections(const struct xlator *xl)
{
    const struct graph *graph = xl->graph;
    uint64_t digest = 1;

    for (uint32_t i = 0; i < graph->count; i++)
        if (graph->xlators[i]->child_count == 0)
            digest = digest * 1000003 + xlator_connection(graph->xlators[i]);
    return digest;
}

static int ask_connected(struct shard_op *op, const struct getxattr_args *in,
                         struct block_numbers *found)
{
    const struct graph *graph = op->xl->graph;
    struct call call = call_clone(&op->root);
    unsigned count = 0;
    int ret = 0;

    call.fail_fast = true;
    AUTO(fanout) fan = fanout_new(&call, graph->count);
    if (!fan)
        return -ENOMEM;
    for (uint32_t i = 0; i < graph->count; i++) {
        struct xlator *brick = graph->xlators[i];
        if (brick->child_count > 0)
            continue;
        const struct xlator_link link = xlator_link(brick);
        if (link.connection && link.is_mortar)
            fanout_start(fan, count++, brick, FOP_GETXATTR, in);
        else if (link.connection || brick->told == EVENT_CHILD_UP)
            ret = -EOPNOTSUPP;
    }
    fanout_wait(fan);
    for (unsigned i = 0; i < count && ret == 0; i++) {
        const struct fanout_leg *leg = &fan->leg[i];
        if (leg->ret >= 0)
            ret = block_numbers_merge(found, dict_get(leg->reply.getxattr.dict, in->name));
        else if (!shard_is_gone(leg->ret)) /* a new brick has no /.shard yet */
            ret = leg->ret;
    }
    return count > 0 ? ret : -EOPNOTSUPP;
}

/* While no connection changes, the bricks that answer include a quorum of every set. */
static int survey(struct shard_op *op, const struct getxattr_args *in, struct block_numbers *found)
{
    for (unsigned attempt = 0; attempt < SHARD_TRIES_MAX; attempt++) {
        const uint64_t connections = shard_connections(op->xl);
        const int ret = shard_check_all_reachable(op) ?: ask_connected(op, in, found);
        if (shard_connections(op->xl) == connections)
            return ret;
    }
    return -ENOTCONN;
}

int shard_survey_existing(struct shard_op *op, struct inode *dir, const gfid_t *gfid,
                          uint64_t first, uint64_t last, struct block_numbers *found)
{
    char start[SHARD_NAME_SIZE], name[sizeof(BLOCKS_KEY) + SHARD_NAME_SIZE + 21];

    shard_block_name(gfid, first, start);
    snprintf(name, sizeof(name), BLOCKS_KEY "%s-%" PRIu64, start, MIN(last, (uint64_t)INT32_MAX));
    return survey(op, &(struct getxattr_args){ .inode = dir, .name = name }, found);
}

static bool changes_leave_marks(const struct xlator *xl)
{
    while (xl->child_count > 0 && xl->type->children_hold == CHILDREN_HOLD_OTHER)
        xl = xl->children[0];
    return xl->child_count > 0;
}

int shard_survey_unsynced(struct shard_op *op, struct inode *dir, struct block_numbers *found)
{
    AUTO(dict) xdata = dict_new();
    const struct getxattr_args in = { .inode = dir, .name = UNSYNCED_BLOCKS_KEY, .xdata = xdata };

    if (!xdata || dict_set_gfid(xdata, UNSYNCED_BLOCKS_KEY, &op->file->inode->gfid) < 0 ||
        (changes_leave_marks(op->xl) && dict_set_int(xdata, LEAVES_MARKS_KEY, 1) < 0))
        return -ENOMEM;
    return survey(op, &in, found);
}
