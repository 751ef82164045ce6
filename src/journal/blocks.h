/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds the sharded file that a block belongs to, by the block's gfid. A block that was created
 * without storage.gfid2path has no record of its name, so /.shard is listed for it, at most once.
 * A finder therefore serves only for journal records that were read before its first use. */
#pragma once

#include "core/map.h"
#include "journal/tree.h"

struct block_finder {
    struct graph *graph;
    struct map listed; /* gfid: struct block_place */
    bool is_listed;
    int listing_error;
};

struct block_place {
    gfid_t file;
    uint64_t number;
};

struct block_finder block_finder_of(struct graph *graph) nowait;
void block_finder_fini(struct block_finder *finder) nowait;
#define BLOCK_FINDER __attribute__((cleanup(block_finder_fini))) struct block_finder
/* 1: it is a block. 0: it is something else. */
must_check int block_find(struct block_finder *finder, const gfid_t *gfid,
                          struct block_place *ret_place);
