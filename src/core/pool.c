/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Worker threads for kernel calls that may wait and have no asynchronous form. Threads start on
 * demand and end when idle: who rested last is called first, so that there are soon as many as the
 * load needs, and each one's caches of the heap are used. A job is a part of the stack of the fiber
 * that waits for it. */
#include <assert.h>
#include <errno.h>
#include <malloc.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <time.h>

#include "core/env_internal.h"
#include "core/log.h"

enum {
    POOL_THREADS_MAX = 256,
    POOL_DEFAULT_THREADS = 16,
    POOL_DATA_THREADS = 16,
    POOL_SMALL_THREADS = 16,
    POOL_CACHED_THREADS = 4, /* they only copy; more would contend for the same file */
    POOL_CLOSING_THREADS = 16,
    POOL_NAMES_THREADS = 16,
    POOL_IDLE_S = 10
};

struct job {
    STAILQ_ENTRY(job) next;
    hop_fn *fn;
    void *arg;
    struct fiber *fiber;
};

/* A thread without a job, on its stack. */
struct rest {
    LIST_ENTRY(rest) link; /* until it is called */
    sem_t call;
    bool is_called;
};

struct pool {
    const char *name;
    pthread_mutex_t mutex;
    pthread_cond_t ended;
    STAILQ_HEAD(, job) jobs;
    LIST_HEAD(, rest) resting;
    unsigned threads_max, threads;
    bool is_ending;
    LIST_ENTRY(pool) all;
};

static pthread_mutex_t all_mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, pool) all = LIST_HEAD_INITIALIZER(all);
static struct pool *default_pool, *data_pool, *small_pool, *cached_pool, *closing_pool, *names_pool;

/* --- workers ---------------------------------------------------------------------------------- */

/* The caller must post its semaphore. NULL: all have a job, or are on their way to one. */
static struct rest *pool_choose_locked(struct pool *pool)
{
    struct rest *rest = LIST_FIRST(&pool->resting);
    if (rest) {
        LIST_REMOVE(rest, link);
        rest->is_called = true;
    }
    return rest;
}

static bool pool_call_locked(struct pool *pool)
{
    struct rest *rest = pool_choose_locked(pool);
    if (rest)
        sem_post(&rest->call);
    return rest != NULL;
}

static void pool_call_all_locked(struct pool *pool)
{
    while (pool_call_locked(pool))
        ;
}

/* Until somebody calls. false: nobody did for long. */
static bool pool_rest_locked(struct pool *pool, struct rest *rest)
{
    struct timespec until;
    int ret;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += POOL_IDLE_S;
    rest->is_called = false;
    LIST_INSERT_HEAD(&pool->resting, rest, link);
    pthread_mutex_unlock(&pool->mutex);
    do
        ret = sem_clockwait(&rest->call, CLOCK_MONOTONIC, &until);
    while (ret < 0 && errno == EINTR);
    pthread_mutex_lock(&pool->mutex);
    if (!rest->is_called)
        LIST_REMOVE(rest, link);
    while (rest->is_called && ret < 0) /* chosen as the time ran out: the post is on its way */
        ret = sem_wait(&rest->call);
    return rest->is_called;
}

/* The next job; NULL: this thread is not needed any more. */
static struct job *pool_next_locked(struct pool *pool, struct rest *rest)
{
    while (STAILQ_EMPTY(&pool->jobs) && pool->threads <= pool->threads_max)
        if (pool->is_ending || !pool_rest_locked(pool, rest))
            return NULL;
    if (pool->threads > pool->threads_max) { /* it was made smaller: what waits is the others' */
        (void)pool_call_locked(pool);
        return NULL;
    }
    struct job *job = STAILQ_FIRST(&pool->jobs);
    STAILQ_REMOVE_HEAD(&pool->jobs, next);
    return job;
}

static void *pool_worker(void *arg)
{
    struct pool *pool = arg;
    struct rest rest;
    sem_init(&rest.call, 0, 0);
    pthread_mutex_lock(&pool->mutex);
    for (struct job *job; (job = pool_next_locked(pool, &rest));) {
        pthread_mutex_unlock(&pool->mutex);
        struct fiber *fiber = job->fiber;
        job->fn(job->arg);
        if (holds_held)
            fiber_misuse(fiber, "left a plain mutex locked on a worker", pool->name);
        fiber_done(fiber); /* the job is gone */
        pthread_mutex_lock(&pool->mutex);
    }
    if (--pool->threads == 0)
        pthread_cond_broadcast(&pool->ended);
    pthread_mutex_unlock(&pool->mutex);
    sem_destroy(&rest.call);
    return NULL;
}

static int pool_grow_locked(struct pool *pool)
{
    pthread_t thread;
    int ret = lane_thread_create(&thread, pool->name, LANE_THREAD_STACK_BYTES, pool_worker, pool);
    if (ret == 0) {
        pthread_detach(thread);
        pool->threads++;
    }
    return ret;
}

