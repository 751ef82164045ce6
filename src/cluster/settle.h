/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides what some blocks contain when a brick has found that they do not match their checksums
 * (docs/spec/mortar-bitrot.md). Replicas are the case in which one copy gives all others.
 *
 *     SETTLEMENT span = { .view = &view, .read = { fd, offset, bytes }, .needed = 1, ... };
 *     ret = span_settle(&span);            // then span.right[brick] has the bytes
 */
#pragma once

#include "cluster/cluster.h"
#include "fop/bitrot.h"

/* Computes what each brick should have, from as many others as are needed. */
typedef void copies_derive_fn(const struct cluster *cluster, brick_set from,
                              const uint8_t *const stored[], size_t bytes, uint8_t *const right[]);

struct settlement {
    const struct cluster_view *view;
    struct readv_args read; /* within one span; its xdata is optional */
    unsigned needed;
    copies_derive_fn *derive; /* NULL for replicas */
    brick_set current;        /* have every synced change */
    brick_set preferred;      /* of these, those that rank first */
    brick_set stale;
    brick_set witnesses; /* stale replicas of which any majority of the set has each synced byte */
    bool may_guess;      /* a doubtful copy counts even if nothing confirms it */
    bool lacks_bricks;   /* one that is away could still refute a guess */
    bool keeps_majority; /* replicas that agree keep their bytes, even against a preferred one */
    bool is_clean;       /* all bricks are current and locked, and nothing explains a difference */

    /* Results. Masks have a bit for each block of the span. */
    uint32_t bytes; /* fewer than requested at the end of a replica */
    uint32_t settled;
    uint32_t unconfirmed; /* of those: in doubt, and to be stored, since fewer copies may differ */
    brick_set wrong;      /* current bricks with a block that is not good */
    uint32_t outvoted[CLUSTER_BRICKS_MAX]; /* with is_clean: good blocks that are wrong too */
    bool is_disputed;                      /* with is_clean: good ones differ without a majority */
    uint8_t *right[CLUSTER_BRICKS_MAX];    /* the whole span; only settled blocks count */
    struct iatt stat;
    void *memory;
};

/* -EIO: some blocks are not settled. The results are valid then too. */
must_check int span_settle(struct settlement *span);
void settlement_fini(struct settlement *span) nowait;
#define SETTLEMENT __attribute__((cleanup(settlement_fini))) struct settlement

/* For a READ with BITROT_AS_STORED_KEY: whether every block is good or only doubtful. */
bool stored_read_is_usable(const struct readv_reply *reply) nowait;
bool stored_block_is_good(const struct readv_reply *reply, size_t index) nowait;
