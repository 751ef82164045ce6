/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the migrator of a file has yet to copy, and how writers are slowed down until it has.
 *
 * A pass is all that has changed during the previous one. It is handed out in pages. */
#pragma once

#include "fop/migration.h"
#include "fop/range_map.h"

enum {
    PASS_PAGE_RANGES = 32768
};

struct passes {
    struct range_map changed; /* for the next pass */
    struct range_map current; /* sorted; empty once its last page is out */
    uint64_t cursor;          /* where its next page begins */
    uint64_t began_ns;
    uint64_t limit_bytes; /* of `changed`, above which each write is delayed; 0: none */
    uint64_t limit_until_ns, delay_ns;
};

/* end may be RANGE_END. */
void passes_note(struct passes *passes, uint64_t start, uint64_t end) nowait;
/* Puts the next page into the reply, and MIGRATION_MORE_KEY unless it ends the pass. */
must_check int passes_take(struct passes *passes, uint64_t limit_bytes, uint64_t now_ns,
                           struct dict *reply) nowait;
/* Everything that is left, in one page. */
must_check int passes_take_rest(struct passes *passes, struct dict *reply) nowait;
/* Whether a write that arrived at since_ns must still wait. */
bool passes_delay_write(const struct passes *passes, uint64_t since_ns, uint64_t now_ns) nowait;
void passes_clear(struct passes *passes) nowait;
