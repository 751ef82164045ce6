/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "api/io_queue.h"

#include "core/env_events.h"
#include "core/offload.h"
#include "graph/gate.h"

#define DRAIN_PAUSE_NS NS_PER_MS

int io_queue_init(struct io_queue *queue, int events, int kept_fd)
{
    *queue = (struct io_queue){ .ring = env_ring_new(), .wake_fd = env_eventfd_open() };
    if (queue->ring && (env_ring_keep_open(queue->ring, kept_fd) < 0 ||
                        env_events_add(events, env_ring_fd(queue->ring), 0) < 0))
        env_ring_free(TAKE(queue->ring));
    return queue->wake_fd < 0 ? queue->wake_fd : env_events_add(events, queue->wake_fd, 0);
}

void io_queue_fini(struct io_queue *queue)
{
    assert(queue->in_flight == 0);
    env_ring_free(queue->ring);
    close_auto(&queue->wake_fd);
}

/* On any thread. */
static void job_finish(struct io_job *job, long result)
{
    struct io_queue *queue = job->queue;

    job->result = result;
    job->next = queue->finished;
    while (!atomic_compare_exchange_weak(&queue->finished, &job->next, job))
        continue;
    if (atomic_exchange(&queue->is_waiting, false))
        env_eventfd_signal(queue->wake_fd);
}

static void job_run(void *arg)
{
    struct io_job *job = arg;
    struct graph *graph = job->file->volume->graph;
    bool was_copied;
    long ret;

    graph_enter(graph);
    do { /* again if the volume got its first replica during the write */
        was_copied = deed_needs_copy(job->file, &job->deed);
        ret = deed_do(job->file, &job->call, &job->deed);
    } while (ret >= 0 && !was_copied && deed_needs_copy(job->file, &job->deed));
    graph_leave(graph);
    job_finish(job, ret);
}

/* If the memory's file was truncated, this raises SIGBUS here. An EFAULT on a brick's connection
 * would look like that brick's failure. */
static void touch_memory(const struct deed *deed)
{
    for (const struct iovec *iov = deed->iov; deed->iov && iov < deed->iov + deed->iov_count; iov++)
        if (iov->iov_len > 0)
            (void)((const volatile char *)iov->iov_base)[iov->iov_len - 1];
}

static void start_in_graph(struct io_job *job)
{
    touch_memory(&job->deed);
    struct lane *lane = job->deed.iov ? offload_choose_lane(job->queue->in_flight) : lane_get(0);
    const int ret = fiber_start_on(lane, "glfs queue", job_run, job);
    if (ret < 0)
        job_finish(job, ret);
}

static bool start_leased(struct io_queue *queue, struct io_job *job)
{
    struct graph *graph = job->file->volume->graph;

    if (!queue->ring || queue->leased == ENV_RING_DEPTH || gate_is_shut(graph))
        return false;
    graph_enter(graph);
    job->lease = leased_begin(job->file, &job->call, &job->deed, &job->query);
    graph_leave(graph);
    if (!job->lease)
        return false;
    job->io = (struct env_ring_io){ .fd = job->lease->fd,
                                    .is_write = job->deed.op == FOP_WRITEV,
                                    .iov = job->deed.iov,
                                    .iov_count = job->deed.iov_count,
                                    .offset = job->query.offset };
    env_ring_add(queue->ring, &job->io);
    queue->leased++;
    return true;
}

void io_queue_start(struct io_queue *queue, glfs_fd_t *fd, struct io_job *job)
{
    struct guest caller;
    const int ret = guest_enter_file(&caller, fd) ?: deed_check(caller.file, &job->deed);

    queue->in_flight++;
    job->queue = queue;
    if (ret < 0) {
        job_finish(job, ret);
    } else {
        job->file = caller.file;
        job->call = caller.call;
        caller_set_owner(&job->call, job->file->owner);
        caller_fill_file(job->file, &job->call);
        if (!start_leased(queue, job))
            start_in_graph(job);
    }
    guest_answer(&caller, ret);
}

static void end_leased(struct env_ring_io **done, unsigned count)
{
    struct ring_batch batch = { 0 };

    for (unsigned i = 0; i < count; i++) {
        struct io_job *job = container_of(done[i], struct io_job, io);
        const struct iatt *stat = job->query.is_part ? leased_batch_stat(&batch, job->lease) : NULL;
        const long ret = leased_check(job->lease, &job->query, job->io.iov, job->io.result, false);
        held_lease_unref(TAKE(job->lease));
        if (leased_end(job->file, &job->query, &job->deed, ret, stat))
            job_finish(job, ret);
        else
            start_in_graph(job);
    }
}

unsigned io_queue_run(struct io_queue *queue)
{
    struct env_ring_io *done[ENV_RING_DEPTH];
    unsigned count = queue->leased ? env_ring_run(queue->ring, false, done) : 0;

    queue->is_waiting = false;
    queue->leased -= count;
    if (count > 0)
        end_leased(done, count);
    for (struct io_job *job = atomic_exchange(&queue->finished, NULL), *next; job; job = next) {
        next = job->next;
        queue->in_flight--;
        job->done(job);
        count++;
    }
    return count;
}

bool io_queue_prepare_wait(struct io_queue *queue)
{
    queue->is_waiting = true;
    return !queue->finished && !(queue->leased && env_ring_has_unsubmitted(queue->ring));
}

void io_queue_drain(struct io_queue *queue)
{
    while (queue->in_flight > 0)
        if (io_queue_run(queue) == 0)
            env_sleep(DRAIN_PAUSE_NS);
}
