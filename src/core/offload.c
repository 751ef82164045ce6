/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Everything here decides only which thread does the work. A race between two decisions costs time
 * and nothing else, so there are no locks. */
#include "core/offload.h"

#include "core/env_internal.h"
#include "core/env_processors.h"

enum {
    LARGE_BYTES = 256 << 10, /* smaller work leaves only a busy lane */
    STREAM_THREADS_MIN = 8,  /* a client of 4+2 has seven streams */
    STREAM_THREADS_MAX = 32,
    JOB_THREADS_MAX = 8,
    SPARE_PROCESSORS_MIN = 4,
    REQUEST_LANES_MAX = 3,
    IN_FLIGHT_MIN = 8,
    REQUESTS_IN_A_ROW = 16, /* for one lane, so that they share its wake-up and fill a batch */
};
#define RECENT_NS (100 * NS_PER_MS)

static struct stream_thread {
    struct pool *pool; /* of one thread */
    _Atomic(const void *) stream;
    _Atomic uint64_t used_ns;
    _Atomic bool is_taken;
} stream_threads[STREAM_THREADS_MAX];
static unsigned stream_thread_count;
static struct pool *job_pool;
static thread_local bool is_stream_thread;

static _Atomic uint64_t overlapped_ns;
static _Atomic uint64_t job_counts[OFFLOAD_KINDS], request_count;

/* --- when ------------------------------------------------------------------------------------- */

/* For tests on small machines: acts as if every lane were busy and there were many processors. */
static bool is_forced(void)
{
    static _Atomic int answer = -1;

    if (answer < 0)
        answer = env_variable("MORTAR_BUSY_LANES") != NULL;
    return answer;
}

bool offload_has_spare_processors(void)
{
    return env_kind() != ENV_SIM && (env_processor_count() >= SPARE_PROCESSORS_MIN || is_forced());
}

static bool needs_relief(const struct lane *lane)
{
    return offload_has_spare_processors() && (lane_is_busy(lane) || is_forced());
}

bool offload_lane_is_busy(void)
{
    return fiber_self() && needs_relief(lane_self());
}

/* Where few processors serve all programs, hand-offs take the time that they were to win. There it
 * takes a deep queue. A server's many clients always make one, so its lane must be busy too. */
static void note_overlap(const struct offload_transfers *transfers, unsigned count)
{
    const struct lane *lane = lane_self();
    const bool is_deep = count >= transfers->deep_count &&
                         (!transfers->is_server || (lane && lane_is_busy(lane)));

    if (is_deep || (count > 1 && offload_has_spare_processors()))
        overlapped_ns = env_now_ns();
}

void offload_transfer_begin(struct offload_transfers *transfers, uint64_t bytes)
{
    if (bytes >= OFFLOAD_BYTES_MIN)
        note_overlap(transfers, ++transfers->count);
}

void offload_transfer_end(struct offload_transfers *transfers, uint64_t bytes)
{
    if (bytes >= OFFLOAD_BYTES_MIN)
        note_overlap(transfers, transfers->count--);
}

/* The simulator parks wherever a real process might, and its hosts share the counters. */
bool offload_is_due(uint64_t bytes)
{
    if (bytes < OFFLOAD_BYTES_MIN || !fiber_self())
        return false;
    if (env_kind() == ENV_SIM)
        return true;
    if (!overlapped_ns || env_now_ns() > overlapped_ns + RECENT_NS)
        return false;
    return (bytes >= LARGE_BYTES && env_processor_count() > 1) || needs_relief(lane_self());
}

/* --- workers ---------------------------------------------------------------------------------- */

/* A pool without threads is a hundred bytes. Without memory there are fewer, or none. */
static void pools_new(void)
{
    const unsigned wanted = MIN(MAX(env_processor_count(), (unsigned)STREAM_THREADS_MIN),
                                (unsigned)STREAM_THREADS_MAX);

    (void)pool_new("bytes", MIN(env_processor_count(), (unsigned)JOB_THREADS_MAX), &job_pool);
    while (stream_thread_count < wanted &&
           pool_new("stream", 1, &stream_threads[stream_thread_count].pool) == 0)
        stream_thread_count++;
}

static void pools_prepare(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, pools_new);
}

