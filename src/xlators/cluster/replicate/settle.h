/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives cluster/settle.h the ranking of a file's replicas. */
#pragma once

#include "cluster/settle.h"
#include "xlators/cluster/replicate/replicate.h"

/* Reads the marks, and fills in the sets of bricks. The caller knows that `trusted` are current.
 * may_guess is set if all bricks that hold data have replied. */
must_check int settlement_rank(struct settlement *span, brick_set trusted);
/* For a read that has failed with EIO on all these sources. It stores only blocks in doubt. */
must_check int settled_read(struct replicate *rep, const struct call *call, brick_set sources,
                            const struct readv_args *in, struct readv_reply *out);
