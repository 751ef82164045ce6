/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/index/batch.h"

enum {
    BATCH_JOBS_MAX = 64
};

struct batch_job {
    STAILQ_ENTRY(batch_job) next;
    hop_fn *fn;
    void *arg;
    struct fcond finished;
    bool is_finished;
};

/* On the stack of the fiber that brought its first job. */
struct batch {
    STAILQ_HEAD(, batch_job) jobs;
    unsigned count;
};

/* Waits for the job if it joins an open batch. Otherwise opens `own`, and returns false. */
static bool join(struct batcher *batcher, struct batch *own, struct batch_job *job)
{
    HOLD(&batcher->mutex);
    struct batch *batch = batcher->open ?: own;

    STAILQ_INSERT_TAIL(&batch->jobs, job, next);
    batcher->open = ++batch->count < BATCH_JOBS_MAX ? batch : NULL;
    while (batch != own && !job->is_finished)
        fcond_wait(&job->finished, &batcher->mutex, "a shared worker");
    return batch != own;
}

/* Closes the batch unless it has grown. */
static bool is_growing(struct batcher *batcher, const struct batch *batch, unsigned *seen)
{
    HOLD(&batcher->mutex);
    if (batcher->open == batch && batch->count == *seen)
        batcher->open = NULL;
    *seen = batch->count;
    return batcher->open == batch;
}

static void run_all(void *arg)
{
    const struct batch *batch = arg;

    for (struct batch_job *job = STAILQ_FIRST(&batch->jobs); job; job = STAILQ_NEXT(job, next))
        job->fn(job->arg);
}

void batcher_hop(struct batcher *batcher, hop_fn *fn, void *arg)
{
    struct batch batch = { .jobs = STAILQ_HEAD_INITIALIZER(batch.jobs) };
    struct batch_job own = { .fn = fn, .arg = arg };

    if (!fiber_self()) {
        fn(arg);
        return;
    }
    fcond_init(&own.finished);
    if (join(batcher, &batch, &own))
        return;
    for (unsigned seen = 0; is_growing(batcher, &batch, &seen);)
        fiber_yield(); /* to the requests that have arrived with this one */
    hop(pool_default(), run_all, &batch);

    HOLD(&batcher->mutex);
    for (struct batch_job *job = STAILQ_FIRST(&batch.jobs); job; job = STAILQ_NEXT(job, next)) {
        job->is_finished = true;
        fcond_wake_all(&job->finished);
    }
}
