/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/heal/heal_blocks.h"

#include <errno.h>

#include "core/env.h"

enum {
    ROUNDS_MAX = 32,  /* of one sweep, so that other heals can run */
    FAILURES_MAX = 8, /* in a row, in one file; after them only a sample of its blocks is tried */
};

int heal_send_block(struct heal *heal, unsigned sink, const struct bitrot_block *block,
                    const void *data, uint32_t bytes, enum block_source source)
{
    AUTO(dict) xdata = dict_new();

    int ret = xdata ? dict_set_bytes(xdata, BITROT_BLOCKS_KEY, block, sizeof(*block)) : -ENOMEM;
    if (ret == 0 && bytes > 0)
        ret = dict_set_bytes(xdata, BITROT_DATA_KEY, data, bytes);
    if (ret == 0 && source != BLOCK_FROM_ANY)
        ret = dict_set_int(xdata,
                           source == BLOCK_FROM_CURRENT ? BITROT_IS_CURRENT_KEY
                                                        : BITROT_KEEPS_END_KEY,
                           1);
    return ret
               ?: heal_send(heal, BRICK_BIT(sink), FOP_IPC, ipc, .op = BITROT_REPAIR,
                            .xdata = xdata);
}

/* If all copies have grown alike, no disk has done that, and the added bytes may be wanted. */
static bool is_size_disputed(struct heal *heal, unsigned sink)
{
    if (heal_inspect(heal, NULL) < 0 || !(heal->present & BRICK_BIT(sink)))
        return false;
    for_each_brick(i, heal->present & heal->cluster->data_bricks)
        if (heal_stat(heal, i)->size != heal_stat(heal, sink)->size)
            return true;
    return dict_get(heal_xattrs(heal, sink), BITROT_IS_CUT_KEY);
}

static int size_restore(struct heal *heal, const struct bitrot_block *block, unsigned sink)
{
    AUTO(dict) xdata = dict_new();

    if (!is_size_disputed(heal, sink))
        return -EALREADY;
    if (!xdata || dict_set_bytes(xdata, BITROT_BLOCKS_KEY, block, sizeof(*block)) < 0)
        return -ENOMEM;
    return heal_send(heal, BRICK_BIT(sink), FOP_IPC, ipc, .op = BITROT_RESTORE_SIZE,
                     .xdata = xdata);
}

/* A file beyond repair must not delay other heals, nor hide its own blocks that can be repaired.
 * failures counts the skipped blocks too. */
static bool is_worth_trying(unsigned failures)
{
    uint32_t random = 0;

    if (failures < FAILURES_MAX)
        return true;
    env_random(&random, sizeof(random));
    return random % failures < FAILURES_MAX / 2;
}

/* Returns whether it has repaired one. A file whose size was restored is listed again. */
static bool blocks_repair(struct heal *root, unsigned brick, block_repair_fn *repair)
{
    int ret = heal_send(root, BRICK_BIT(brick), FOP_IPC, ipc, .op = BITROT_LIST);
    const struct dict_value *list = dict_get(heal_reply(root, brick)->ipc.xdata, BITROT_BLOCKS_KEY);
    struct bitrot_block block;
    gfid_t previous = { 0 };
    bool has_repaired = false, is_restored = false;
    unsigned failures = 0;

    for (size_t at = 0; ret == 0 && list && list->data && at + sizeof(block) <= list->bytes &&
                        !heal_must_yield(root);
         at += sizeof(block)) {
        AUTO(heal) heal = NULL;
        memcpy(&block, (const char *)list->data + at, sizeof(block));
        const bool is_first = !gfid_equal(&block.gfid, &previous);
        previous = block.gfid;
        failures = is_first ? 0 : failures + 1;
        if (!is_worth_trying(failures))
            continue;
        ret = heal_fork(root, &block.gfid, &heal);
        if (ret == 0 && is_first)
            is_restored = size_restore(heal, &block, brick) == 0;
        if (ret == 0 && (is_restored || repair(heal, &block, brick) == 0)) {
            has_repaired = true;
            failures = 0;
        }
    }
    return has_repaired;
}

bool heal_repairs_bitrot(const struct heal *root)
{
    HOLD(&root->xl->graph->shown);
    bool is_on = false;

    return option_parse_bool(option_set_get(&root->xl->options, "repair-bitrot") ?: "off",
                             &is_on) == 0 &&
           is_on;
}

const char *heal_rot_judge(const json_t *answer, brick_set staying, unsigned needed)
{
    const brick_set good = staying &
                           ~(brick_set)json_integer_value(json_object_get(answer, "damaged"));
    const brick_set unscrubbed = (brick_set)json_integer_value(
        json_object_get(answer, "unscrubbed"));

    if (bricks_count(good) < needed)
        return "rotten";
    return bricks_count(good) == needed && (good & unscrubbed) ? "unscrubbed" : NULL;
}

const char *heal_rot_obstacle(struct heal *root, brick_set staying, unsigned needed, json_t *answer)
{
    brick_set damaged = 0, unscrubbed = 0;

    for_each_brick(i, staying) {
        const int ret = heal_send(root, BRICK_BIT(i), FOP_IPC, ipc, .op = BITROT_LIST);
        unscrubbed |= ret < 0 && heal_repairs_bitrot(root) ? BRICK_BIT(i) : 0;
        if (ret < 0)
            continue;
        const struct dict *reply = heal_reply(root, i)->ipc.xdata;
        const struct dict_value *list = dict_get(reply, BITROT_BLOCKS_KEY);
        damaged |= list && list->bytes > 0 ? BRICK_BIT(i) : 0;
        unscrubbed |= dict_get(reply, BITROT_IS_UNSCRUBBED_KEY) ? BRICK_BIT(i) : 0;
    }
    if (json_object_set_new(answer, "damaged", json_integer((json_int_t)damaged)) < 0 ||
        json_object_set_new(answer, "unscrubbed", json_integer((json_int_t)unscrubbed)) < 0)
        return "unverified";
    return heal_rot_judge(answer, staying, needed);
}

void heal_bad_blocks(struct heal *root, unsigned brick, block_repair_fn *repair)
{
    for (unsigned round = 0; round < ROUNDS_MAX && heal_repairs_bitrot(root); round++)
        if (!blocks_repair(root, brick, repair))
            break;
}
