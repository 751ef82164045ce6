/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Entering counts on the lane's own cache line and then looks whether the gate is shut; shutting
 * says so and then looks at the counts. Both in one total order, so one of them sees the other.
 * Threads without a lane (of a program that uses the library) share a few such lines. */
#include "graph/gate.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/fiber_local.h"
#include "core/sync.h"

enum { GUEST_LINES = 16 };

struct gate_lane {
    _Atomic int64_t inside;
} __attribute__((aligned(64)));

struct gate {
    struct gate_lane lanes[LANES_MAX], guests[GUEST_LINES];
    _Atomic bool is_shut __attribute__((aligned(64))); /* read by all, written by edits */
    pthread_mutex_t mutex __attribute__((aligned(64))); /* over what follows */
    struct fcond opened, left; /* left: by somebody, while it is shut */
    LIST_HEAD(, gate_wait) waits;
    bool is_starting;
};

int gate_new(struct gate **ret_gate)
{
    struct gate *gate = aligned_alloc(64, sizeof(*gate));
    if (!gate)
        return -ENOMEM;
    memset(gate, 0, sizeof(*gate));
    pthread_mutex_init(&gate->mutex, NULL);
    fcond_init(&gate->opened);
    fcond_init(&gate->left);
    *ret_gate = gate;
    return 0;
}

void gate_free(struct gate *gate)
{
    if (!gate)
        return;
    pthread_mutex_destroy(&gate->mutex);
    free(gate);
}

/* --- passing ---------------------------------------------------------------------------------- */

static struct gate_lane *own_lane(struct gate *gate)
{
    static _Atomic unsigned guests;
    static _Thread_local unsigned guest; /* counted from 1 */
    struct lane *lane = lane_self();

    if (lane)
        return &gate->lanes[lane_index(lane)];
    if (guest == 0)
        guest = ++guests;
    return &gate->guests[guest % GUEST_LINES];
}

static void step_out(struct gate *gate)
{
    own_lane(gate)->inside--;
    if (!gate->is_shut)
        return;
    HOLD(&gate->mutex);
    fcond_wake_all(&gate->left);
}

static void wait_until_open(struct gate *gate)
{
    HOLD(&gate->mutex);
    while (gate->is_shut)
        fcond_wait(&gate->opened, &gate->mutex, "edit of the graph");
}

static void enter(struct graph *graph, bool may_be_held)
{
    struct gate *gate = graph->gate;

    if (!gate)
        return;
    if (may_be_held && graph->topology.held_until_ns)
        topology_await_release(graph);
    for (own_lane(gate)->inside++; gate->is_shut; own_lane(gate)->inside++) {
        step_out(gate);
        wait_until_open(gate);
    }
    *fiber_local_gate() = gate;
}

void graph_enter(struct graph *graph)
{
    enter(graph, true);
}

void graph_enter_to_connect(struct graph *graph)
{
    enter(graph, !graph->topology.is_joining);
}

void graph_leave(struct graph *graph)
{
    if (!graph->gate)
        return;
    *fiber_local_gate() = NULL;
    step_out(graph->gate);
}

bool gate_is_shut(const struct graph *graph)
{
    return graph->gate && graph->gate->is_shut;
}

/* --- visits that may wait for somebody's unlock ----------------------------------------------- */

void gate_wait_begin(struct gate_wait *wait, struct graph *graph, struct call_cancel *cancel)
{
    *wait = (struct gate_wait){ .graph = graph, .cancel = cancel };
    if (!graph->gate)
        return;
    HOLD(&graph->gate->mutex);
    LIST_INSERT_HEAD(&graph->gate->waits, wait, link);
}

bool gate_wait_again(struct gate_wait *wait, int ret)
{
    return ret == -EINTR && call_cancel_again(wait->cancel);
}

