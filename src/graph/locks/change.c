/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How a program's requests change the rows. An unlock removes them before it is sent, and a lock
 * becomes a row after it has been granted, so the bricks never have less than the rows.
 *
 * Two changes of the same bytes by one owner can reach the bricks in different orders. A lock that
 * was in flight beside another change is therefore sent again, until it is the last everywhere. */
#include <errno.h>

#include "core/env.h"
#include "core/sync.h"
#include "fop/lock_commands.h"
#include "graph/locks/parts.h"

#define REPEAT_NS NS_PER_MS

struct lock_cursor lock_changes_near(const struct lock_row *lock)
{
    return lock_cursor_in(lock_group_of(lock->owner.data, lock->owner.bytes, lock->is_flock),
                          lock->range);
}

struct lock_change *lock_change_next_locked(const struct lock_table *table,
                                            const struct lock_row *lock, struct lock_cursor *cursor)
{
    for (struct lock_node *node; (node = lock_index_next(&table->changes, cursor));) {
        struct lock_change *change = container_of(node, struct lock_change, node);
        if (lock_rows_meet(&change->lock, lock))
            return change;
    }
    return NULL;
}

void lock_change_begin_locked(struct lock_change *change, struct lock_table *table,
                              const struct lock_row *lock)
{
    *change = (struct lock_change){ .table = table, .lock = *lock };
    lock_index_add(&table->changes, &change->node, lock_changes_near(lock).from.group, lock->range);
}

static void overtake(struct lock_change *request, const struct lock_change *by)
{
    request->is_overtaken |= by->undoes != request;
    request->is_released |= by->is_release && by->lock.range.start <= request->lock.range.start &&
                            by->lock.range.end >= request->lock.range.end;
}

static void change_end_locked(struct lock_change *change)
{
    struct lock_cursor cursor = lock_changes_near(&change->lock);

    lock_index_remove(&change->table->changes, &change->node);
    for (struct lock_change *other;
         (other = lock_change_next_locked(change->table, &change->lock, &cursor));)
        overtake(other, change);
}

void lock_change_end(struct lock_change *change)
{
    HOLD(&change->table->mutex);
    change_end_locked(change);
}

/* Below the topmost translator, the call says that the table knows of it. */
static int pass_on(struct xlator *xl, struct call *call, struct lock_change *change, enum fop op,
                   const void *args, void *reply)
{
    call->is_lock_noted = true;
    call->lock_change = change;
    const int ret = xl->type->any(xl, call, op, args, reply);
    call->is_lock_noted = false;
    call->lock_change = NULL;
    return ret;
}

/* --- unlocking -------------------------------------------------------------------------------- */

static void release_begin(struct lock_change *release, struct lock_table *table,
                          const struct lock_row *unlock, struct lock_spares *spares)
{
    HOLD(&table->mutex);
    lock_rows_apply(&table->rows, unlock, spares);
    lock_change_begin_locked(release, table, unlock);
    release->is_release = true;
}

static int unlock(struct xlator *xl, struct call *call, const struct lk_args *in,
                  struct lk_reply *out, struct lock_spares *spares)
{
    const struct lock_row lock = lock_row_of(call, in);
    struct lock_change release;

    release_begin(&release, in->fd->inode->locks, &lock, spares);
    const int ret = pass_on(xl, call, NULL, FOP_LK, in, out);
    lock_change_end(&release);
    return ret;
}

/* --- locking ---------------------------------------------------------------------------------- */

/* A lock that replaced a lost one would hide the loss. */
static int request_begin(struct lock_change *request, struct lock_table *table,
                         struct lock_row lock)
{
    struct lock_walk walk = lock_walk_of((struct lock_filter){ .like = &lock });

    lock.state = LOCK_REQUESTED;
    HOLD(&table->mutex);
    for (const struct lock_row *row; (row = lock_rows_next(&table->rows, &walk));)
        if (row->state == LOCK_LOST)
            return -EBADFD;
    lock_change_begin_locked(request, table, &lock);
    return 0;
}

enum outcome {
    IS_HELD,
    IS_OVERTAKEN,
    IS_RELEASED
};

