/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Exceptions from read-only and from squashing, for requests that serve the volume itself. */
#pragma once

#include "graph/fop_call.h"

/* Makes every request of the pool's rebalance process an internal one. Call before squashing. */
void internal_work_identify(struct call *call) nowait;
/* For a squashed caller's ACCESS. Has a client that is not squashed repair the directory, if the
 * request asks for that. The caller chooses nothing but the directory. */
void internal_work_repair(const struct access_args *in);
/* Whether a request that came as root may stay root although it would be squashed: it keeps the
 * blocks of sharded files, which belong to root. May reduce the mode of a new block. */
bool internal_work_keeps_shards(enum fop op, union fop_args *args) nowait;
