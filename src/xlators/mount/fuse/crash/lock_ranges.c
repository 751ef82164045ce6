/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/crash/lock_ranges.h"

#include <fcntl.h>
#include <stdlib.h>

#include "fop/mapping_mark.h"
#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/state/inode_state.h"

struct noted_lock {
    struct lock_node node;
    LIST_ENTRY(noted_lock) of_handle;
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

static uint64_t group_of(const struct range_lock *lock)
{
    return lock_group_of(&lock->owner, sizeof(lock->owner), lock->is_flock);
}

static void counts_add(struct crash_inode *file, const struct range_lock *lock, int change)
{
    if (lock->is_flock)
        return;
    file->fcntl_range_count += (uint32_t)change;
    if (lock->type == F_WRLCK)
        file->write_range_count += (uint32_t)change;
    if (is_in_use_lock(lock->type == F_RDLCK, lock->start, lock->end))
        file->in_use_count += (uint32_t)change;
}

/* Without memory, the handle counts as locked until it is closed, and fails in a crash. */
static struct noted_lock *noted_add(struct crash_inode *file, struct handle *handle,
                                    struct range_lock lock, struct lock_range range)
{
    struct noted_lock *noted = malloc(sizeof(*noted));

    if (!noted) {
        handle->crash.has_unknown_locks = true;
        ledger_mark(handle->crash.record, MARK_RANGE_LOCK, true);
        return NULL;
    }
    struct ledger_record *record = ledger_add(fd_gfid(handle->fd));
    lock.start = range.start;
    lock.end = range.end;
    *noted = (struct noted_lock){ .handle = handle, .record = record, .lock = lock };
    lock_index_add(&file->ranges, &noted->node, group_of(&lock), range);
    LIST_INSERT_HEAD(&handle->crash.ranges, noted, of_handle);
    handle->crash.range_count++;
    counts_add(file, &lock, 1);
    if (record) {
        record->lock.open_id = handle->id;
        record->lock.owner = lock.owner;
        record->lock.start = lock.start;
        record->lock.end = lock.end;
        record->lock.pid = lock.pid;
        record->lock.type = (uint16_t)lock.type;
        record->lock.is_flock = lock.is_flock;
        record->kind = RECORD_LOCK;
    }
    return noted;
}

static void noted_remove(struct crash_inode *file, struct noted_lock *noted)
{
    assert(noted->handle->crash.range_count > 0);
    noted->handle->crash.range_count--;
    counts_add(file, &noted->lock, -1);
    lock_index_remove(&file->ranges, &noted->node);
    LIST_REMOVE(noted, of_handle);
    ledger_remove(noted->record);
    free(noted);
}

static void noted_shrink(struct crash_inode *file, struct noted_lock *noted,
                         struct lock_range range)
{
    lock_index_remove(&file->ranges, &noted->node);
    lock_index_add(&file->ranges, &noted->node, group_of(&noted->lock), range);
    const struct range_lock before = noted->lock;
    noted->lock.start = range.start;
    noted->lock.end = range.end;
    counts_add(file, &noted->lock, 1);
    counts_add(file, &before, -1);
    if (!noted->record)
        return;
    noted->record->lock.start = range.start;
    noted->record->lock.end = range.end;
}

static struct noted_lock *owners_next(const struct crash_inode *file, const struct range_lock *lock,
                                      struct lock_cursor *cursor)
{
    for (struct lock_node *node; (node = lock_index_next(&file->ranges, cursor));) {
        struct noted_lock *noted = container_of(node, struct noted_lock, node);
        if (noted->lock.owner == lock->owner && noted->lock.is_flock == lock->is_flock)
            return noted;
    }
    return NULL;
}

/* Takes the range out of the owner's other locks. */
static void others_cut(struct crash_inode *file, const struct range_lock *lock,
                       struct lock_range range, const struct noted_lock *added)
{
    struct lock_cursor cursor = lock_cursor_in(group_of(lock), range);

    for (struct noted_lock *noted; (noted = owners_next(file, lock, &cursor));) {
        const struct lock_cut cut = lock_range_cut(noted->node.range, &range, false);
        if (noted == added)
            continue;
        if (cut.has_head && cut.has_tail)
            noted_add(file, noted->handle, noted->lock, cut.tail);
        if (cut.has_head || cut.has_tail)
            noted_shrink(file, noted, cut.has_head ? cut.head : cut.tail);
        else
            noted_remove(file, noted);
    }
}

static struct lock_range with_neighbours(const struct crash_inode *file,
                                         const struct handle *handle, const struct range_lock *lock)
{
    struct lock_range range = { lock->start, lock->end };
    struct lock_cursor cursor = lock_cursor_in(group_of(lock), lock_range_widened(range));

    for (const struct noted_lock *noted; (noted = owners_next(file, lock, &cursor));)
        lock_range_cut(noted->node.range, &range,
                       noted->handle == handle && noted->lock.type == lock->type);
    return range;
}

/* The new record comes first, so that a crash finds either or both. */
void lock_ranges_note(const struct fuse *fuse, struct handle *handle, const struct range_lock *lock)
{
    struct crash_inode *file = file_of(fuse, handle);

    assert(file || lock->type == F_UNLCK);
    if (!file)
        return;
    HOLD(&file->mutex);
    const struct lock_range range = with_neighbours(file, handle, lock);
    const struct noted_lock *added = lock->type == F_UNLCK ? NULL
                                                           : noted_add(file, handle, *lock, range);
    if (lock->type == F_UNLCK || (added && lock->type != RANGE_UNKNOWN))
        others_cut(file, lock, range, added);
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
    while (!LIST_EMPTY(&handle->crash.ranges))
        noted_remove(file, LIST_FIRST(&handle->crash.ranges));
}

struct range_lock *lock_ranges_copy(const struct fuse *fuse, const struct handle *handle)
{
    struct crash_inode *file = file_of(fuse, handle);

    HOLD(&file->mutex);
    struct range_lock *all = calloc(handle->crash.range_count + 1, sizeof(*all)), *next = all;
    if (!all)
        return NULL;
    for (const struct noted_lock *noted = LIST_FIRST(&handle->crash.ranges); noted;
         noted = LIST_NEXT(noted, of_handle))
        *next++ = noted->lock;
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
