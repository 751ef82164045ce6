/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The library's threads: one that is a lane, and those that call the program's functions.
 *
 *     begin (first volume) -> lane thread: lanes_run -> ... -> end (last volume): both kinds joined
 *
 * A callback thread takes what waits, one after the other, so that a burst costs one wake. When a
 * program's function does not come back and others wait behind it, another thread is made. */
#include <errno.h>
#include <stdlib.h>

#include "api/api.h"
#include "api/place.h"
#include "api/ring.h"
#include "graph/leases/held_lease.h"

enum {
    CALLBACK_THREADS_MAX = 64,
    CALLBACK_STACK_BYTES = 1 << 20, /* for the program's functions */
    LOOK_MS = 20,                   /* so long a callback may keep others waiting */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* begin and end, and what follows */
static unsigned users;
static pthread_t lane_thread;
static _Atomic uint32_t process = 1;

/* --- callbacks -------------------------------------------------------------------------------- */

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct callback *first, **last;
    pthread_t threads[CALLBACK_THREADS_MAX];
    unsigned count, resting; /* of threads */
    uint64_t begun;          /* callbacks so far */
    bool is_watched, is_announced, is_ending;
} calls = { .mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER,
            .last = &calls.first };

static _Thread_local bool is_callback_thread;

bool callback_is_here(void)
{
    return is_callback_thread;
}

bool callback_is_pending(void)
{
    HOLD(&calls.mutex);
    return calls.first != NULL;
}

static struct callback *callback_take_locked(void)
{
    while (!calls.first && !calls.is_ending) {
        calls.resting++;
        pthread_cond_wait(&calls.changed, &calls.mutex);
        calls.resting--;
    }
    struct callback *callback = calls.first;
    if (!callback)
        return NULL;
    calls.first = callback->next;
    if (!calls.first)
        calls.last = &calls.first;
    calls.begun++;
    return callback;
}

static void *callbacks_run(void *arg)
{
    struct callback *callback;

    (void)arg;
    is_callback_thread = true;
    pthread_mutex_lock(&calls.mutex);
    while ((callback = callback_take_locked()) != NULL) {
        pthread_mutex_unlock(&calls.mutex);
        callback->run(callback);
        pthread_mutex_lock(&calls.mutex);
    }
    pthread_mutex_unlock(&calls.mutex);
    return NULL;
}

static int callback_thread_add_locked(void)
{
    int ret = calls.count == CALLBACK_THREADS_MAX
                  ? -EAGAIN
                  : lane_thread_create(&calls.threads[calls.count], "glfs callback",
                                       CALLBACK_STACK_BYTES, callbacks_run, NULL);

    if (ret == 0)
        calls.count++;
    return ret;
}

/* Another thread, resting or new, when something waits and nothing has begun for a while. */
static void callbacks_watch(void *arg)
{
    uint64_t begun = 0;
    bool goes_on = true;

    (void)arg;
    while (goes_on) {
        env_sleep(LOOK_MS * NS_PER_MS);
        HOLD(&calls.mutex);
        bool is_stuck = calls.first && calls.begun == begun;
        if (is_stuck && calls.resting)
            pthread_cond_signal(&calls.changed);
        else if (is_stuck && callback_thread_add_locked() < 0)
            log_debug("glfs", 0, "cannot start a thread: callbacks will run one at a time");
        begun = calls.begun;
        goes_on = calls.is_watched = calls.first && !calls.is_ending;
    }
}

/* Behind all fibers that were ready: what they have done meanwhile goes with the same wake. */
static void callbacks_announce(void *arg)
{
    (void)arg;
    {
        HOLD(&calls.mutex);
        calls.is_announced = false;
    }
    pthread_cond_signal(&calls.changed); /* who wakes finds the mutex free */
}

void callback_push(struct callback *callback)
{
    HOLD(&calls.mutex);

    callback->next = NULL;
    *calls.last = callback;
    calls.last = &callback->next;
    if (!calls.resting)
        ring_interrupt();
    /* A callback thread takes what it has queued itself. */
    if (calls.resting && !calls.is_announced && !is_callback_thread) {
        calls.is_announced = fiber_self() &&
                             fiber_start("glfs announce", callbacks_announce, NULL) == 0;
        if (!calls.is_announced)
            pthread_cond_signal(&calls.changed);
    }
    if (!calls.is_watched) /* also when a thread rests: it may be needed for one before this */
        calls.is_watched = fiber_start_on(lane_get(0), "glfs callbacks", callbacks_watch,
                                          NULL) == 0;
}

