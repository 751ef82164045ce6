/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Block counts for a file system that updates st_blocks seconds after a change, as ZFS does.
 *
 * A file is reported with what its recent writes may add, until they must have been committed.
 *
 * Clients count a sharded file by adding up the differences between the attributes before and
 * after each change. What a commit changes in between would escape them, so "before" is the figure
 * that the previous reply gave. After a restart those figures are gone, and the sums stay too high
 * by what had been overestimated.
 *
 * Every function accepts NULL, for a file system that needs none of this. */
#pragma once

#include "fop/iatt.h"

struct block_estimates;

/* NULL: no memory. */
struct block_estimates *block_estimates_new(unsigned commit_s, uint64_t (*now_ns)(void)) nowait;
void block_estimates_free(struct block_estimates *estimates) nowait;

/* From now on a write into a hole is charged whole records, of this size in new files. */
void block_estimates_use_records(struct block_estimates *estimates, uint32_t bytes) nowait;
/* The size of this file's records; 0 if they are not used. */
uint32_t block_estimates_record(const struct block_estimates *estimates, const struct iatt *stat)
    nowait;

/* The records at the ends of a write that are known to take space already. */
struct write_edges {
    bool is_first_stored;
    bool is_last_stored; /* ignored if it is also the first */
    bool is_shared;      /* a write beside it pays for an edge, and may be counted after it */
};

/* After a change, with the attributes from before it. */
void block_estimates_write(struct block_estimates *estimates, const struct iatt *pre,
                           uint64_t offset, uint64_t bytes, struct write_edges edges) nowait;
void block_estimates_punch(struct block_estimates *estimates, const struct iatt *pre,
                           uint64_t offset, uint64_t bytes) nowait;
void block_estimates_truncate(struct block_estimates *estimates, const struct iatt *pre,
                              uint64_t size) nowait;
void block_estimates_forget(struct block_estimates *estimates, const gfid_t *gfid) nowait;

/* Corrects attributes that come from the disk. Returns whether the count may yet change by itself.
 */
bool block_estimates_apply(struct block_estimates *estimates, struct iatt *stat) nowait;

enum block_sum {
    BLOCK_SUM_KEEP,  /* only if clients are known to add this file up */
    BLOCK_SUM_BEGIN, /* they do */
    BLOCK_SUM_END,   /* it has changed without them, as in a heal */
};
/* Notes that clients learn post->blocks. Returns what they had counted, by default `before`. */
uint64_t block_estimates_report(struct block_estimates *estimates, enum block_sum sum,
                                uint64_t before, const struct iatt *post) nowait;
