/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/locks/transfer.h"

#include "core/sync.h"
#include "graph/locks/parts.h"

void lock_owner_transfer(struct handover *state, struct lkowner *owner)
{
    const uint64_t bytes = handover_number(state, owner->bytes);

    if (handover_require(state, bytes <= sizeof(owner->data)) && state->is_loading)
        owner->bytes = (uint32_t)bytes;
    handover_bytes(state, owner->data, owner->bytes);
}

/* One element of a list, or its end. Returns whether a valid row has been transferred. */
static bool row_transfer(struct handover *state, struct lock_row *row)
{
    if (!handover_number(state, row != NULL) || !row)
        return false;
    lock_owner_transfer(state, &row->owner);
    HANDOVER(state, row->range.start);
    HANDOVER(state, row->range.end);
    HANDOVER(state, row->type);
    HANDOVER(state, row->pid);
    HANDOVER(state, row->is_flock);
    HANDOVER(state, row->is_mandatory);
    const bool is_lost = handover_number(state, row->state == LOCK_LOST);
    row->state = is_lost ? LOCK_LOST : LOCK_HELD;
    return handover_require(state, row->range.start <= row->range.end && row->type <= RANGE_WRITE);
}

static void rows_save(struct handover *state, const struct fd *fd, const struct lock_brick *brick)
{
    struct lock_table *table = fd->inode->locks;
    struct lock_walk walk = lock_walk_of((struct lock_filter){ .fd = fd });

    if (table) {
        HOLD(&table->mutex);
        const struct lock_rows *rows = brick ? lock_grants_below_locked(table, brick->xl)
                                             : &table->rows;
        for (struct lock_row *row; (row = lock_rows_next(rows, &walk));)
            row_transfer(state, row);
    }
    row_transfer(state, NULL);
}

static void row_load(struct handover *state, const struct lock_row *row)
{
    struct lock_table *table = lock_table_of(row->fd->inode);

    if (!handover_has(state, table))
        return;
    HOLD(&table->mutex);
    if (lock_rows_update(&table->rows, row) < 0)
        handover_has(state, NULL);
}

void lock_rows_transfer(struct handover *state, struct fd *fd)
{
    struct lock_row row = { .fd = fd };

    if (!state->is_loading)
        rows_save(state, fd, NULL);
    while (state->is_loading && row_transfer(state, &row) &&
           handover_require(state, row.state == LOCK_HELD || fd->is_void))
        row_load(state, &row);
}

void lock_grants_transfer(struct handover *state, struct fd *fd, struct lock_brick *brick)
{
    struct lock_row grant = { .fd = fd };

    if (!state->is_loading)
        rows_save(state, fd, brick);
    while (state->is_loading && row_transfer(state, &grant) &&
           handover_require(state, grant.state == LOCK_HELD)) {
        if (lock_grants_update(fd->inode, brick, &grant) < 0)
            handover_has(state, NULL);
    }
}
