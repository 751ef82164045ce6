/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Background fibers. They pass the graph's gate like any caller and never wait for a lost brick. */
#include <errno.h>

#include "graph/gate.h"
#include "xlators/features/shard/shard.h"

#define RETRY_FIRST_NS (NS_PER_S / 2)
#define RETRY_MAX_NS (60 * NS_PER_S)

int shard_checkpoint(struct shard_op *op)
{
    if (!op->is_background)
        return 0;
    graph_leave(op->xl->graph);
    graph_enter(op->xl->graph);
    return op->shard->is_stopping ? -ECANCELED : 0;
}

static void schedule_locked(struct shard_worker *worker, uint64_t delay_ns)
{
    uint64_t due_ns = env_now_ns() + delay_ns + 1;

    worker->due_ns = worker->due_ns ? MIN(worker->due_ns, due_ns) : due_ns;
}

/* Waits for the next run. false: the fiber ends and must not touch the translator again. */
static bool worker_wait(struct shard_worker *worker, bool has_work_left)
{
    struct shard *shard = worker->xl->state;

    HOLD(&shard->mutex);
    if (has_work_left) {
        schedule_locked(worker, worker->retry_ns);
        worker->retry_ns = MIN(2 * worker->retry_ns, RETRY_MAX_NS);
    }
    while (!shard->is_stopping && env_now_ns() < worker->due_ns)
        (void)fcond_wait_until(&shard->changed, &shard->mutex, worker->name, worker->due_ns);
    worker->is_running = worker->due_ns && !shard->is_stopping;
    worker->due_ns = 0;
    if (!worker->is_running)
        fcond_wake_all(&shard->changed);
    return worker->is_running;
}

static void worker_run(void *arg)
{
    struct shard_worker *worker = arg;

    for (bool has_work_left = false; worker_wait(worker, has_work_left);) {
        struct call call = { .fail_fast = true };
        struct shard_op op = shard_op_of(worker->xl, &call);
        op.is_background = true;
        graph_enter(worker->xl->graph);
        has_work_left = worker->run(&op);
        graph_leave(worker->xl->graph);
    }
}

/* If no fiber is available, the next wake-up tries again. */
void shard_worker_wake(struct shard_worker *worker)
{
    struct shard *shard = worker->xl->state;

    HOLD(&shard->mutex);
    uint64_t due_ns = worker->due_ns;
    schedule_locked(worker, worker->delay_ns);
    worker->retry_ns = RETRY_FIRST_NS;
    if (!worker->is_running && !shard->is_stopping)
        worker->is_running = fiber_start(worker->name, worker_run, worker) == 0;
    else if (worker->due_ns != due_ns)
        fcond_wake_all(&shard->changed);
}

void shard_workers_stop(struct shard *shard)
{
    HOLD(&shard->mutex);
    shard->is_stopping = true;
    fcond_wake_all(&shard->changed);
    while (shard->storer.is_running || shard->deleter.is_running || shard->protector.is_running ||
           shard->opener.is_running)
        fcond_wait(&shard->changed, &shard->mutex, "shard's background work");
}
