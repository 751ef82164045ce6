/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/topology.h"

#include "core/env.h"
#include "core/fiber_local.h"
#include "fop/caller.h"
#include "graph/gate.h"

/* Long enough to give up a management connection that has died, and to fetch from another. */
#define WAIT_MAX_NS (60 * NS_PER_S)
#define REFRESH_INTERVAL_NS NS_PER_S
#define HOLD_NS (3 * NS_PER_S) /* longer than a brick waits for a client to be quiet */
#define PAUSE_MIN_NS (8 * NS_PER_MS)

enum {
    PAUSE_DOUBLINGS_MAX = 5
};

void topology_refused(struct graph *graph)
{
    struct topology *topology = &graph->topology;
    uint64_t now_ns = env_now_ns(), refresh_ns = topology->refresh_ns;

    if (!topology->first_refusal_ns || now_ns > refresh_ns + WAIT_MAX_NS)
        topology->first_refusal_ns = now_ns;
    if (refresh_ns && now_ns < refresh_ns + REFRESH_INTERVAL_NS)
        return;
    if (atomic_compare_exchange_strong(&topology->refresh_ns, &refresh_ns, now_ns) &&
        topology->refresh)
        topology->refresh(topology->refresh_arg);
}

void topology_switched(struct graph *graph)
{
    graph->topology.first_refusal_ns = 0;
    if (!graph->topology.is_joining)
        graph->topology.held_until_ns = 0;
}

void topology_hold(struct graph *graph)
{
    graph->topology.held_until_ns = MAX(graph->topology.held_until_ns, env_now_ns() + HOLD_NS);
    topology_refused(graph);
}

void topology_await_release(struct graph *graph)
{
    for (uint64_t until_ns; (until_ns = graph->topology.held_until_ns) != 0 && !graph->is_ending;)
        if (env_now_ns() < until_ns)
            env_sleep(PAUSE_MIN_NS);
        else
            atomic_compare_exchange_strong(&graph->topology.held_until_ns, &until_ns, 0);
}

bool topology_is_outdated(const struct graph *graph)
{
    return graph->topology.first_refusal_ns != 0;
}

bool topology_may_wait(const struct graph *graph)
{
    uint64_t first_ns = graph->topology.first_refusal_ns;

    return !graph->is_ending && !graph->is_stopping &&
           (!first_ns || env_now_ns() < first_ns + WAIT_MAX_NS);
}

void topology_pause(unsigned attempt)
{
    env_sleep(PAUSE_MIN_NS << MIN(attempt, (unsigned)PAUSE_DOUBLINGS_MAX));
}

struct xlator *topology_top(const struct graph *graph)
{
    struct xlator *top = graph->top;

    for (uint32_t i = 0; i < graph->layers; i++)
        top = first_child(top);
    return top;
}

/* Whether the operation enters the volfile's translators here, perhaps past layers that lack it. */
static bool is_entrance(const struct xlator *xl, enum fop op)
{
    const struct xlator *top = topology_top(xl->graph);

    for (const struct xlator *layer = xl->graph->top; layer != top; layer = first_child(layer))
        if (layer == xl)
            return xl->target[op].xl == top->target[op].xl;
    return xl == top;
}

/* The top volume stays in the graph while `waiting` is not 0 (edit.c). */
static void pause_outside(struct graph *graph, unsigned attempt)
{
    bool is_inside = graph->gate && *fiber_local_gate() == graph->gate;

    graph->topology.waiting++;
    if (is_inside)
        graph_leave(graph);
    topology_pause(attempt);
    graph_enter(graph);
    if (!is_inside)
        graph_leave(graph);
    graph->topology.waiting--;
}

static bool is_cancelled(const struct call *call)
{
    if (!call->cancel)
        return false;
    HOLD(&call->cancel->guard);
    return call->cancel->cancelled;
}

int topology_retry(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply)
{
    struct graph *graph = xl->graph;
    uint64_t until_ns = env_now_ns() + 2 * WAIT_MAX_NS; /* if the epoch keeps changing */
    int ret = -FOP_OUTDATED;

    if (!graph || !graph->top || !is_entrance(xl, op))
        return ret;
    if (fiber_self() && graph->topology.editor == fiber_self())
        return -ENOTCONN;
    if (call->deadline_ns)
        until_ns = MIN(until_ns, call->deadline_ns);
    /* The last attempt comes after the time is up, so that write-behind gives up its queue. */
    for (unsigned attempt = 0, is_last = false; ret == -FOP_OUTDATED && !is_last; attempt++) {
        fop_reply_fini(op, reply);
        if (op != FOP_FLUSH && (caller_is_dying(call) || (op == FOP_LK && is_cancelled(call))))
            return -EINTR;
        is_last = !topology_may_wait(graph) || env_now_ns() >= until_ns;
        if (!is_last)
            pause_outside(graph, attempt);
        ret = fop_call_target(xl, call, op, args, reply);
    }
    return ret == -FOP_OUTDATED ? -ENOTCONN : ret;
}
