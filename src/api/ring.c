/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "api/ring.h"

#include "api/api.h"
#include "core/poll_budget.h"

#define POLL_NS (50 * NS_PER_US)

enum {
    LONE_MIN = 256 /* requests in a row; so short programs do not pay for Linux AIO either */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct {
    struct env_ring *ring;
    bool is_unavailable;
    bool is_driven;                /* the driver is queued or running */
    struct ring_job *first, *last; /* not yet submitted */
    unsigned in_flight;
    unsigned lone_count; /* direct requests in a row that found no other, up to LONE_MIN */
    bool has_asked, may_start;
    bool may_poll;
    struct poll_budget completion_budget, request_budget; /* only the driver uses them */
} state;

enum driver_mode {
    DRIVER_BUSY,
    DRIVER_POLLING,
    DRIVER_WAITING, /* it is about to block, or has */
};
static _Atomic enum driver_mode mode;

/* Returns whether anything is in flight. */
static bool fill_ring(void)
{
    HOLD(&mutex);
    while (state.first && state.in_flight < ENV_RING_DEPTH) {
        env_ring_add(state.ring, &state.first->io);
        state.first = state.first->next;
        state.in_flight++;
    }
    mode = DRIVER_POLLING;
    return state.in_flight > 0;
}

/* Returns whether the driver has to run again. After a completion it polls for the next request. */
static bool note_completed(unsigned count)
{
    HOLD(&mutex);
    state.in_flight -= count;
    state.is_driven = state.in_flight > 0 || state.first || (count > 0 && state.may_poll);
    return state.is_driven;
}

static void enqueue_locked(struct ring_job *job)
{
    job->next = NULL;
    job->was_started = false;
    *(state.first ? &state.last->next : &state.first) = job;
    state.last = job;
}

static void enqueue(struct ring_job *job)
{
    HOLD(&mutex);
    enqueue_locked(job);
}

/* Returns early after ring_interrupt. */
static unsigned poll_ring(struct poll_budget *budget, struct env_ring_io *ret_done[ENV_RING_DEPTH])
{
    unsigned count;

    if (!state.may_poll || !poll_budget_allows(budget))
        return 0;
    const uint64_t until_ns = env_now_ns() + POLL_NS;
    do
        count = env_ring_run(state.ring, false, ret_done);
    while (count == 0 && mode == DRIVER_POLLING && env_now_ns() < until_ns);
    poll_budget_record(budget, count > 0 || mode != DRIVER_POLLING);
    return count;
}

static unsigned collect(struct env_ring_io *ret_done[ENV_RING_DEPTH])
{
    const bool has_io = fill_ring();
    enum driver_mode polling = DRIVER_POLLING;

    if (callback_is_pending())
        return env_ring_run(state.ring, false, ret_done);
    if (!has_io)
        return poll_ring(&state.request_budget, ret_done);
    const unsigned count = poll_ring(&state.completion_budget, ret_done);
    if (count > 0)
        return count;
    const bool may_wait = atomic_compare_exchange_strong(&mode, &polling, DRIVER_WAITING);
    return env_ring_run(state.ring, may_wait, ret_done);
}

static void drive(struct callback *driver)
{
    struct env_ring_io *done[ENV_RING_DEPTH];
    struct ring_batch batch = { 0 };
    const unsigned count = collect(done);

    mode = DRIVER_BUSY;
    for (unsigned i = 0; i < count; i++) {
        struct ring_job *job = container_of(done[i], struct ring_job, io);
        if (job->was_started && job->io.result == -EAGAIN)
            enqueue(job);
        else
            job->complete(job, &batch);
    }
    if (note_completed(count))
        callback_push(driver);
}

static bool ring_is_available_locked(void)
{
    if (!state.ring && !state.is_unavailable) {
        const char *poll = env_variable("MORTAR_POLL");
        state.may_poll = !poll || strcmp(poll, "off") != 0;
        state.ring = env_ring_new();
        state.is_unavailable = !state.ring;
    }
    return state.ring != NULL;
}

/* Only a program that waits for each request gains by it. Several requests reach the disk sooner as
 * one batch of the driver, and a driver that polls needs no wake-up. */
static bool start_locked(struct ring_job *job)
{
    const bool is_alone = job->is_direct && state.in_flight == 0 && !state.first;

    state.lone_count = is_alone ? MIN(state.lone_count + 1, (unsigned)LONE_MIN) : 0;
    if (state.lone_count < LONE_MIN)
        return false;
    if (!state.has_asked)
        state.may_start = env_ring_allow_start(state.ring);
    state.has_asked = true;
    job->was_started = true;
    if (!state.may_start || mode == DRIVER_POLLING || !env_ring_start(state.ring, &job->io))
        return false;
    state.in_flight++;
    return true;
}

bool ring_submit(struct ring_job *job)
{
    static struct callback driver = { .run = drive };
    bool was_driven, is_started;
    {
        HOLD(&mutex);
        if (!ring_is_available_locked())
            return false;
        is_started = start_locked(job);
        if (!is_started)
            enqueue_locked(job);
        was_driven = state.is_driven;
        state.is_driven = true;
    }
    if (!was_driven)
        callback_push(&driver);
    else if (!is_started)
        ring_interrupt();
    return true;
}

void ring_interrupt(void)
{
    if (mode != DRIVER_BUSY && atomic_exchange(&mode, DRIVER_BUSY) == DRIVER_WAITING)
        env_ring_wake(state.ring);
}

void ring_end(void)
{
    env_ring_free(state.ring);
    memset(&state, 0, sizeof(state));
    mode = DRIVER_BUSY;
}

void ring_fork_before(void)
{
    pthread_mutex_lock(&mutex);
}

void ring_fork_after(bool is_child)
{
    if (is_child)
        ring_end();
    pthread_mutex_unlock(&mutex);
}
