/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The byte ranges of a file that have changed. The set may cover more than was added, never less.
 *
 *     dirty_ranges_add(&dirty, offset, offset + size);
 *     ret = dirty_ranges_take(&dirty, reply);
 */
#pragma once

#include "fop/migration.h"

enum {
    DIRTY_RANGES_MAX = 32768
}; /* beyond that, neighbours are merged */

struct dirty_ranges {
    struct migration_range *list;
    uint32_t count;
    uint64_t bytes; /* added, counting overlaps twice */
    bool is_all;    /* there was no memory for the list */
};

/* end UINT64_MAX: everything from start on. */
void dirty_ranges_add(struct dirty_ranges *dirty, uint64_t start, uint64_t end) nowait;
/* Stores them, sorted and disjoint, as MIGRATION_RANGES_KEY, and empties the set. */
must_check int dirty_ranges_take(struct dirty_ranges *dirty, struct dict *reply) nowait;
void dirty_ranges_clear(struct dirty_ranges *dirty) nowait;