void offload(enum offload_kind kind, uint64_t bytes, hop_fn *fn, void *arg)
{
    if (!offload_is_due(bytes))
        return fn(arg);
    pools_prepare();
    if (env_kind() == ENV_SIM)
        hop(job_pool, fn, arg);
    else if (job_pool && pool_try_hop(job_pool, fn, arg))
        count_add(&job_counts[kind], 1);
    else
        fn(arg);
}

static bool try_take(struct stream_thread *thread)
{
    return !thread->is_taken && !atomic_exchange(&thread->is_taken, true);
}

/* Its own, else one whose stream has paused, else any that is free. */
static struct stream_thread *stream_thread_take(const void *stream, uint64_t now_ns)
{
    struct stream_thread *const end = stream_threads + stream_thread_count;

    for (struct stream_thread *thread = stream_threads; thread < end; thread++)
        if (thread->stream == stream && try_take(thread))
            return thread;
    for (struct stream_thread *thread = stream_threads; thread < end; thread++)
        if (now_ns > thread->used_ns + RECENT_NS && try_take(thread))
            return thread;
    for (struct stream_thread *thread = stream_threads; thread < end; thread++)
        if (try_take(thread))
            return thread;
    return NULL;
}

struct stream_job {
    struct stream_thread *thread;
    hop_fn *fn;
    void *arg;
};

/* The thread frees itself, because a lane that ends abandons its fibers. */
static void stream_job_run(void *arg)
{
    const struct stream_job *job = arg;

    is_stream_thread = true;
    job->fn(job->arg);
    job->thread->used_ns = env_now_ns();
    job->thread->is_taken = false;
}

void offload_stream(enum offload_kind kind, const void *stream, hop_fn *fn, void *arg)
{
    if (!fiber_self() || env_kind() == ENV_SIM)
        return fn(arg);
    pools_prepare();
    struct stream_job job = { stream_thread_take(stream, env_now_ns()), fn, arg };
    if (!job.thread)
        return fn(arg);
    job.thread->stream = stream;
    if (pool_try_hop(job.thread->pool, stream_job_run, &job))
        return count_add(&job_counts[kind], 1);
    job.thread->is_taken = false;
    fn(arg);
}

bool offload_is_stream_thread(void)
{
    return is_stream_thread;
}

/* --- further lanes ---------------------------------------------------------------------------- */

/* Lane 0 keeps the connections. Each further lane is used while the one before it is busy. */
struct lane *offload_choose_lane(unsigned in_flight)
{
    static _Atomic unsigned tried_count = 1; /* so that a failure is not repeated */
    static _Atomic unsigned known_count = 1;

    if (in_flight < IN_FLIGHT_MIN || !needs_relief(lane_get(0)))
        return lane_get(0);
    unsigned last = 1;
    while (last < REQUEST_LANES_MAX && last < lanes_count() && needs_relief(lane_get(last)))
        last++;
    if (lanes_count() < known_count) /* libgfapi has ended its lanes and begun again */
        tried_count = known_count = 1;
    if (last >= tried_count) {
        tried_count = last + 1;
        known_count = lanes_grow(last + 1);
    }
    last = MIN(last, lanes_count() - 1);
    if (last == 0)
        return lane_get(0);
    const uint64_t number = atomic_fetch_add_explicit(&request_count, 1, memory_order_relaxed);
    return lane_get(1 + (unsigned)(number / REQUESTS_IN_A_ROW % last));
}

/* --- counters --------------------------------------------------------------------------------- */

const char *offload_kind_name(enum offload_kind kind)
{
    static const char *const names[OFFLOAD_KINDS] = {
        [OFFLOAD_SEND] = "sends",
        [OFFLOAD_RECEIVE] = "receives",
        [OFFLOAD_FUSE_REQUEST] = "fuse-requests",
        [OFFLOAD_FUSE_REPLY] = "fuse-replies",
        [OFFLOAD_FILE_READ] = "file-reads",
        [OFFLOAD_COPY] = "copies",
        [OFFLOAD_HASH] = "hashes",
        [OFFLOAD_CODE] = "codings",
    };

    return names[kind];
}

uint64_t offload_job_count(enum offload_kind kind)
{
    return job_counts[kind];
}

uint64_t offload_request_count(void)
{
    return request_count;
}
