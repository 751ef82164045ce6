/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/flusher.h"

#include <errno.h>

#include "vhost/reboots.h"

/* If a guest never flushed, reboots that are days apart would add up to a loss. */
#define UNFLUSHED_NS_MAX (30 * NS_PER_S)

void flusher_begin_change(struct flusher *flusher)
{
    struct disk_record *record = disk_record(flusher->disk);

    flusher->begun++;
    if (record->is_dirty)
        return;
    reboots_note(flusher->disk->image->fs, &record->boots);
    record->is_dirty = true;
    flusher->owns_changes = true;
    flusher->due_ns = env_now_ns() + UNFLUSHED_NS_MAX;
}

void flusher_end_change(struct flusher *flusher)
{
    flusher->ended++;
}

static void record_result(struct flusher *flusher, struct disk_record *record, int result)
{
    glfs_t *fs = flusher->disk->image->fs;

    if (result == 0 && record->is_dirty && !flusher->owns_changes &&
        reboots_lost_data(fs, &record->boots)) {
        log_error("vhost", 0, "bricks have rebooted, and may have lost unflushed writes to %s",
                  flusher->disk->image->path);
        record->has_loss = true;
    }
    if (result < 0) {
        record->has_loss |= result != -ENOTCONN && result != -ETIMEDOUT;
        disk_note_error(flusher->disk, result, "flush");
        return;
    }
    flusher->owns_changes = true;
    __atomic_store_n(&record->is_dirty, flusher->begun != flusher->covered, __ATOMIC_RELEASE);
    if (record->is_dirty)
        reboots_note(fs, &record->boots);
}

static void flush_done(struct io_job *job)
{
    struct flusher *flusher = container_of(job, struct flusher, job);
    struct disk_record *record = disk_record(flusher->disk);

    record_result(flusher, record, (int)job->result);
    for (struct flush_waiter *waiter = flusher->current, *next; waiter; waiter = next) {
        next = waiter->next;
        waiter->done(waiter, record->has_loss ? -EIO : (int)job->result);
    }
    if (flusher->current)
        record->has_loss = false;
    flusher->is_running = false;
    flusher->due_ns = record->is_dirty ? env_now_ns() + UNFLUSHED_NS_MAX : 0;
    if (flusher->waiting)
        flusher_start(flusher);
}

void flusher_start(struct flusher *flusher)
{
    const struct disk *disk = flusher->disk;
    const bool has_changes = disk->state == DISK_ACTIVE && disk_record(disk)->is_dirty;

    flusher->due_ns = 0;
    if (flusher->is_running || !(flusher->waiting || has_changes))
        return;
    flusher->is_running = true;
    flusher->current = TAKE(flusher->waiting);
    flusher->covered = flusher->ended;
    flusher->job.deed = (struct deed){ .op = FOP_FSYNC, .flags = 1 /* data only */ };
    flusher->job.done = flush_done;
    io_queue_start(flusher->io, disk->fd, &flusher->job);
}

void flusher_request(struct flusher *flusher, struct flush_waiter *waiter)
{
    waiter->next = flusher->waiting;
    flusher->waiting = waiter;
    flusher_start(flusher);
}
