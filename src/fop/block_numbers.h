/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A list of blocks of one sharded file, as bricks report it: a be32 for each, in any order. */
#pragma once

#include "core/dict.h"
#include "fop/keys.h"

enum {
    BLOCK_NUMBERS_MAX = 65536 /* in one reply */
};

struct block_numbers {
    uint32_t *list; /* big-endian */
    size_t count, capacity;
};
#define BLOCK_NUMBERS __attribute__((cleanup(block_numbers_fini))) struct block_numbers

void block_numbers_fini(struct block_numbers *numbers) nowait;
uint64_t block_numbers_at(const struct block_numbers *numbers, size_t index) nowait;
/* Adds the block with that name in /.shard, if it is the file's and not below `first`. -E2BIG. */
must_check int block_numbers_add(struct block_numbers *numbers, const gfid_t *file, uint64_t first,
                                 const char *name) nowait;
must_check int block_numbers_put(const struct block_numbers *numbers, struct dict *dict,
                                 const char *key) nowait;
/* Adds a brick's reply. The list is then sorted, and has each block once. -EBADMSG. */
must_check int block_numbers_merge(struct block_numbers *numbers, const struct dict_value *reply)
    nowait;
