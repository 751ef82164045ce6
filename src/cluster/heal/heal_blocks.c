/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/heal/heal_blocks.h"

#include <endian.h>
#include <errno.h>

#include "cluster/heal/heal_compare.h"
#include "cluster/heal/heal_daemon.h"
#include "core/env.h"
#include "fop/bitrot_compare.h"

enum {
    ROUNDS_MAX = 32,  /* of one sweep, so that other heals can run */
    FAILURES_MAX = 8, /* in a row, in one file; after them only a sample of its blocks is tried */
};

static int span_send(struct heal *heal, const struct settlement *span, bool is_whole, unsigned sink)
{
    const struct bitrot_span which = { heal->inode->gfid, htobe64(span->read.offset / SPAN_BYTES) };
    const uint32_t bytes = (uint32_t)(span->read.offset % SPAN_BYTES) + span->bytes;
    AUTO(dict) xdata = dict_new();

    if (!xdata || dict_set_bytes(xdata, BITROT_BLOCKS_KEY, &which, sizeof(which)) < 0 ||
        dict_set_bytes(xdata, BITROT_DATA_KEY, span->right[sink], bytes) < 0 ||
        dict_set_int(xdata, is_whole ? BITROT_IS_CURRENT_KEY : BITROT_SETTLED_KEY, span->settled) <
            0 ||
        dict_set_int(xdata, BITROT_OUTVOTED_KEY, span->outvoted[sink]) < 0)
        return -ENOMEM;
    return heal_send(heal, BRICK_BIT(sink), FOP_IPC, ipc, .op = BITROT_REPAIR, .xdata = xdata);
}

int heal_span(struct heal *heal, struct settlement *span)
{
    int ret = span_settle(span);
    const bool is_whole = ret == 0 && span->read.size == SPAN_BYTES;

    assert(span->read.offset % SUM_BLOCK_BYTES == 0);
    for_each_brick(i, span->settled ? span->wrong : 0) {
        const int sent = span_send(heal, span, is_whole, i);
        ret = ret ?: sent == -EBADMSG && !is_whole ? 0 : sent;
    }
    return ret ?: span->is_disputed && !span->wrong ? -ENOTUNIQ : 0;
}

/* If all copies have grown, no disk has done that, and the added bytes may be wanted. */
static bool is_size_disputed(struct heal *heal, unsigned sink)
{
    if (heal_inspect(heal, NULL) < 0 || !(heal->present & BRICK_BIT(sink)) ||
        !dict_get(heal_xattrs(heal, sink), BITROT_WRONG_SIZE_KEY))
        return false;
    for_each_brick(i, heal->present & heal->cluster->data_bricks) {
        int64_t wrong = SIZE_IS_RIGHT;
        (void)dict_get_int(heal_xattrs(heal, i), BITROT_WRONG_SIZE_KEY, &wrong);
        if (wrong != SIZE_IS_GROWN)
            return true;
    }
    return false;
}

static int size_restore(struct heal *heal, const struct bitrot_span *block, unsigned sink)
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
    struct bitrot_span block;
    gfid_t previous = { 0 };
    bool has_repaired = false, is_restored = false;
    unsigned failures = 0;

    if (ret == 0 && dict_get(heal_reply(root, brick)->ipc.xdata, BITROT_IS_UNCOMPARED_KEY))
        heal_compare_start(root, brick, repair);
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
        const uint64_t number = MIN(be64toh(block.number), INT64_MAX / SPAN_BYTES);
        if (ret == 0 && (is_restored || repair(heal, number * SPAN_BYTES, brick) == 0)) {
            root->healer->repairs++;
            has_repaired = true;
            failures = 0;
        }
    }
    return has_repaired;
}

bool heal_repairs_bitrot(const struct xlator *xl)
{
    HOLD(&xl->graph->shown);
    bool is_on = false;

    return option_parse_bool(option_set_get(&xl->options, "repair-bitrot") ?: "off", &is_on) == 0 &&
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
        unscrubbed |= ret < 0 && heal_repairs_bitrot(root->xl) ? BRICK_BIT(i) : 0;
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
    for (unsigned round = 0; round < ROUNDS_MAX && heal_repairs_bitrot(root->xl); round++)
        if (!blocks_repair(root, brick, repair))
            break;
}
