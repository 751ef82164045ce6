/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The checksums that a brick has yet to store, as it shows them to the holders of leases
 * (docs/spec/mortar-bitrot.md). It adds one before it answers the write, and removes it after the
 * table has it. So a reader looks here first, and at the table afterwards.
 *
 *     const struct late_file file = late_file_of(&gfid);
 *     if (!late_sum_find(shown, &file, block, &sum))
 *         ... read the table
 */
#pragma once

#include <string.h>

#include "core/auto.h"
#include "core/uuid.h"

enum {
    LATE_BUCKETS = 1024,
    LATE_WAYS = 8,
};

struct late_sums {
    _Atomic uint64_t count;
    /* 0, or a tag in the upper half and a masked sum in the lower one. */
    alignas(64) _Atomic uint64_t entries[LATE_BUCKETS][LATE_WAYS];
};
static_assert(sizeof(struct late_sums) == 65600, "clients map it");

/* Without a file's gfid, its entries say nothing about its data. Two files whose tags collide only
 * make a reader ask the brick. */
struct late_file {
    uint32_t bucket, tag, mask;
};

static inline struct late_file late_file_of(const gfid_t *gfid)
{
    uint32_t words[4];

    memcpy(words, gfid, sizeof(words));
    return (struct late_file){ words[1], words[0], words[3] };
}

static inline size_t late_bucket_of(const struct late_file *file, uint64_t block)
{
    return (file->bucket + block) % LATE_BUCKETS;
}

static inline uint64_t late_entry_of(const struct late_file *file, uint64_t block, uint32_t sum)
{
    const uint32_t tag = (file->tag + (uint32_t)(block / LATE_BUCKETS)) | UINT32_C(1) << 31;

    return (uint64_t)tag << 32 | (sum ^ file->mask);
}

static inline bool late_sum_find(const struct late_sums *shown, const struct late_file *file,
                                 uint64_t block, uint32_t *ret_sum)
{
    const uint64_t of_zero = late_entry_of(file, block, 0);

    for (size_t way = 0; way < LATE_WAYS; way++) {
        const uint64_t sum = shown->entries[late_bucket_of(file, block)][way] ^ of_zero;
        if (sum <= UINT32_MAX) {
            *ret_sum = (uint32_t)sum;
            return true;
        }
    }
    return false;
}
