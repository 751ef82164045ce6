/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Flushes the image, one flush at a time for all who wait. libgfapi reports lost data only once, so
 * a loss that no request hears of is kept for the guest's next flush.
 *
 *     flusher_begin_change(flusher); ... flusher_end_change(flusher);
 *     flusher_request(flusher, &waiter); */
#pragma once

#include "api/io_queue.h"
#include "vhost/disk.h"

struct flush_waiter {
    void (*done)(struct flush_waiter *waiter, int result);
    struct flush_waiter *next;
};

struct flusher {
    struct disk *disk;
    struct io_queue *io;
    uint64_t due_ns; /* when to call flusher_start, or 0 */

    /* Private. */
    struct io_job job;
    bool is_running;
    bool owns_changes;              /* none of an earlier process is unflushed */
    uint64_t begun, ended, covered; /* counts of changes */
    struct flush_waiter *current, *waiting;
};

void flusher_begin_change(struct flusher *flusher);
void flusher_end_change(struct flusher *flusher);
void flusher_request(struct flusher *flusher, struct flush_waiter *waiter);
/* Starts a flush of our own, if there are changes and none is running. */
void flusher_start(struct flusher *flusher);
