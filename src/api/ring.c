/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "api/ring.h"

#include "api/api.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct {
    struct env_ring *ring;
    bool is_unavailable;
    bool is_driven;                /* the driver is queued or running */
    struct ring_job *first, *last; /* not yet submitted */
    unsigned in_flight;
} state;
static _Atomic bool is_waiting; /* the driver is about to block, or has */

/* Returns whether anything is in flight. */
static bool fill_ring(void)
{
    HOLD(&mutex);
    while (state.first && state.in_flight < ENV_RING_DEPTH) {
        env_ring_add(state.ring, &state.first->io);
        state.first = state.first->next;
        state.in_flight++;
    }
    is_waiting = true;
    return state.in_flight > 0;
}

/* Returns whether the driver has to run again. */
static bool note_completed(unsigned count)
{
    HOLD(&mutex);
    state.in_flight -= count;
    state.is_driven = state.in_flight > 0 || state.first;
    return state.is_driven;
}

static void drive(struct callback *driver)
{
    struct env_ring_io *done[ENV_RING_DEPTH];
    bool may_wait = fill_ring() && !callback_is_pending();
    unsigned count = env_ring_run(state.ring, may_wait, done);

    is_waiting = false;
    for (unsigned i = 0; i < count; i++) {
        struct ring_job *job = container_of(done[i], struct ring_job, io);
        job->complete(job);
    }
    if (note_completed(count))
        callback_push(driver);
}

static bool ring_is_available_locked(void)
{
    if (!state.ring && !state.is_unavailable) {
        state.ring = env_ring_new();
        state.is_unavailable = !state.ring;
    }
    return state.ring != NULL;
}

bool ring_submit(struct ring_job *job)
{
    static struct callback driver = { .run = drive };
    bool was_driven;
    {
        HOLD(&mutex);
        if (!ring_is_available_locked())
            return false;
        job->next = NULL;
        *(state.first ? &state.last->next : &state.first) = job;
        state.last = job;
        was_driven = state.is_driven;
        state.is_driven = true;
    }
    if (was_driven)
        ring_interrupt();
    else
        callback_push(&driver);
    return true;
}

void ring_interrupt(void)
{
    if (is_waiting && atomic_exchange(&is_waiting, false))
        env_ring_wake(state.ring);
}

void ring_end(void)
{
    env_ring_free(state.ring);
    memset(&state, 0, sizeof(state));
    is_waiting = false;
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