/* Of two requests, the one that ends first overtakes the other. Other changes do so at once. */
static enum outcome commit(struct lock_change *request, struct lock_spares *spares)
{
    struct lock_cursor cursor = lock_changes_near(&request->lock);
    struct lock_table *table = request->table;
    struct lock_row row = request->lock;

    HOLD(&table->mutex);
    for (struct lock_change *other; (other = lock_change_next_locked(table, &row, &cursor));)
        if (other->lock.state != LOCK_REQUESTED)
            overtake(request, other);
    if (request->is_overtaken) {
        const bool is_released = request->is_released;
        request->is_overtaken = request->is_released = false;
        return is_released ? IS_RELEASED : IS_OVERTAKEN;
    }
    row.state = LOCK_HELD;
    lock_rows_apply(&table->rows, &row, spares);
    assert(lock_rows_cover(&table->rows, &row));
    change_end_locked(request);
    return IS_HELD;
}

/* Another thread that keeps closing the file must not hold a request up for ever. A release that
 * meets a repetition came after the first grant, so the lock was given and has ended. */
static int lock(struct xlator *xl, struct call *call, const struct lk_args *in,
                struct lk_reply *out, struct lock_spares *spares)
{
    struct lock_table *table = lock_table_of(in->fd->inode);
    struct lock_change request;
    int ret = table ? request_begin(&request, table, lock_row_of(call, in)) : -ENOLCK;

    if (ret < 0)
        return ret;
    for (bool is_first = true; (ret = pass_on(xl, call, &request, FOP_LK, in, out)) >= 0;
         is_first = false) {
        const enum outcome outcome = commit(&request, spares);
        if (outcome == IS_HELD)
            return ret;
        lk_reply_fini(out);
        if (outcome == IS_RELEASED && !is_first)
            break;
        env_sleep(REPEAT_NS);
    }
    lock_change_end(&request);
    if (ret < 0)
        return ret;
    struct lk_args undo = *in;
    undo.cmd = LOCK_CMD_TRY;
    undo.type = undo.lock.type = RANGE_UNLOCK;
    return unlock(xl, call, &undo, out, spares);
}

/* --- operations ------------------------------------------------------------------------------- */

int lock_table_lk(struct xlator *xl, struct call *call, const struct lk_args *in,
                  struct lk_reply *out)
{
    const bool is_unlock = in->lock.type == RANGE_UNLOCK;
    struct lock_spares spares = { 0 };

    if (call->is_lock_noted)
        return xl->type->any(xl, call, FOP_LK, in, out);
    /* A lock through an anonymous descriptor would have no end, so it gets no row. */
    if (in->cmd == LOCK_CMD_GET || in->lock.type > RANGE_UNLOCK ||
        (is_unlock ? !in->fd->inode->locks : in->fd->anonymous))
        return pass_on(xl, call, NULL, FOP_LK, in, out);
    const struct lock_row row = lock_row_of(call, in);
    int ret = lock_spares_reserve(&spares, &row);
    if (ret == 0)
        ret = (is_unlock ? unlock : lock)(xl, call, in, out, &spares);
    lock_spares_fini(&spares);
    return ret;
}

/* A brick releases both kinds of the caller's locks. */
int lock_table_flush(struct xlator *xl, struct call *call, const struct flush_args *in,
                     struct flush_reply *out)
{
    struct lock_table *table = in->fd->inode->locks;
    struct lock_change releases[2];

    if (call->is_lock_noted || !table)
        return xl->type->any(xl, call, FOP_FLUSH, in, out);
    for (int is_flock = 0; is_flock < 2; is_flock++) {
        const struct lock_row all = { .range = LOCK_RANGE_ALL,
                                      .owner = call->owner,
                                      .type = RANGE_UNLOCK,
                                      .is_flock = is_flock };
        release_begin(&releases[is_flock], table, &all, &(struct lock_spares){ 0 });
    }
    const int ret = pass_on(xl, call, NULL, FOP_FLUSH, in, out);
    lock_change_end(&releases[0]);
    lock_change_end(&releases[1]);
    return ret;
}
