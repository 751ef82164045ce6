/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/flow_window.h"

enum {
    FLOW_BYTES = 4 << 20,
    SHARED_BYTES = 12 << 20, /* above this, each flow gets only one transfer */
    TOTAL_BYTES = 16 << 20,
    CHARGE_MIN = 128 << 10, /* bounds the number of transfers too */
};

struct flow_waiter {
    TAILQ_ENTRY(flow_waiter) link;
    struct fcond admitted;
    uint64_t flow;
    uint32_t bytes;
    bool is_admitted;
};

void flow_window_init(struct flow_window *window)
{
    *window = (struct flow_window){ 0 };
    pthread_mutex_init(&window->mutex, NULL);
    TAILQ_INIT(&window->waiters);
}

/* The decision ignores the size, so that small transfers cannot starve a large one. */
static bool admit_locked(struct flow_window *window, uint64_t flow, uint32_t bytes)
{
    uint32_t *own = &window->flow_bytes[flow % FLOW_BUCKETS];

    if (*own >= FLOW_BYTES || window->total_bytes >= (*own ? SHARED_BYTES : TOTAL_BYTES))
        return false;
    bytes = MAX(bytes, (uint32_t)CHARGE_MIN);
    *own += bytes;
    window->total_bytes += bytes;
    return true;
}

void flow_window_enter(struct flow_window *window, uint64_t flow, uint32_t bytes)
{
    struct flow_waiter waiter = { .flow = flow, .bytes = bytes };

    HOLD(&window->mutex);
    if (admit_locked(window, flow, bytes))
        return;
    fcond_init(&waiter.admitted);
    TAILQ_INSERT_TAIL(&window->waiters, &waiter, link);
    while (!waiter.is_admitted)
        fcond_wait(&waiter.admitted, &window->mutex, "earlier transfers");
    TAILQ_REMOVE(&window->waiters, &waiter, link);
}

void flow_window_leave(struct flow_window *window, uint64_t flow, uint32_t bytes)
{
    struct flow_waiter *waiter;

    bytes = MAX(bytes, (uint32_t)CHARGE_MIN);
    HOLD(&window->mutex);
    assert(window->flow_bytes[flow % FLOW_BUCKETS] >= bytes);
    window->flow_bytes[flow % FLOW_BUCKETS] -= bytes;
    window->total_bytes -= bytes;
    TAILQ_FOREACH(waiter, &window->waiters, link)
    {
        if (waiter->is_admitted || !admit_locked(window, waiter->flow, waiter->bytes))
            continue;
        waiter->is_admitted = true;
        fcond_wake_all(&waiter->admitted);
    }
}
