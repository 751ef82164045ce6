/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the files of graph/locks share. A table's mutex protects all of it. Only the
 * inode's is taken under it. */
#pragma once

#include "graph/locks/table.h"

struct lock_grants {
    struct lock_grants *next;
    struct lock_brick *brick;
    struct lock_rows rows; /* never empty */
};

/* A lock or unlock on its way to the bricks. It lives on its fiber's stack. */
struct lock_change {
    struct lock_node node;
    struct lock_table *table;
    struct lock_row lock; /* LOCK_REQUESTED if it is to become a row */
    /* Another change of the same bytes may have reached some bricks after this one. */
    bool is_overtaken;
    bool is_released;                 /* and that was its program's unlock of all of them */
    bool is_release;                  /* a program's */
    const struct lock_change *undoes; /* an attempt of this request, which it does not overtake */
    /* See lock_conversion_begin. */
    const struct xlator *set;
    uint32_t holders;
    bool was_granted;
};

struct lock_table {
    pthread_mutex_t mutex;
    struct lock_rows rows;
    struct lock_index changes;
    struct lock_grants *grants;
};

/* Made at its first use. NULL: no memory. */
struct lock_table *lock_table_of(struct inode *inode) nowait;
bool lock_brick_is_below(const struct lock_brick *brick, const struct xlator *top) nowait;
/* Those of the brick at or below xl; empty if it has none. */
const struct lock_rows *lock_grants_below_locked(const struct lock_table *table,
                                                 const struct xlator *xl) nowait;

void lock_change_begin_locked(struct lock_change *change, struct lock_table *table,
                              const struct lock_row *lock) nowait;
void lock_change_end(struct lock_change *change) nowait;
/* The next change that meets the lock. *cursor begins as lock_changes_near(lock). */
struct lock_cursor lock_changes_near(const struct lock_row *lock) nowait;
struct lock_change *lock_change_next_locked(const struct lock_table *table,
                                            const struct lock_row *lock, struct lock_cursor *cursor)
    nowait;