void gate_wait_end(struct gate_wait *wait)
{
    if (!wait->graph->gate)
        return;
    HOLD(&wait->graph->gate->mutex);
    LIST_REMOVE(wait, link);
}

static int call_inside(struct graph *graph, struct xlator *const *xl, struct call *call,
                       enum fop op, const void *args, void *reply)
{
    int ret = -FOP_AGAIN;

    while (ret == -FOP_AGAIN) {
        graph_enter(graph);
        ret = fop_call(*xl, call, op, args, reply);
        graph_leave(graph);
        if (ret == -FOP_AGAIN)
            fop_reply_fini(op, reply);
    }
    return ret;
}

static bool may_wait_for_unlock(enum fop op)
{
    return op == FOP_LK || op == FOP_INODELK || op == FOP_FINODELK || op == FOP_ENTRYLK ||
           op == FOP_FENTRYLK;
}

static int call_announced(struct graph *graph, struct xlator *const *xl, struct call *call,
                          enum fop op, const void *args, void *reply)
{
    struct gate_wait wait;
    int ret;

    gate_wait_begin(&wait, graph, call->cancel);
    while (gate_wait_again(&wait, ret = call_inside(graph, xl, call, op, args, reply)))
        fop_reply_fini(op, reply);
    gate_wait_end(&wait);
    return ret;
}

int graph_call(struct graph *graph, struct xlator *const *xl, struct call *call, enum fop op,
               const void *args, void *reply)
{
    struct call_cancel cancel;
    int ret;

    if (!may_wait_for_unlock(op))
        return call_inside(graph, xl, call, op, args, reply);
    if (call->cancel)
        return call_announced(graph, xl, call, op, args, reply);
    assert(!call->later); /* it needs the cancel for longer than we do */
    call_cancel_init(&cancel);
    call->cancel = &cancel;
    ret = call_announced(graph, xl, call, op, args, reply);
    call->cancel = NULL;
    call_cancel_fini(&cancel);
    return ret;
}

/* --- shutting --------------------------------------------------------------------------------- */

static bool is_empty(const struct gate *gate)
{
    for (unsigned i = 0; i < lanes_count(); i++)
        if (gate->lanes[i].inside > 0)
            return false;
    for (unsigned i = 0; i < GUEST_LINES; i++)
        if (gate->guests[i].inside > 0)
            return false;
    return true;
}

/* Once empty is enough: who comes later is counted for a moment, sees the gate shut, and goes. */
int gate_shut(struct gate *gate)
{
    uint64_t until_ns = env_now_ns() + GATE_SHUT_MS * NS_PER_MS;
    struct gate_wait *wait;
    bool is_late = false;

    HOLD(&gate->mutex);
    while (gate->is_shut || gate->is_starting)
        if (fcond_wait_until(&gate->opened, &gate->mutex, "an edit or a pause", until_ns) < 0)
            return -ETIMEDOUT;
    gate->is_shut = true;
    LIST_FOREACH(wait, &gate->waits, link)
        call_cancel_take_back(wait->cancel);
    while (!is_empty(gate)) {
        if (is_late) {
            gate->is_shut = false;
            fcond_wake_all(&gate->opened);
            return -ETIMEDOUT;
        }
        is_late = fcond_wait_until(&gate->left, &gate->mutex, "operations to leave", until_ns) < 0;
    }
    return 0;
}

void gate_set_starting(struct gate *gate, bool is_starting)
{
    HOLD(&gate->mutex);
    gate->is_starting = is_starting;
    fcond_wake_all(&gate->opened);
}

void gate_quiesce(const struct graph *graph)
{
    for (uint32_t i = graph->count; i > 0; i--) {
        struct xlator *xl = graph->xlators[i - 1];
        if (xl->type->quiesce)
            xl->type->quiesce(xl);
    }
}

void gate_open(struct gate *gate)
{
    HOLD(&gate->mutex);
    gate->is_shut = false;
    fcond_wake_all(&gate->opened);
}
