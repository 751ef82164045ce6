/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Rebuilds a file's fragments while clients go on using it. */
#pragma once

#include "cluster/heal/heal_blocks.h"
#include "cluster/heal/heal_daemon.h"
#include "xlators/cluster/disperse/burst.h"

/* Starts and, on success, ends with the claim joined for writing, and the sinks current. In between
 * it leaves the claim after each piece. The caller has the job's healer lock on the sinks. */
must_check int heal_fragments(struct heal *heal, struct claim *claim, brick_set sinks);
/* Encodes whole stripes, and writes the sinks' fragments of them. */
must_check int heal_write_stripes(struct heal *heal, brick_set sinks, uint64_t offset,
                                  const uint8_t *data, size_t bytes);
/* Encodes a block that has rotted again, from the other fragments. */
block_repair_fn heal_fragment_block;
