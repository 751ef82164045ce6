/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks come first, so a brick never lacks what it should keep. The unlocks that follow also take
 * back a lock that its program has released while it was being sent. */
#include "graph/locks/reconcile.h"

#include <errno.h>

#include "core/sync.h"
#include "graph/locks/parts.h"

struct sides {
    const struct lock_table *table;
    const struct lock_rows *goal, *grants;
};

static struct lock_row clipped(const struct lock_plan *plan, const struct lock_row *row)
{
    const struct lock_row *like = plan->filter.like;
    struct lock_row part = *row;

    if (like)
        part.range = (struct lock_range){ MAX(row->range.start, like->range.start),
                                          MIN(row->range.end, like->range.end) };
    return part;
}

static bool is_spared(struct lock_plan *plan, const struct sides *sides,
                      const struct lock_row *step)
{
    struct lock_cursor cursor = lock_changes_near(step);

    if (!plan->spares_requests || !lock_change_next_locked(sides->table, step, &cursor) ||
        !lock_rows_first(sides->grants, (struct lock_filter){ .like = step }))
        return false;
    plan->is_incomplete = true;
    return true;
}

/* A write lock where a read lock is due keeps other readers out. */
static bool has_exactly(const struct lock_rows *grants, const struct lock_row *lock)
{
    struct lock_walk walk = lock_walk_of((struct lock_filter){ .like = lock });

    for (const struct lock_row *grant; (grant = lock_rows_next(grants, &walk));)
        if (grant->type != lock->type)
            return false;
    return lock_rows_cover(grants, lock);
}

/* A lost lock is neither given to a brick nor taken from one. */
static bool next_lock(struct lock_plan *plan, const struct sides *sides, struct lock_row *ret_step)
{
    for (const struct lock_row *row; (row = lock_rows_next(sides->goal, &plan->walk));) {
        *ret_step = clipped(plan, row);
        if (row->state == LOCK_HELD &&
            (plan->is_unknown || !has_exactly(sides->grants, ret_step)) &&
            !is_spared(plan, sides, ret_step))
            return true;
    }
    return false;
}

/* Takes the next gap between the goal's rows out of plan->excess. */
static bool next_gap(struct lock_plan *plan, const struct sides *sides, struct lock_row *ret_step)
{
    struct lock_row *excess = &plan->excess;

    while (plan->has_excess) {
        const struct lock_row *kept = lock_rows_first(sides->goal,
                                                      (struct lock_filter){ .like = excess });
        const bool is_gap = !kept || kept->range.start > excess->range.start;
        *ret_step = *excess;
        ret_step->type = RANGE_UNLOCK;
        ret_step->state = LOCK_HELD;
        if (kept)
            ret_step->range.end = is_gap ? kept->range.start - 1 : kept->range.end;
        plan->has_excess = ret_step->range.end < excess->range.end;
        excess->range.start = ret_step->range.end + 1;
        if (is_gap && !is_spared(plan, sides, ret_step))
            return true;
    }
    return false;
}

/* The grant may have ended since the last step, and its descriptor with it. */
static void excess_refresh(struct lock_plan *plan, const struct sides *sides)
{
    if (!plan->has_excess || plan->is_unknown)
        return;
    const struct lock_filter rest = { .like = &plan->excess, .fd = plan->excess.fd };
    plan->has_excess = lock_rows_first(sides->grants, rest) != NULL;
}

static bool next_unlock(struct lock_plan *plan, const struct sides *sides,
                        struct lock_row *ret_step)
{
    excess_refresh(plan, sides);
    while (!next_gap(plan, sides, ret_step)) {
        const struct lock_row *grant = plan->is_unknown
                                           ? NULL
                                           : lock_rows_next(sides->grants, &plan->walk);
        if (!grant)
            return false;
        plan->excess = clipped(plan, grant);
        plan->has_excess = true;
    }
    return true;
}

static void stage_begin(struct lock_plan *plan)
{
    plan->stage++;
    plan->walk = lock_walk_of(plan->filter);
    plan->has_excess = plan->stage == PLAN_UNLOCKING && plan->is_unknown && plan->filter.like;
    if (plan->has_excess)
        plan->excess = *plan->filter.like;
}

static bool next_step_locked(struct lock_plan *plan, const struct lock_table *table,
                             struct lock_row *ret_step)
{
    static const struct lock_rows nothing;
    struct sides sides = { table, &nothing, lock_grants_below_locked(table, plan->brick) };

    if (plan->goal != GOAL_NOTHING)
        sides.goal = plan->goal == GOAL_ROWS ? &table->rows : sides.grants;
    for (; plan->stage != PLAN_DONE; stage_begin(plan))
        if ((plan->stage == PLAN_LOCKING && next_lock(plan, &sides, ret_step)) ||
            (plan->stage == PLAN_UNLOCKING && next_unlock(plan, &sides, ret_step)))
            return true;
    return false;
}

bool lock_plan_next(struct lock_plan *plan, struct lock_row *ret_step)
{
    struct lock_table *table = lock_table_of(plan->inode);

    plan->is_incomplete |= !table;
    if (!table)
        return false;
    HOLD(&table->mutex);
    return next_step_locked(plan, table, ret_step);
}

/* Passes over descriptors that are being released: their locks end anyway. */
static bool step_begin(struct lock_plan *plan, struct lock_table *table, struct lock_change *change)
{
    struct lock_row step;

    HOLD(&table->mutex);
    while (next_step_locked(plan, table, &step))
        if (fd_try_ref(step.fd)) {
            lock_change_begin_locked(change, table, &step);
            change->undoes = plan->undoes;
            return true;
        }
    return false;
}

unsigned lock_reconcile(struct lock_plan *plan, lock_step_fn *fn, void *arg)
{
    struct lock_table *table = lock_table_of(plan->inode);
    struct lock_change change;
    unsigned count = 0;
    int ret = 0;

    plan->is_incomplete |= !table;
    while (table && ret != -ECANCELED && step_begin(plan, table, &change)) {
        AUTO(fd) fd = change.lock.fd;
        struct lk_args in = { 0 };
        assert(change.lock.state == LOCK_HELD);
        ret = lock_row_request(&change.lock, NULL, &in) ?: fn(arg, &in);
        dict_unref(in.xdata);
        lock_change_end(&change);
        plan->is_incomplete |= ret < 0;
        count += ret >= 0;
    }
    return count;
}
