/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The one gate at the top of a graph (DESIGN section 5). Front doors pass it with every operation;
 * an edit of the graph shuts it, waits until nobody is inside, and changes what is there.
 *
 *     graph_enter(graph);
 *     ret = fop_statfs(first_child(xl), call, in, out);
 *     graph_leave(graph);
 *
 * Who is inside may be kept from leaving by somebody else's lock. Such a visit is announced: it is
 * then taken back when the gate shuts, and begins again when it is open.
 *
 *     gate_wait_begin(&wait, graph, call->cancel);
 *     do {
 *         graph_enter(graph);  ret = fop_lk(...);  graph_leave(graph);
 *     } while (gate_wait_again(&wait, ret));
 *     gate_wait_end(&wait);
 *
 * Never enter twice: a gate that is being shut lets nobody in, and waits for those inside. */
#pragma once

#include <sys/queue.h>

#include "graph/fop_call.h"

enum { GATE_SHUT_MS = 1000 }; /* nobody is kept waiting for longer */

struct gate;
must_check int gate_new(struct gate **ret_gate) nowait;
void gate_free(struct gate *gate) nowait;

/* Waits while the gate is shut. A graph without a gate is always open. */
void graph_enter(struct graph *graph);
/* On the fiber, or thread, that entered. */
/* For work that brings a set of bricks up, which held operations may be waiting for. */
void graph_enter_to_connect(struct graph *graph);
void graph_leave(struct graph *graph) nowait;

struct gate_wait {
    LIST_ENTRY(gate_wait) link;
    struct graph *graph;
    struct call_cancel *cancel;
};
void gate_wait_begin(struct gate_wait *wait, struct graph *graph, struct call_cancel *cancel)
    nowait;
must_check bool gate_wait_again(struct gate_wait *wait, int ret) nowait;
void gate_wait_end(struct gate_wait *wait) nowait;

/* Whether an edit waits for those inside. Who has begun nothing yet returns -FOP_AGAIN then, where
 * call->client says that he was called by graph_call. */
bool gate_is_shut(const struct graph *graph) nowait;

/* One operation on *xl, which is looked at inside: entered, and begun again where it had to be
 * taken back. Who waits by call->later is outside, and his wait goes on through edits. */
must_check int graph_call(struct graph *graph, struct xlator *const *xl, struct call *call,
                          enum fop op, const void *args, void *reply);

/* For edits and pauses. Shut: nobody is inside. -ETIMEDOUT: some did not leave, and it is open
 * again; or somebody else keeps it shut. */
must_check int gate_shut(struct gate *gate);
/* It is not shut before its client follows the volfile, because no pause could end until then. */
void gate_set_starting(struct gate *gate, bool is_starting) nowait;
/* While it is shut: finishes the translators' background work. */
void gate_quiesce(const struct graph *graph);
void gate_open(struct gate *gate) nowait;
