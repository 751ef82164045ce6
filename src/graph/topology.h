/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A client whose graph lacks a change of the volume's bricks.
 *
 * Bricks refuse its requests with -FOP_OUTDATED. The error travels up to the volfile's top volume,
 * where the operation steps out of the gate, lets the graph be edited, and starts again. So a
 * translator may return that error only for an operation that is safe to repeat. */
#pragma once

#include <stdint.h>

#include "fop/call.h"
#include "fop/fop_types.h"
#include "fop/topology_wire.h"

struct fiber;
struct graph;
struct xlator;

struct topology {
    /* Has the volfile fetched and the graph edited. Called about once a second while bricks refuse
     * requests. Never waits; may be NULL. */
    void (*refresh)(void *arg);
    void *refresh_arg;
    _Atomic uint64_t first_refusal_ns;  /* 0: there was none since the epoch last changed */
    _Atomic uint64_t refresh_ns;        /* when refresh was last called */
    _Atomic uint64_t held_until_ns;     /* new operations wait at the gate until then; or 0 */
    _Atomic bool is_joining;            /* the hold outlasts the switch; see edit.c */
    _Atomic uint32_t waiting;           /* operations that have stepped out of the gate */
    const struct fiber *_Atomic editor; /* runs graph_edit, so it cannot wait for one; or NULL */
};

/* For protocol/client: a brick refused a request, or the volfile has brought a new epoch. */
void topology_refused(struct graph *graph) nowait;
void topology_switched(struct graph *graph) nowait;
/* A brick is about to refuse this graph. New operations wait, so that it cuts none in two. */
void topology_hold(struct graph *graph) nowait;
/* For graph_enter: returns when they may go on. */
void topology_await_release(struct graph *graph);
bool topology_is_outdated(const struct graph *graph) nowait;
/* Whether a refused operation should wait for a new volfile. If not, it fails. */
bool topology_may_wait(const struct graph *graph) nowait;
/* Sleeps before another attempt, for longer with each one. */
void topology_pause(unsigned attempt);
/* The volfile's top volume: the graph's top without what the daemon has stacked on it. */
struct xlator *topology_top(const struct graph *graph) nowait;
/* For the generated callers, when an operation on xl was refused. Returns its final result. */
must_check int topology_retry(struct xlator *xl, struct call *call, enum fop op, const void *args,
                              void *reply);
