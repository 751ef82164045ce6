/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Asynchronous I/O on leased descriptors, batched through one io_uring.
 *
 * The ring is driven by a callback that queues itself again while I/O is in flight. The callback
 * thread that collects a completion thus also calls the application, without a further wake-up, and
 * another thread takes over if the application blocks. Application threads do not submit to it: the
 * kernel would interrupt them for each completion, and cancel their I/O when they exit. They start
 * a lone direct request through Linux AIO, which does neither. Before it sleeps, the driver polls
 * briefly, as long as that mostly succeeds. */
#pragma once

#include "core/env_ring.h"
#include "fop/iatt.h"

enum {
    RING_BATCH_STATS = 8
};

struct ring_batch { /* for the completions that were collected together; starts empty */
    const struct held_lease *leases[RING_BATCH_STATS]; /* only compared */
    struct iatt stats[RING_BATCH_STATS];
};

struct ring_job {
    struct env_ring_io io;
    /* On a callback thread; must not call the program. */
    void (*complete)(struct ring_job *job, struct ring_batch *batch);
    bool is_direct; /* the descriptor has O_DIRECT */
    bool was_started;
    struct ring_job *next;
};

/* false: there is no io_uring. */
must_check bool ring_submit(struct ring_job *job);
/* Another callback was queued: the thread that waits in the ring has to return. */
void ring_interrupt(void) nowait;
/* After the callback threads have ended. */
void ring_end(void);
void ring_fork_before(void) nowait;
void ring_fork_after(bool is_child) nowait;