static int callbacks_begin(void)
{
    HOLD(&calls.mutex);

    calls.is_ending = false;
    calls.is_announced = false;
    calls.is_watched = false; /* who watched went with the lane before, perhaps in its sleep */
    return callback_thread_add_locked();
}

static void callbacks_end(void)
{
    {
        HOLD(&calls.mutex);
        calls.is_ending = true;
        pthread_cond_broadcast(&calls.changed);
    }
    for (unsigned i = 0; i < calls.count; i++)
        pthread_join(calls.threads[i], NULL);
    calls.count = 0;
}

/* --- the lane --------------------------------------------------------------------------------- */

struct start {
    struct fiber *waiter;
    int ret;
};

static void lane_is_there(void *arg)
{
    struct start *start = arg;

    start->ret = 0;
    fiber_wake(start->waiter);
}

static void *lane_run(void *arg)
{
    struct start *start = arg;
    struct fiber *waiter = start->waiter;
    int ret = lanes_run(lane_is_there, start);

    if (ret < 0) { /* it never was */
        start->ret = ret;
        fiber_wake(waiter);
    }
    return NULL;
}

static int lane_begin(void)
{
    struct start start = { .waiter = fiber_here() };
    int ret = env_init("plain", 0); /* epoll: hardened programs may have no io_uring */

    if (ret == 0)
        ret = lane_thread_create(&lane_thread, "glfs lane", LANE_THREAD_STACK_BYTES, lane_run,
                                 &start);
    if (ret < 0)
        return ret;
    fiber_park("the library's lane");
    if (start.ret < 0)
        pthread_join(lane_thread, NULL);
    return start.ret;
}

static void lane_end(void)
{
    lanes_stop();
    pthread_join(lane_thread, NULL);
}

/* --- fork(2) ---------------------------------------------------------------------------------- */

static void fork_before(void)
{
    pthread_mutex_lock(&mutex);
    ring_fork_before();
    held_leases_fork_before();
    pthread_mutex_lock(&calls.mutex);
    places_fork_before();
    core_fork_before();
}

static void fork_parent(void)
{
    core_fork_parent();
    held_leases_fork_after(false);
    ring_fork_after(false);
    places_fork_after();
    pthread_mutex_unlock(&calls.mutex);
    pthread_mutex_unlock(&mutex);
}

/* What the parent's threads were doing is lost to the child, which may begin anew. */
static void fork_child(void)
{
    core_fork_child();
    held_leases_fork_after(true);
    ring_fork_after(true);
    places_fork_after();
    calls.first = NULL;
    calls.last = &calls.first;
    calls.count = calls.resting = 0;
    pthread_cond_init(&calls.changed, NULL);
    pthread_mutex_unlock(&calls.mutex);
    users = 0;
    process++;
    pthread_mutex_unlock(&mutex);
}

static void fork_prepare(void)
{
    pthread_atfork(fork_before, fork_parent, fork_child);
}

/* --- both ------------------------------------------------------------------------------------- */

static int threads_begin(void)
{
    int ret = lane_begin();

    if (ret < 0)
        return ret;
    ret = callbacks_begin();
    if (ret < 0)
        lane_end();
    return ret;
}

int runtime_begin(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, fork_prepare);
    pthread_mutex_lock(&mutex);
    int ret = users > 0 ? 0 : threads_begin();
    users += ret == 0;
    pthread_mutex_unlock(&mutex);
    return ret;
}

void runtime_end(void)
{
    pthread_mutex_lock(&mutex);
    if (--users == 0) {
        callbacks_end();
        lane_end();
        ring_end();
    }
    pthread_mutex_unlock(&mutex);
}

struct errand {
    void (*fn)(void *arg);
    void *arg;
    struct fiber *waiter;
};

static void errand_run(void *arg)
{
    struct errand *errand = arg;

    errand->fn(errand->arg);
    fiber_wake(errand->waiter);
}

int runtime_errand(void (*fn)(void *arg), void *arg)
{
    struct errand errand = { .fn = fn, .arg = arg, .waiter = fiber_here() };
    int ret = fiber_start_on(lane_get(0), "glfs errand", errand_run, &errand);

    if (ret == 0)
        fiber_park("errand");
    return ret;
}

uint32_t runtime_process(void)
{
    return process;
}