static int pool_run(struct pool *pool, hop_fn *fn, void *arg)
{
    struct job job = { .fn = fn, .arg = arg, .fiber = fiber_self() };
    struct rest *rest;
    {
        HOLD(&pool->mutex);
        rest = pool_choose_locked(pool);
        const int ret = !rest && pool->threads < pool->threads_max ? pool_grow_locked(pool) : 0;
        if (pool->threads == 0)
            return ret;
        STAILQ_INSERT_TAIL(&pool->jobs, &job, next);
    }
    if (rest) /* outside the mutex: the worker often preempts us, and would block on it at once */
        sem_post(&rest->call);
    fiber_wait("worker");
    return 0;
}

void pool_hop(struct pool *pool, hop_fn *fn, void *arg)
{
    const int ret = pool_run(pool, fn, arg);
    if (ret < 0) {
        log_critical("core", ret, "cannot start the first worker thread of pool %s", pool->name);
        abort();
    }
}

bool pool_try_hop(struct pool *pool, hop_fn *fn, void *arg)
{
    return pool_run(pool, fn, arg) == 0;
}

void hop(struct pool *pool, hop_fn *fn, void *arg)
{
    if (fiber_self())
        env_ops->hop(pool, fn, arg);
    else
        fn(arg);
}

/* --- pools ------------------------------------------------------------------------------------ */

int pool_new(const char *name, unsigned threads, struct pool **ret_pool)
{
    struct pool *pool = calloc(1, sizeof(*pool));
    if (!pool)
        return -ENOMEM;
    pool->name = name;
    pool->threads_max = MAX(1u, MIN(threads, (unsigned)POOL_THREADS_MAX));
    STAILQ_INIT(&pool->jobs);
    LIST_INIT(&pool->resting);
    pthread_mutex_init(&pool->mutex, NULL);
    pthread_cond_init(&pool->ended, NULL);
    HOLD(&all_mutex);
    LIST_INSERT_HEAD(&all, pool, all);
    *ret_pool = pool;
    return 0;
}

static void pool_end_threads(struct pool *pool)
{
    pthread_mutex_lock(&pool->mutex);
    pool->is_ending = true;
    pool_call_all_locked(pool);
    while (pool->threads > 0)
        pthread_cond_wait(&pool->ended, &pool->mutex);
    pool->is_ending = false;
    pthread_mutex_unlock(&pool->mutex);
}

void pool_free(struct pool *pool)
{
    if (!pool)
        return;
    pool_end_threads(pool);
    assert(STAILQ_EMPTY(&pool->jobs));
    {
        HOLD(&all_mutex);
        LIST_REMOVE(pool, all);
    }
    pthread_mutex_destroy(&pool->mutex);
    pthread_cond_destroy(&pool->ended);
    free(pool);
}

void pool_resize(struct pool *pool, unsigned threads)
{
    HOLD(&pool->mutex);
    pool->threads_max = MAX(1u, MIN(threads, (unsigned)POOL_THREADS_MAX));
    pool_call_all_locked(pool); /* those too many leave */
}

void pools_fork_before(void)
{
    struct pool *pool;

    pthread_mutex_lock(&all_mutex);
    LIST_FOREACH(pool, &all, all)
        pthread_mutex_lock(&pool->mutex);
}

static void pool_forget_threads(struct pool *pool)
{
    STAILQ_INIT(&pool->jobs); /* of fibers that are no more */
    LIST_INIT(&pool->resting);
    pool->threads = 0;
}

void pools_fork_after(bool is_child)
{
    struct pool *pool;

    LIST_FOREACH(pool, &all, all) {
        if (is_child)
            pool_forget_threads(pool);
        pthread_mutex_unlock(&pool->mutex);
    }
    pthread_mutex_unlock(&all_mutex);
}

static void own_pools_new(void)
{
    if (pool_new("worker", POOL_DEFAULT_THREADS, &default_pool) < 0 ||
        pool_new("data", POOL_DATA_THREADS, &data_pool) < 0 ||
        pool_new("small", POOL_SMALL_THREADS, &small_pool) < 0 ||
        pool_new("cached", POOL_CACHED_THREADS, &cached_pool) < 0 ||
        pool_new("closing", POOL_CLOSING_THREADS, &closing_pool) < 0 ||
        pool_new("names", POOL_NAMES_THREADS, &names_pool) < 0)
        abort(); /* some hundred bytes, once */
}

/* They are there from the first call on. */
static struct pool *own(struct pool *const *pool)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, own_pools_new);
    return *pool;
}

struct pool *pool_default(void)
{
    return own(&default_pool);
}

struct pool *pool_data(void)
{
    return own(&data_pool);
}

struct pool *pool_small(void)
{
    return own(&small_pool);
}

struct pool *pool_cached(void)
{
    return own(&cached_pool);
}

struct pool *pool_closing(void)
{
    return own(&closing_pool);
}

struct pool *pool_names(void)
{
    return own(&names_pool);
}

static void trim(void *arg)
{
    (void)arg;
    malloc_trim(0);
}

void heap_trim(void)
{
    hop(pool_default(), trim, NULL);
}

void pools_stop(void)
{
    HOLD(&all_mutex);
    struct pool *pool;
    LIST_FOREACH(pool, &all, all)
    pool_end_threads(pool);
}
