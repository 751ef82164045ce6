/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Short jobs that arrive together share one visit to a worker, and finish together. */
#pragma once

#include <sys/queue.h>

#include "core/env.h"
#include "core/sync.h"

struct batch;

struct batcher {
    pthread_mutex_t mutex;
    struct batch *open; /* the one that still takes jobs, or NULL */
};

/* Like hop on the default pool. The job must not wait for a fiber or sync a file. */
void batcher_hop(struct batcher *batcher, hop_fn *fn, void *arg);
