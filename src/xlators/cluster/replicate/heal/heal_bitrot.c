/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Settles and repairs the blocks that do not match their checksums on some replica. */
#include <errno.h>

#include "cluster/heal/heal_blocks.h"
#include "xlators/cluster/replicate/heal/heal_job.h"
#include "xlators/cluster/replicate/settle.h"

static int range_repair(struct heal *heal, uint64_t offset, uint32_t bytes, brick_set trusted,
                        brick_set *ret_current)
{
    struct cluster_view view = view_connected(heal->cluster, &heal->call);
    SETTLEMENT span = { .view = &view,
                        .read = { .fd = heal->fd, .offset = offset, .size = bytes },
                        .keeps_majority = !trusted };

    for_each_brick(i, view.members)
        if (!(heal->up & BRICK_BIT(i)) || view.link[i].connection != heal->connection[i])
            view.members &= ~BRICK_BIT(i); /* it does not have the job's lock */
    const int ret = settlement_rank(&span, trusted);
    *ret_current = span.current;
    return ret ?: heal_span(heal, &span);
}

int heal_damaged_range(struct heal *heal, uint64_t offset, uint64_t end, brick_set trusted)
{
    brick_set current;
    int ret = 0;

    assert(offset % SUM_BLOCK_BYTES == 0);
    end = blocks_up_to(end) * SUM_BLOCK_BYTES;
    for (uint64_t next; ret == 0 && offset < end; offset = next) {
        next = MIN(end, offset - offset % SPAN_BYTES + SPAN_BYTES);
        ret = range_repair(heal, offset, (uint32_t)(next - offset), trusted, &current);
    }
    return ret;
}

/* A stale replica is left to its heal, and listed again if that has not replaced the blocks. */
static int span_repair(struct heal *heal, uint64_t offset, unsigned sink)
{
    HEAL_LOCK lock = { .heal = heal, .start = offset, .length = SPAN_BYTES };
    brick_set current = 0;
    const int ret = heal_lock(&lock) ?: range_repair(heal, offset, SPAN_BYTES, 0, &current);

    return ret ?: current & BRICK_BIT(sink) ? 0 : -EAGAIN;
}

void heal_bitrot(struct heal *root, unsigned brick)
{
    heal_bad_blocks(root, brick, span_repair);
}
