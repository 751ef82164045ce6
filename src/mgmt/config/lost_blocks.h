/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A sharded file cannot tell a block that was lost from one that was never written. So a volume may
 * go on without the contents of a subvolume only after an option has made missing blocks errors. */
#pragma once

#include "mgmt/config/config.h"

#define LOST_BLOCKS_OPTION "features.shard-lost-blocks"
/* Takes the volume's name. */
#define LOST_BLOCKS_ADVICE                                                                         \
    "sharded files would read zeros for its blocks. If its data is lost for good, first run "      \
    "'gluster volume set %s " LOST_BLOCKS_OPTION " on'"

bool lost_blocks_are_declared(const struct volume *volume) nowait;
/* Whether the loss of a subvolume would leave files that read zeros without an error. */
bool lost_blocks_would_hide(const struct volume *volume) nowait;
