/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/crash/lock_ranges.h"

#include <fcntl.h>
#include <stdlib.h>

#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/state/inode_state.h"

struct lock_range {
    struct lock_range *next;
    struct handle *handle;
    struct ledger_record *record; /* may be NULL */
    struct range_lock lock;
};

bool range_lock_is_valid(const struct range_lock *lock)
{
    return lock->start <= lock->end && lock->end <= INT64_MAX &&
           (lock->type == F_RDLCK || lock->type == F_WRLCK || lock->type == RANGE_UNKNOWN);
}

static struct crash_inode *file_of(const struct fuse *fuse, const struct handle *handle)
{
    struct inode_state *state = slot_get(&handle->fd->inode->slots, fuse->xl);

    return state ? &state->crash : NULL;
}

/* Without memory, the handle counts as locked until it is closed, and fails in a crash. */
static struct lock_range *range_insert(struct lock_range **at, struct handle *handle,
                                       const struct range_lock *lock)
{
    struct lock_range *range = malloc(sizeof(*range));

    if (!range) {
        handle->crash.has_unknown_locks = true;
        ledger_mark(handle->crash.record, MARK_RANGE_LOCK, true);
        return NULL;
    }
    struct ledger_record *record = ledger_add(fd_gfid(handle->fd));
    *range = (struct lock_range){ *at, handle, record, *lock };
    handle->crash.range_count++;
    if (record) {
        record->lock.open_id = handle->id;
        record->lock.owner = lock->owner;
        record->lock.start = lock->start;
        record->lock.end = lock->end;
        record->lock.pid = lock->pid;
        record->lock.type = (uint16_t)lock->type;
        record->lock.is_flock = lock->is_flock;
        record->kind = RECORD_LOCK;
    }
    return *at = range;
}

static void range_remove(struct lock_range **at)
{
    struct lock_range *range = *at;

    assert(range->handle->crash.range_count > 0);
    range->handle->crash.range_count--;
    *at = range->next;
    ledger_remove(range->record);
    free(range);
}

static void range_shrink(struct lock_range *range, uint64_t start, uint64_t end)
{
    range->lock.start = start;
    range->lock.end = end;
    if (!range->record)
        return;
    range->record->lock.start = start;
    range->record->lock.end = end;
}

static bool is_owners(const struct lock_range *range, const struct range_lock *lock)
{
    return range->lock.owner == lock->owner && range->lock.is_flock == lock->is_flock;
}

/* Takes the lock's bytes out of its owner's ranges from *at on. */
static void ranges_cut(struct lock_range **at, const struct range_lock *lock)
{
    for (struct lock_range *range; (range = *at);) {
        struct range_lock old = range->lock;
        const bool overlaps = is_owners(range, lock) && old.start <= lock->end &&
                              lock->start <= old.end;
        const bool has_head = old.start < lock->start;
        const bool has_tail = old.end > lock->end;

        if (overlaps && !has_head && !has_tail) {
            range_remove(at);
            continue;
        }
        at = &range->next;
        if (!overlaps)
            continue;
        if (!has_head) {
            range_shrink(range, lock->end + 1, old.end);
            continue;
        }
        old.start = lock->end + 1;
        if (has_tail)
            range_insert(&range->next, range->handle, &old);
        range_shrink(range, range->lock.start, lock->start - 1);
    }
}

static struct range_lock with_neighbours(const struct lock_range *range,
                                         const struct handle *handle, struct range_lock lock)
{
    for (; range; range = range->next)
        if (range->handle == handle && is_owners(range, &lock) && range->lock.type == lock.type &&
            range->lock.start <= lock.end + 1 && lock.start <= range->lock.end + 1) {
            lock.start = MIN(lock.start, range->lock.start);
            lock.end = MAX(lock.end, range->lock.end);
        }
    return lock;
}

/* The new record comes first, so that a crash finds either or both. */
void lock_ranges_note(const struct fuse *fuse, struct handle *handle, const struct range_lock *lock)
{
    struct crash_inode *file = file_of(fuse, handle);

    assert(file || lock->type == F_UNLCK);
    if (!file)
        return;
    HOLD(&file->mutex);
    if (lock->type == F_UNLCK) {
        ranges_cut(&file->ranges, lock);
        return;
    }
    const struct range_lock merged = with_neighbours(file->ranges, handle, *lock);
    struct lock_range *added = range_insert(&file->ranges, handle, &merged);
    if (added && lock->type != RANGE_UNKNOWN)
        ranges_cut(&added->next, &merged);
}

void lock_ranges_note_flush(const struct fuse *fuse, struct handle *handle, uint64_t owner)
{
    struct range_lock all = { .owner = owner, .end = INT64_MAX, .type = F_UNLCK };

    lock_ranges_note(fuse, handle, &all);
    all.is_flock = true;
    lock_ranges_note(fuse, handle, &all);
}

void lock_ranges_drop(const struct fuse *fuse, struct handle *handle)
{
    struct crash_inode *file = handle->crash.range_count ? file_of(fuse, handle) : NULL;

    if (!file)
        return;
    HOLD(&file->mutex);
    for (struct lock_range **at = &file->ranges; *at;)
        if ((*at)->handle == handle)
            range_remove(at);
        else
            at = &(*at)->next;
}

struct range_lock *lock_ranges_copy(const struct fuse *fuse, const struct handle *handle)
{
    struct crash_inode *file = file_of(fuse, handle);

    HOLD(&file->mutex);
    struct range_lock *all = calloc(handle->crash.range_count + 1, sizeof(*all)), *next = all;
    if (!all)
        return NULL;
    for (const struct lock_range *range = file->ranges; range; range = range->next)
        if (range->handle == handle)
            *next++ = range->lock;
    next->type = F_UNLCK;
    return all;
}

static void lock_transfer(struct handover *state, struct range_lock *lock)
{
    HANDOVER(state, lock->owner);
    HANDOVER(state, lock->start);
    HANDOVER(state, lock->end);
    HANDOVER(state, lock->type);
    HANDOVER(state, lock->pid);
    HANDOVER(state, lock->is_flock);
}

void lock_ranges_transfer(struct handover *state, const struct fuse *fuse, struct handle *handle)
{
    struct crash_handle *own = &handle->crash;
    AUTO_FREE struct range_lock *all = lock_ranges_copy(fuse, handle);

    if (!handover_has(state, all))
        return;
    HANDOVER(state, own->has_unknown_locks);
    const size_t count = handover_count(state, own->range_count);
    for (size_t i = 0; i < count; i++) {
        struct range_lock lock = all[state->is_loading ? 0 : i];
        lock_transfer(state, &lock);
        if (state->is_loading && handover_require(state, range_lock_is_valid(&lock)))
            lock_ranges_note(fuse, handle, &lock);
    }
}
