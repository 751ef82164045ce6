/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A set of fcntl and flock locks on one file, kept as a brick keeps them: one owner's rows of one
 * kind never overlap, and neighbours that are alike are one row. The caller serializes its use.
 *
 *     ret = lock_rows_update(&rows, &lock);
 *     struct lock_walk walk = lock_walk_of((struct lock_filter){ .fd = fd });
 *     for (struct lock_row *row; (row = lock_rows_next(&rows, &walk));)
 *         ...
 */
#pragma once

#include "fop/lock_index.h"
#include "graph/fop_call.h"

enum lock_state {
    LOCK_HELD,
    LOCK_REQUESTED,
    LOCK_LOST
};

struct lock_row {
    struct lock_range range;
    struct lkowner owner;
    struct fd *fd; /* through which it was taken, and with which it ends; not referenced */
    uint32_t type; /* RANGE_UNLOCK is never stored */
    uint32_t pid;
    bool is_flock, is_mandatory;
    enum lock_state state;
};

struct lock_rows { /* all zero: empty */
    struct lock_index by_owner, by_fd;
};

/* Memory for one change, so that it cannot fail later. */
struct lock_spares {
    struct stored_row *list[2];
};

struct lock_filter {             /* all zero: every row */
    const struct lock_row *like; /* only rows of its owner and kind that overlap it */
    const struct fd *fd;         /* only those taken through it, */
    bool or_fcntl;               /* and all fcntl locks, which may protect any descriptor */
};

struct lock_walk {
    struct lock_filter filter;
    struct lock_cursor cursor;
};

/* What an LK asks for. */
struct lock_row lock_row_of(const struct call *call, const struct lk_args *in) nowait;
/* The LK that asks for a row without waiting. key: NULL, or a flag for its xdata. On success the
 * caller owns ret_args->xdata. */
must_check int lock_row_request(const struct lock_row *row, const char *key,
                                struct lk_args *ret_args) nowait;
/* Whether they overlap, and have the same owner and kind. */
bool lock_rows_meet(const struct lock_row *a, const struct lock_row *b) nowait;

must_check int lock_spares_reserve(struct lock_spares *spares, const struct lock_row *lock) nowait;
void lock_spares_fini(struct lock_spares *spares) nowait;
/* Locks or unlocks. */
void lock_rows_apply(struct lock_rows *rows, const struct lock_row *lock,
                     struct lock_spares *spares) nowait;
/* The same with its own spares. -ENOLCK: there is no memory, and nothing has changed. */
must_check int lock_rows_update(struct lock_rows *rows, const struct lock_row *lock) nowait;
void lock_rows_drop(struct lock_rows *rows, struct lock_filter filter) nowait;

static inline void lock_rows_clear(struct lock_rows *rows)
{
    lock_rows_drop(rows, (struct lock_filter){ 0 });
}

static inline uint32_t lock_rows_count(const struct lock_rows *rows)
{
    return rows->by_owner.count;
}

struct lock_walk lock_walk_of(struct lock_filter filter) nowait;
/* Each owner's rows come in order. The set may change between calls. NULL: there are no more. */
struct lock_row *lock_rows_next(const struct lock_rows *rows, struct lock_walk *walk) nowait;
struct lock_row *lock_rows_first(const struct lock_rows *rows, struct lock_filter filter) nowait;
/* Whether the owner has all of the range, with at least that type. */
bool lock_rows_cover(const struct lock_rows *rows, const struct lock_row *lock) nowait;
