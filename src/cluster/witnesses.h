/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Before data is copied, other bricks confirm it by a digest of each page. They read their own
 * copies while the data is being read, and send 8 bytes for a page.
 *
 *     WITNESSES witnesses = { 0 };
 *     ret = witnesses_init(&witnesses, call, brick_count, fd, offset, bytes);
 *     witnesses_ask(&witnesses, brick, child, 0);
 *     ...                                                     // read the data
 *     ret = witnesses_wait(&witnesses);
 *     brick_set agreeing = witnesses_confirming(&witnesses, page, &data);
 *
 * Pages count from the offset. Only Mortar's bricks can be asked. */
#pragma once

#include "cluster/cluster.h"

enum {
    WITNESS_PAGE = 4096
};

struct witnesses {
    struct rchecksum_args args;
    uint32_t seed;
    struct fanout *fan;
    brick_set asked;
    brick_set answered; /* not those whose disk could not read the range */
};

must_check int witnesses_init(struct witnesses *witnesses, const struct call *call,
                              unsigned brick_count, struct fd *fd, uint64_t offset, uint32_t bytes);
/* Waits for the requests. Accepts a zeroed one. */
void witnesses_fini(struct witnesses *witnesses);
#define WITNESSES __attribute__((cleanup(witnesses_fini))) struct witnesses

/* connection: the only one that may carry the request, or 0. */
void witnesses_ask(struct witnesses *witnesses, unsigned brick, struct xlator *child,
                   uint32_t connection);
/* A brick's I/O error is no error here. */
must_check int witnesses_wait(struct witnesses *witnesses);

/* The bricks that have that page of the data. */
brick_set witnesses_confirming(const struct witnesses *witnesses, uint32_t page,
                               const struct payload *data) nowait;
/* The first page from `page` on that fewer than so many bricks confirm, or -1. */
int witnesses_find_dispute(const struct witnesses *witnesses, uint32_t page,
                           const struct payload *data, unsigned needed) nowait;
/* The bricks whose file reaches the page, and the more than half of them that agree on it, or 0. */
brick_set witnesses_holding(const struct witnesses *witnesses, uint32_t page) nowait;
brick_set witnesses_majority(const struct witnesses *witnesses, uint32_t page) nowait;
