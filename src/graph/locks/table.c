/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/locks/table.h"

#include <errno.h>
#include <stdlib.h>

#include "core/sync.h"
#include "graph/locks/parts.h"

struct lock_table *lock_table_of(struct inode *inode)
{
    struct lock_table *table = inode->locks, *first = NULL;

    if (table || !(table = calloc(1, sizeof(*table))))
        return table;
    pthread_mutex_init(&table->mutex, NULL);
    if (atomic_compare_exchange_strong(&inode->locks, &first, table))
        return table;
    lock_table_free(table);
    return first;
}

/* Rows and grants end with their descriptors, which keep the inode. */
void lock_table_free(struct lock_table *table)
{
    if (!table)
        return;
    assert(lock_rows_count(&table->rows) == 0);
    assert(!table->grants && table->changes.count == 0);
    pthread_mutex_destroy(&table->mutex);
    free(table);
}

void lock_table_release(const struct fd *fd)
{
    struct lock_table *table = fd->inode && !fd->anonymous ? fd->inode->locks : NULL;

    if (!table)
        return;
    HOLD(&table->mutex);
    lock_rows_drop(&table->rows, (struct lock_filter){ .fd = fd });
}

bool lock_table_has(const struct inode *inode, struct lock_filter filter)
{
    struct lock_table *table = inode->locks;

    if (!table)
        return false;
    HOLD(&table->mutex);
    return lock_rows_first(&table->rows, filter) != NULL;
}

/* --- grants ----------------------------------------------------------------------------------- */

bool lock_brick_is_below(const struct lock_brick *brick, const struct xlator *top)
{
    for (uint32_t i = 0; i < top->child_count; i++)
        if (lock_brick_is_below(brick, top->children[i]))
            return true;
    return brick->xl == top;
}

const struct lock_rows *lock_grants_below_locked(const struct lock_table *table,
                                                 const struct xlator *xl)
{
    static const struct lock_rows none;

    for (const struct lock_grants *grants = table->grants; grants; grants = grants->next)
        if (lock_brick_is_below(grants->brick, xl))
            return &grants->rows;
    return &none;
}

/* Where the brick's grants are in the list, or its end. */
static struct lock_grants **grants_find_locked(struct lock_table *table,
                                               const struct lock_brick *brick)
{
    struct lock_grants **at = &table->grants;

    while (*at && (*at)->brick != brick)
        at = &(*at)->next;
    return at;
}

static void grants_changed_locked(struct lock_grants **at, uint32_t count_before)
{
    struct lock_grants *grants = *at;
    const uint32_t count = lock_rows_count(&grants->rows);

    assert(grants->brick->grant_count >= count_before);
    grants->brick->grant_count += count - count_before;
    if (count > 0)
        return;
    *at = grants->next;
    free(grants);
}

int lock_grants_update(struct inode *inode, struct lock_brick *brick, const struct lock_row *lock)
{
    const bool is_unlock = lock->type == RANGE_UNLOCK;
    struct lock_table *table = is_unlock ? inode->locks : lock_table_of(inode);

    assert(lock->state == LOCK_HELD);
    assert(is_unlock || (!lock->fd->anonymous && lock->fd->inode == inode));
    if (!table)
        return is_unlock ? 0 : -ENOLCK;
    HOLD(&table->mutex);
    struct lock_grants **at = grants_find_locked(table, brick);
    if (!*at && (is_unlock || !(*at = calloc(1, sizeof(**at)))))
        return is_unlock ? 0 : -ENOLCK;
    (*at)->brick = brick;
    inode->was_locked = true;
    const uint32_t count = lock_rows_count(&(*at)->rows);
    const int ret = lock_rows_update(&(*at)->rows, lock);
    grants_changed_locked(at, count);
    return ret;
}

bool lock_grants_drop(const struct inode *inode, struct lock_brick *brick,
                      struct lock_filter filter)
{
    struct lock_table *table = inode->locks;

    if (!table)
        return false;
    HOLD(&table->mutex);
    struct lock_grants **at = grants_find_locked(table, brick);
    if (!*at || !lock_rows_first(&(*at)->rows, filter))
        return false;
    const uint32_t count = lock_rows_count(&(*at)->rows);
    lock_rows_drop(&(*at)->rows, filter);
    grants_changed_locked(at, count);
    return true;
}

bool lock_grants_next(const struct inode *inode, const struct lock_brick *brick,
                      struct lock_walk *walk, struct lock_row *ret_grant)
{
    struct lock_table *table = inode->locks;

    if (!table)
        return false;
    HOLD(&table->mutex);
    const struct lock_grants *grants = *grants_find_locked(table, brick);
    const struct lock_row *grant = grants ? lock_rows_next(&grants->rows, walk) : NULL;
    if (grant)
        *ret_grant = *grant;
    return grant != NULL;
}

bool lock_grants_have(const struct inode *inode, const struct xlator *xl, struct lock_filter filter)
{
    struct lock_table *table = inode->locks;

    if (!table)
        return false;
    HOLD(&table->mutex);
    return lock_rows_first(lock_grants_below_locked(table, xl), filter) != NULL;
}

bool lock_grants_cover(const struct inode *inode, const struct xlator *xl,
                       const struct lock_row *lock)
{
    struct lock_table *table = inode->locks;

    if (!table)
        return false;
    HOLD(&table->mutex);
    return lock_rows_cover(lock_grants_below_locked(table, xl), lock);
}
