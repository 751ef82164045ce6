/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* BLOCKS_KEY (fop/keys.def): finds one file's blocks in /.shard. Inside hop. */
#pragma once

#include "fop/block_numbers.h"

/* range: "GFID.FIRST-LAST". It also finds the blocks that follow the last one without a gap. */
must_check int block_search(int dir, const char *range, struct block_numbers *found);
