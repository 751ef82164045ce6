/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Fan-out: operations on several children in parallel. Each one is a leg, on a fiber of its own.
 *
 *     AUTO(fanout) fan = fanout_new(call, xl->child_count);
 *     for (unsigned i = 0; i < xl->child_count; i++)
 *         fop_mkdir_start(fan, i, xl->children[i], in);        // generated for every operation
 *     fanout_wait(fan);                                        // fan->leg[i].ret, .reply.mkdir
 *
 * No leg outlives its caller, so legs borrow arguments and payloads and copy nothing. Arguments
 * must stay valid until the wait ends. To stop waiting for a slow brick, make the call fail-fast
 * and use xlator_disconnect: its legs then end at once. */
#pragma once

#include "core/sync.h"
#include "graph/fop_call.h"

struct fanout;

struct fanout_leg {
    struct call call;         /* a clone of the caller's; may be adjusted before the start */
    int ret;                  /* -ENOTCONN for a leg that was never started */
    union fop_reply reply;    /* freed with the fan-out */
    _Atomic uint64_t done_ns; /* when it ended; 0 while ret and reply must not be read */
    struct xlator *child;     /* NULL: never started */
    enum fop op;
    const void *args;
    struct fanout *fan;
};

struct fanout {
    pthread_mutex_t mutex;
    struct fcond idle;
    _Atomic unsigned running; /* it falls to 0 only under the mutex */
    unsigned count;
    struct fanout_leg leg[];
};

/* A call with the same identity for an operation of the translator's own. It cannot be cancelled
 * or deferred and has no receive buffer. The group list is still borrowed. */
static inline struct call call_clone(const struct call *call)
{
    struct call clone = *call;

    clone.cancel = NULL;
    clone.later = NULL;
    clone.place = NULL;
    clone.landing = NULL;
    return clone;
}

/* NULL: no memory. */
struct fanout *fanout_new(const struct call *call, unsigned count) nowait;
/* Every started leg must have been waited for. Accepts NULL. */
void fanout_free(struct fanout *fan);
AUTO_DEFINE(fanout, fanout_free)

/* Starts a leg, freeing any earlier reply of it. Runs it in place when no fiber is available. */
void fanout_start(struct fanout *fan, unsigned index, struct xlator *child, enum fop op,
                  const void *args);
void fanout_wait(struct fanout *fan);
/* -ETIMEDOUT: some legs are still running. */
must_check int fanout_wait_until(struct fanout *fan, uint64_t until_ns);
/* Moves a leg's reply into the caller's empty one, and returns the leg's result. */
int fanout_take(struct fanout *fan, unsigned index, void *reply) nowait;
/* Runs one operation on every child of xl and waits for all. NULL: no memory. */
struct fanout *fanout_all(struct xlator *xl, const struct call *call, enum fop op,
                          const void *args);

#include "graph/fop_fanout.h"
