/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When GlusterFS's client shrinks a sharded file to a multiple of the block size, it truncates the
 * last block that should remain to 0. The brick keeps that data (docs/spec/mortar-xattrop.md).
 *
 * A later block is never rightly truncated to 0. For the first block, only the change of the size
 * that follows tells what was meant. Nearly always that is 0, so the cut is made as asked, and
 * taken back from a copy if it was wrong. Without a copy it is refused. */
#pragma once

#include "core/sync.h"
#include "xlators/protocol/server/stages.h"

/* Those of one client. */
struct block_cuts {
    pthread_mutex_t mutex;
    LIST_HEAD(, block_cut) list;
};

void block_cuts_init(struct block_cuts *cuts) nowait;
void block_cuts_fini(struct block_cuts *cuts) nowait;
stage_fn block_cuts_stage;
