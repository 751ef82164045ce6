/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives a brick good data for the blocks that features/bitrot-stub has found bad. Data that matches
 * the block's checksum is right wherever it comes from. Any other, and a new end of the file, must
 * come from a current replica, with clients locked out. */
#include <endian.h>
#include <errno.h>

#include "cluster/heal/heal_blocks.h"
#include "xlators/cluster/replicate/heal/heal_job.h"

static int block_copy(struct heal *heal, const struct bitrot_block *block, unsigned source,
                      unsigned sink, enum block_source kind)
{
    const uint64_t offset = be64toh(block->number) * BITROT_BLOCK_BYTES;
    const uint64_t end = kind == BLOCK_FROM_OTHER_SIZE ? heal_stat(heal, sink)->size : UINT64_MAX;

    if (end <= offset)
        return -EIO;
    int ret = heal_send(heal, BRICK_BIT(source), FOP_READV, readv, .fd = heal->fd, .offset = offset,
                        .size = (uint32_t)MIN(end - offset, BITROT_BLOCK_BYTES));
    const struct payload *read = &heal_reply(heal, source)->readv.payload;
    AUTO_FREE void *data = ret < 0 ? NULL : malloc(read->bytes + 1);

    if (ret < 0 || !data)
        return ret < 0 ? ret : -ENOMEM;
    payload_copy_out(read, data);
    return heal_send_block(heal, sink, block, data, read->bytes, kind);
}

static int copy_from_any(struct heal *heal, const struct bitrot_block *block, brick_set sources,
                         unsigned sink, enum block_source kind)
{
    sources &= heal->up & heal->cluster->data_bricks & ~BRICK_BIT(sink);
    for_each_brick(i, sources)
        if (block_copy(heal, block, i, sink, kind) == 0)
            return 0;
    return -EIO;
}

/* A cut may also have taken blocks that were not signed yet. They are not listed, so the sink
 * leaves them to an ordinary heal, before a repair makes its end look good. */
static int demote_if_short(struct heal *heal, const struct bitrot_block *block, brick_set sources,
                           unsigned sink)
{
    const uint64_t end = (be64toh(block->number) + 1) * BITROT_BLOCK_BYTES;
    const uint64_t own = heal_stat(heal, sink)->size;
    const brick_set losers[MARK_KINDS] = { [MARK_DATA] = BRICK_BIT(sink) };

    for_each_brick(i, end >= own ? sources & heal->cluster->data_bricks : 0)
        if (heal_stat(heal, i)->size > end)
            return heal_demote(heal, losers);
    return 0;
}

/* A sink that has died in a write is preferred, but the other sources have missed nothing that was
 * acknowledged. If there are none, the sink's size is the only current one, and the heal of the
 * others waits for this block. */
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
    const brick_set holders = heal->cluster->data_bricks & ~BRICK_BIT(sink);
    const brick_set chosen = preferred & holders ?: sources & holders;
    if (!chosen && (sources & BRICK_BIT(sink)) &&
        !dict_get(heal_xattrs(heal, sink), BITROT_IS_CUT_KEY))
        return copy_from_any(heal, block, heal->present, sink, BLOCK_FROM_OTHER_SIZE);
    return demote_if_short(heal, block, chosen, sink)
               ?: copy_from_any(heal, block, chosen, sink, BLOCK_FROM_CURRENT);
}

/* A checksum does not cover trailing zeros, so it cannot confirm where the file ends. Returns the
 * bricks whose copy of the block leaves the sink's size as it is, or is not needed for the end. */
static brick_set harmless_of(const struct heal *heal, const struct bitrot_block *block,
                             unsigned sink)
{
    const uint64_t end = (be64toh(block->number) + 1) * BITROT_BLOCK_BYTES;
    const uint64_t own = heal_stat(heal, sink)->size;
    const bool is_cut = dict_get(heal_xattrs(heal, sink), BITROT_IS_CUT_KEY);
    brick_set harmless = 0;

    for_each_brick(i, heal->present) {
        const uint64_t size = heal_stat(heal, i)->size;
        if ((size == own && !is_cut) || end < MIN(size, own))
            harmless |= BRICK_BIT(i);
    }
    return harmless;
}

static int block_repair(struct heal *heal, const struct bitrot_block *block, unsigned sink)
{
    if (heal_inspect(heal, NULL) == 0 && (heal->present & BRICK_BIT(sink)) &&
        copy_from_any(heal, block, harmless_of(heal, block, sink), sink, BLOCK_FROM_ANY) == 0)
        return 0;
    return copy_from_current(heal, block, sink);
}

void heal_bitrot(struct heal *root, unsigned brick)
{
    heal_bad_blocks(root, brick, block_repair);
}
