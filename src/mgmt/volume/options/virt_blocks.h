/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The size of the blocks in which a volume for virtual machines keeps new images. */
#pragma once

#include "mgmt/command/change.h"

/* Sets features.shard-block-size of change->volume, unless it has one or the default suits it.
 * Waits for the bricks' servers. */
must_check int virt_blocks_choose(struct change *change);
/* After bricks were added from that index on: a volume that had one set chooses again. */
must_check int virt_blocks_follow_growth(struct change *change, unsigned first);
