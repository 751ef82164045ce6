/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/locks/rows.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/lock_commands.h"
#include "fop/lock_keys.h"

struct stored_row {
    struct lock_row row;
    struct lock_node by_owner, by_fd;
};

struct lock_row lock_row_of(const struct call *call, const struct lk_args *in)
{
    return (struct lock_row){ .range = lock_range_of(&in->lock),
                              .owner = call->owner,
                              .fd = in->fd,
                              .type = in->lock.type,
                              .pid = in->lock.pid,
                              .is_flock = dict_get(in->xdata, FLOCK_KEY) != NULL,
                              .is_mandatory = dict_get(in->xdata, MANDATORY_KEY) != NULL };
}

int lock_row_request(const struct lock_row *row, const char *key, struct lk_args *ret_args)
{
    AUTO(dict) xdata = dict_new();

    if (!xdata || (key && dict_set_int(xdata, key, 1) < 0) ||
        (row->is_flock && dict_set_int(xdata, FLOCK_KEY, 1) < 0) ||
        (row->is_mandatory && dict_set_uint(xdata, MANDATORY_KEY, 1) < 0))
        return -ENOMEM;
    *ret_args = (struct lk_args){ .fd = row->fd,
                                  .cmd = LOCK_CMD_TRY,
                                  .type = row->type,
                                  .lock = { .type = row->type,
                                            .start = row->range.start,
                                            .len = lock_range_length(row->range),
                                            .pid = row->pid,
                                            .owner = row->owner },
                                  .xdata = TAKE(xdata) };
    return 0;
}

bool lock_rows_meet(const struct lock_row *a, const struct lock_row *b)
{
    return lock_ranges_overlap(a->range, b->range) && a->is_flock == b->is_flock &&
           lkowner_equal(&a->owner, &b->owner);
}

/* --- finding ---------------------------------------------------------------------------------- */

static uint64_t group_of(const struct lock_row *row)
{
    return lock_group_of(row->owner.data, row->owner.bytes, row->is_flock);
}

static bool goes_by_fd(const struct lock_filter *filter)
{
    return !filter->like && filter->fd && !filter->or_fcntl;
}

struct lock_walk lock_walk_of(struct lock_filter filter)
{
    struct lock_walk walk = { filter, lock_cursor_everywhere() };

    if (filter.like)
        walk.cursor = lock_cursor_in(group_of(filter.like), filter.like->range);
    else if (goes_by_fd(&filter))
        walk.cursor = lock_cursor_in((uintptr_t)filter.fd, LOCK_RANGE_ALL);
    return walk;
}

struct lock_row *lock_rows_next(const struct lock_rows *rows, struct lock_walk *walk)
{
    const struct lock_filter *filter = &walk->filter;
    struct lock_node *node;

    if (goes_by_fd(filter)) {
        node = lock_index_next(&rows->by_fd, &walk->cursor);
        return node ? &container_of(node, struct stored_row, by_fd)->row : NULL;
    }
    while ((node = lock_index_next(&rows->by_owner, &walk->cursor))) {
        struct lock_row *row = &container_of(node, struct stored_row, by_owner)->row;
        if ((!filter->like || lock_rows_meet(row, filter->like)) &&
            (!filter->fd || row->fd == filter->fd || (filter->or_fcntl && !row->is_flock)))
            return row;
    }
    return NULL;
}

struct lock_row *lock_rows_first(const struct lock_rows *rows, struct lock_filter filter)
{
    struct lock_walk walk = lock_walk_of(filter);

    return lock_rows_next(rows, &walk);
}

bool lock_rows_cover(const struct lock_rows *rows, const struct lock_row *lock)
{
    struct lock_walk walk = lock_walk_of((struct lock_filter){ .like = lock });
    uint64_t next = lock->range.start;

    for (const struct lock_row *row; (row = lock_rows_next(rows, &walk));) {
        if (row->range.start > next || (lock->type == RANGE_WRITE && row->type != RANGE_WRITE))
            return false;
        if (row->range.end >= lock->range.end)
            return true;
        next = row->range.end + 1;
    }
    return false;
}

/* --- changing --------------------------------------------------------------------------------- */

/* One for the new row, and one if it can lie within an old row. */
int lock_spares_reserve(struct lock_spares *spares, const struct lock_row *lock)
{
    const int count = (lock->type != RANGE_UNLOCK) +
                      (lock->range.start > 0 && lock->range.end < UINT64_MAX);

    for (int i = 0; i < count; i++) {
        spares->list[i] = spares->list[i] ?: malloc(sizeof(struct stored_row));
        if (!spares->list[i])
            return -ENOLCK;
    }
    return 0;
}

void lock_spares_fini(struct lock_spares *spares)
{
    free(TAKE(spares->list[0]));
    free(TAKE(spares->list[1]));
}

static struct stored_row *spare_take(struct lock_spares *spares, const struct lock_row *row)
{
    struct stored_row *stored = spares->list[1] ? TAKE(spares->list[1]) : TAKE(spares->list[0]);

    assert(stored);
    stored->row = *row;
    return stored;
}

static void row_enter(struct lock_rows *rows, struct stored_row *stored, struct lock_range range)
{
    stored->row.range = range;
    assert(stored->row.type == RANGE_READ || stored->row.type == RANGE_WRITE);
    assert(!lock_rows_first(rows, (struct lock_filter){ .like = &stored->row }));
    lock_index_add(&rows->by_owner, &stored->by_owner, group_of(&stored->row), range);
    lock_index_add(&rows->by_fd, &stored->by_fd, (uintptr_t)stored->row.fd, range);
}

static struct stored_row *row_leave(struct lock_rows *rows, struct lock_row *row)
{
    struct stored_row *stored = container_of(row, struct stored_row, row);

    lock_index_remove(&rows->by_owner, &stored->by_owner);
    lock_index_remove(&rows->by_fd, &stored->by_fd);
    return stored;
}

static bool is_alike(const struct lock_row *a, const struct lock_row *b)
{
    return a->type == b->type && a->fd == b->fd && a->is_mandatory == b->is_mandatory &&
           a->state == b->state;
}

void lock_rows_apply(struct lock_rows *rows, const struct lock_row *lock,
                     struct lock_spares *spares)
{
    struct lock_range want = lock->range;
    struct lock_row near = *lock;

    near.range = lock_range_widened(want);
    struct lock_walk walk = lock_walk_of((struct lock_filter){ .like = &near });
    for (struct lock_row *row; (row = lock_rows_next(rows, &walk));) {
        const struct lock_cut cut = lock_range_cut(row->range, &want, is_alike(row, lock));
        if (!cut.is_hit)
            continue;
        struct stored_row *stored = row_leave(rows, row);
        if (cut.has_head && cut.has_tail)
            row_enter(rows, spare_take(spares, row), cut.tail);
        if (cut.has_head || cut.has_tail)
            row_enter(rows, stored, cut.has_head ? cut.head : cut.tail);
        else
            free(stored);
    }
    if (lock->type != RANGE_UNLOCK)
        row_enter(rows, spare_take(spares, lock), want);
}

int lock_rows_update(struct lock_rows *rows, const struct lock_row *lock)
{
    struct lock_spares spares = { 0 };
    const int ret = lock_spares_reserve(&spares, lock);

    if (ret == 0)
        lock_rows_apply(rows, lock, &spares);
    lock_spares_fini(&spares);
    return ret;
}

void lock_rows_drop(struct lock_rows *rows, struct lock_filter filter)
{
    struct lock_walk walk = lock_walk_of(filter);

    for (struct lock_row *row; (row = lock_rows_next(rows, &walk));)
        free(row_leave(rows, row));
}
