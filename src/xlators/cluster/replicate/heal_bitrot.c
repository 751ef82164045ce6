/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives a brick good data for the blocks that features/bitrot-stub has found bad. Data that matches
 * the block's checksum is right wherever it comes from. Any other must come from a current replica,
 * with clients locked out. */
#include <endian.h>
#include <errno.h>

#include "fop/bitrot.h"
#include "xlators/cluster/replicate/heal_job.h"

enum {
    ROUNDS_MAX = 32 /* of one sweep, so that other heals get their turn */
};

static int block_copy(struct heal *heal, const struct bitrot_block *block, unsigned source,
                      unsigned sink, bool is_current)
{
    AUTO(dict) xdata = dict_new();
    int ret = heal_send(heal, BRICK_BIT(source), FOP_READV, readv, .fd = heal->fd,
                        .offset = be64toh(block->number) * BITROT_BLOCK_BYTES,
                        .size = BITROT_BLOCK_BYTES);
    const struct payload *read = &heal_reply(heal, source)->readv.payload;
    AUTO_FREE void *data = ret < 0 ? NULL : malloc(read->bytes + 1);

    if (ret < 0 || !xdata || !data)
        return ret < 0 ? ret : -ENOMEM;
    payload_copy_out(read, data);
    ret = dict_set_bytes(xdata, BITROT_BLOCKS_KEY, block, sizeof(*block));
    if (ret == 0 && read->bytes > 0)
        ret = dict_set_bytes(xdata, BITROT_DATA_KEY, data, read->bytes);
    if (ret == 0 && is_current)
        ret = dict_set_int(xdata, BITROT_IS_CURRENT_KEY, 1);
    return ret
               ?: heal_send(heal, BRICK_BIT(sink), FOP_IPC, ipc, .op = BITROT_REPAIR,
                            .xdata = xdata);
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

/* Returns whether it has repaired one. */
static bool blocks_repair(struct heal *root, unsigned brick)
{
    int ret = heal_send(root, BRICK_BIT(brick), FOP_IPC, ipc, .op = BITROT_LIST);
    const struct dict_value *list = dict_get(heal_reply(root, brick)->ipc.xdata, BITROT_BLOCKS_KEY);
    struct bitrot_block block;
    bool has_repaired = false;

    for (size_t at = 0; ret == 0 && list && list->data && at + sizeof(block) <= list->bytes &&
                        !heal_must_yield(root);
         at += sizeof(block)) {
        AUTO(heal) heal = NULL;
        memcpy(&block, (const char *)list->data + at, sizeof(block));
        ret = heal_fork(root, &block.gfid, &heal);
        has_repaired |= ret == 0 && (copy_from_any(heal, &block, heal->up, brick, false) == 0 ||
                                     copy_from_current(heal, &block, brick) == 0);
    }
    return has_repaired;
}

static bool is_asked_for(const struct heal *root)
{
    HOLD(&root->xl->graph->shown);
    bool is_on = false;

    return option_parse_bool(option_set_get(&root->xl->options, "repair-bitrot") ?: "off",
                             &is_on) == 0 &&
           is_on;
}

void heal_bitrot(struct heal *root, unsigned brick)
{
    for (unsigned round = 0; round < ROUNDS_MAX && is_asked_for(root); round++)
        if (!blocks_repair(root, brick))
            break;
}
