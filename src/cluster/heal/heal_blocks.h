/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Fetches the blocks that features/bitrot-stub has found bad, and sends it good data for them. */
#pragma once

#include "cluster/heal/heal_job.h"
#include "fop/bitrot.h"

enum block_source {
    BLOCK_FROM_ANY,        /* the data must match the checksum */
    BLOCK_FROM_OTHER_SIZE, /* and the sink's own size must not be in doubt */
    BLOCK_FROM_CURRENT,    /* the sender has locked the file, and the source has missed nothing */
};

/* heal is a job on the block's file. */
typedef int block_repair_fn(struct heal *heal, const struct bitrot_block *block, unsigned sink);

/* Whether the translator's option repair-bitrot is on. */
bool heal_repairs_bitrot(const struct heal *root);
/* Does nothing without that option. */
void heal_bad_blocks(struct heal *root, unsigned brick, block_repair_fn *repair);
/* Why these bricks cannot do without the others, if a read needs so many. NULL: they can. It notes
 * their state in the answer, by which the second judges those that are current for a file. */
const char *heal_rot_obstacle(struct heal *root, brick_set staying, unsigned needed,
                              json_t *answer);
const char *heal_rot_judge(const json_t *answer, brick_set staying, unsigned needed) nowait;
must_check int heal_send_block(struct heal *heal, unsigned sink, const struct bitrot_block *block,
                               const void *data, uint32_t bytes, enum block_source source);
