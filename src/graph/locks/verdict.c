/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/locks/verdict.h"

#include "core/sync.h"
#include "graph/locks/parts.h"

bool lock_stands(enum lock_state state, uint32_t holders, const struct lock_voters *voters)
{
    assert(state != LOCK_REQUESTED);
    return state == LOCK_HELD &&
           (voters->set ? voters->is_quorum(voters->set, holders) : holders != 0);
}

static uint32_t seat_of(const struct lock_voters *voters, const struct lock_brick *brick)
{
    assert(voters->count <= 32);
    for (uint32_t i = 0; i < voters->count; i++)
        if (lock_brick_is_below(brick, voters->children[i]))
            return 1U << i;
    return voters->count == 0 && (!voters->must_stay || brick->xl->twin);
}

/* Whether `other` has the lock's first byte. Shortens the lock to where that stays so. */
static bool has_start(struct lock_range other, struct lock_row *lock)
{
    const bool has_it = other.start <= lock->range.start;

    lock->range.end = MIN(lock->range.end, has_it ? other.end : other.start - 1);
    return has_it;
}

struct part {
    uint32_t holders;
    bool is_elsewhere; /* a brick without a seat holds it */
};

/* Who holds the lock's first byte. Shortens the lock to where that stays so. */
static struct part part_find_locked(const struct lock_table *table, struct lock_row *lock,
                                    const struct lock_voters *voters)
{
    struct lock_cursor cursor = lock_changes_near(lock);
    const struct lock_change *conversion = NULL;
    bool needs_write = lock->type == RANGE_WRITE;
    struct part part = { 0 };

    for (const struct lock_change *change;
         (change = lock_change_next_locked(table, lock, &cursor));) {
        if (change->lock.state != LOCK_REQUESTED || !has_start(change->lock.range, lock))
            continue;
        if (voters->set && change->set == voters->set)
            conversion = change;
        else if (change->set || !voters->set) /* a downgrade may be under way */
            needs_write &= change->lock.type == RANGE_WRITE;
    }
    for (const struct lock_grants *grants = table->grants; grants; grants = grants->next) {
        const struct lock_row *grant = lock_rows_first(&grants->rows,
                                                       (struct lock_filter){ .like = lock });
        if (!grant || !has_start(grant->range, lock) || (needs_write && grant->type != RANGE_WRITE))
            continue;
        const uint32_t seat = seat_of(voters, grants->brick);
        part.holders |= seat;
        part.is_elsewhere |= !seat;
    }
    part.holders = conversion ? conversion->holders : part.holders;
    return part;
}

struct tally {
    const struct lock_voters *voters;
    uint32_t serving;
    uint32_t holders; /* of every part so far */
    bool has_fallen;
    bool is_lost; /* and no other set can have it */
};

/* Neighbours that have become one row can have been granted by different bricks. A set has no say
 * in the locks of a file that is on another one. */
static void row_tally_locked(const struct lock_table *table, const struct lock_row *row,
                             struct lock_range range, struct tally *tally)
{
    const uint64_t last = MIN(row->range.end, range.end);
    struct lock_row lock = *row;

    for (uint64_t start = MAX(row->range.start, range.start);; start = lock.range.end + 1) {
        lock.range = (struct lock_range){ start, last };
        const struct part part = part_find_locked(table, &lock, tally->voters);
        const bool is_moving = part.is_elsewhere && tally->voters->set;
        if (part.holders || !is_moving) {
            const bool stands = lock_stands(row->state, part.holders & tally->serving,
                                            tally->voters);
            tally->holders &= part.holders;
            tally->has_fallen |= !stands;
            tally->is_lost |= !stands && !is_moving;
        }
        assert(start <= lock.range.end);
        if (lock.range.end == last)
            return;
    }
}

/* A row that is known to be lost has failed its descriptors, and does not concern later ones. */
static struct tally tally_locked(const struct lock_table *table, struct lock_filter filter,
                                 const struct lock_voters *voters, uint32_t serving)
{
    struct tally tally = { voters, serving, .holders = serving };
    struct lock_walk walk = lock_walk_of(filter);

    for (const struct lock_row *row; (row = lock_rows_next(&table->rows, &walk));) {
        assert(row->state == LOCK_HELD || row->fd->is_void); /* no write passes a lost row */
        if (row->state == LOCK_HELD)
            row_tally_locked(table, row, filter.like ? filter.like->range : LOCK_RANGE_ALL, &tally);
    }
    return tally;
}

/* Bricks in this process record no grants, and lose no lock. */
static struct lock_table *table_with_grants(const struct inode *inode)
{
    return inode->was_locked ? inode->locks : NULL;
}

static struct tally tally_of(const struct inode *inode, struct lock_filter filter,
                             const struct lock_voters *voters, uint32_t serving)
{
    struct lock_table *table = table_with_grants(inode);

    if (!table)
        return (struct tally){ .holders = serving };
    HOLD(&table->mutex);
    return tally_locked(table, filter, voters, serving);
}

bool locks_stand(const struct inode *inode, struct lock_filter filter,
                 const struct lock_voters *voters, uint32_t serving)
{
    return !tally_of(inode, filter, voters, serving).has_fallen;
}

uint32_t locks_holders(const struct inode *inode, struct lock_filter filter,
                       const struct lock_voters *voters)
{
    return tally_of(inode, filter, voters, UINT32_MAX).holders;
}

/* --- losing ----------------------------------------------------------------------------------- */

bool locks_lose_fallen(struct inode *inode, const struct lock_voters *voters)
{
    struct lock_table *table = table_with_grants(inode);
    struct lock_walk walk = lock_walk_of((struct lock_filter){ 0 });
    bool has_lost = false, has_lost_fcntl = false;

    if (!table)
        return false;
    HOLD(&table->mutex);
    for (struct lock_row *row; (row = lock_rows_next(&table->rows, &walk));) {
        struct tally tally = { voters, .serving = UINT32_MAX };
        if (row->state == LOCK_HELD)
            row_tally_locked(table, row, LOCK_RANGE_ALL, &tally);
        if (!tally.is_lost)
            continue;
        row->state = LOCK_LOST;
        row->fd->is_void = has_lost = true;
        has_lost_fcntl |= !row->is_flock;
    }
    if (has_lost_fcntl)
        inode_void_fds(inode);
    return has_lost;
}

/* --- conversions ------------------------------------------------------------------------------ */

uint32_t lock_conversion_begin(struct lock_change *request, const struct lock_voters *voters)
{
    if (!request || !request->lock.fd->inode->was_locked)
        return UINT32_MAX;
    const struct lock_filter replaced = { .like = &request->lock };
    HOLD(&request->table->mutex);
    request->holders = tally_locked(request->table, replaced, voters, UINT32_MAX).holders;
    request->set = voters->set;
    return request->holders;
}

/* Once it has been granted, the old grants are gone even if it has to be repeated. */
void lock_conversion_end(struct lock_change *request, uint32_t granted)
{
    if (!request)
        return;
    HOLD(&request->table->mutex);
    request->was_granted |= granted != 0;
    if (granted)
        request->holders &= granted;
    else if (!request->was_granted)
        request->set = NULL;
}
