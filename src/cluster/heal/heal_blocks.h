/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Fetches the spans in which features/bitrot-stub has found damage, and has them repaired. */
#pragma once

#include "cluster/heal/heal_job.h"
#include "cluster/settle.h"
#include "fop/bitrot_held.h"

/* heal is a job on the file, and the span begins at that offset of the sink's copy. */
typedef int block_repair_fn(struct heal *heal, uint64_t offset, unsigned sink);

/* Whether the translator's option repair-bitrot is on. */
bool heal_repairs_bitrot(const struct xlator *xl);
/* Does nothing without that option. */
void heal_bad_blocks(struct heal *root, unsigned brick, block_repair_fn *repair);
/* Why these bricks cannot do without the others, if a read needs so many. NULL: they can. It notes
 * their state in the answer, by which the second judges those that are current for a file. */
const char *heal_rot_obstacle(struct heal *root, brick_set staying, unsigned needed,
                              json_t *answer);
const char *heal_rot_judge(const json_t *answer, brick_set staying, unsigned needed) nowait;
/* Settles blocks that the job has locked, and gives them to the current bricks that need them.
 * -ENOTUNIQ: none does, but they differ. */
must_check int heal_span(struct heal *heal, struct settlement *span);

/* The reads that bricks hold, and that this daemon is to answer. */
struct held_reads {
    brick_set taken;
    struct held_read read[CLUSTER_BRICKS_MAX];
};

/* One round with this server's bricks, from outside the gate. Returns whether another is due. */
bool heal_held_reads(struct healer *healer, struct held_reads *held);
