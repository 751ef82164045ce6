/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Sends the small writes to one file that arrive together as one request to each brick. */
#pragma once

#include "xlators/cluster/replicate/burst.h"

/* Like view_fanout to all members, for a write that runs in the burst. */
struct fanout *batch_fanout(struct replica_burst *burst, const struct cluster_view *view,
                            const struct writev_args *in);
