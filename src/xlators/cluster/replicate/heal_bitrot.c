/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives a brick good data for the blocks that features/bitrot-stub has found bad. Data that matches
 * the block's checksum is right wherever it comes from. Any other must come from a current replica,
 * with clients locked out. */
#include <endian.h>
#include <errno.h>

#include "cluster/heal_blocks.h"
#include "xlators/cluster/replicate/heal_job.h"

static int block_copy(struct heal *heal, const struct bitrot_block *block, unsigned source,
                      unsigned sink, bool is_current)
{
    int ret = heal_send(heal, BRICK_BIT(source), FOP_READV, readv, .fd = heal->fd,
                        .offset = be64toh(block->number) * BITROT_BLOCK_BYTES,
                        .size = BITROT_BLOCK_BYTES);
    const struct payload *read = &heal_reply(heal, source)->readv.payload;
    AUTO_FREE void *data = ret < 0 ? NULL : malloc(read->bytes + 1);

    if (ret < 0 || !data)
        return ret < 0 ? ret : -ENOMEM;
    payload_copy_out(read, data);
    return heal_send_block(heal, sink, block, data, read->bytes, is_current);
}

static int copy_from_any(struct heal *heal, const struct bitrot_block *block, brick_set sources,
                         unsigned sink, bool is_current)
{
    sources &= heal->up & heal->cluster->data_bricks & ~BRICK_BIT(sink);
    for_each_brick(i, sources)
        if (block_copy(heal, block, i, sink, is_current) == 0)
            return 0;
    return -EIO;
}

static int copy_from_current(struct heal *heal, const struct bitrot_block *block, unsigned sink)
{
    HEAL_LOCK whole = { .heal = heal };
    int ret = heal_lock(&whole) ?: heal_inspect_all(heal);

    if (ret < 0)
        return ret;
    const brick_set sources = heal_sources(heal, MARK_DATA);
    const brick_set preferred = sources ? marks_preferred(replicate_of(heal->cluster),
                                                          &replica_job(heal)->changelog, MARK_DATA,
                                                          sources)
                                        : 0;
    return copy_from_any(heal, block, preferred, sink, true);
}

static bool is_longest(struct heal *heal, unsigned sink)
{
    if (heal_inspect_all(heal) < 0)
        return false;
    for_each_brick(i, heal->present & heal->cluster->data_bricks & ~BRICK_BIT(sink))
        if (heal_stat(heal, i)->size >= heal_stat(heal, sink)->size)
            return false;
    return true;
}

/* Only a current replica can take away what the disk has appended. */
static int block_repair(struct heal *heal, const struct bitrot_block *block, unsigned sink)
{
    if (is_longest(heal, sink) && copy_from_current(heal, block, sink) == 0)
        return 0;
    return copy_from_any(heal, block, heal->up, sink, false) == 0
               ? 0
               : copy_from_current(heal, block, sink);
}

void heal_bitrot(struct heal *root, unsigned brick)
{
    heal_bad_blocks(root, brick, block_repair);
}
