/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Requests that wait for somebody's unlock and hold no fiber meanwhile (fop/call.h, call_later).
 *
 *     later_begin(&mine->later, server->later, req, done);      // on the connection's lane
 *     call.later = &mine->later.call, call.cancel = &mine->later.cancel;
 *     ret = fop_lk(...);
 *     if (later_keeps(&mine->later, &ret))
 *         return;               // done(&mine->later, ret) follows, on another fiber of this lane
 *     ... ret is the answer ...
 *     later_end(&mine->later);
 *
 * All that wait on a lane are served by one fiber, in the order of their answers; it is there while
 * somebody waits. Nobody who waits is inside an operation: the graph may change meanwhile. */
#pragma once

#include <sys/queue.h>

#include "core/sync.h"
#include "fop/call.h"
#include "rpc/server.h"

struct later;
typedef void later_fn(struct later *later, int ret); /* may wait, but others wait for it */

struct later {
    struct call_later call;
    struct call_cancel cancel;
    struct later_lane *lane;
    struct rpc_request *req;
    later_fn *done;
    TAILQ_ENTRY(later) link;    /* begun */
    STAILQ_ENTRY(later) next;   /* answered */
    int result;
    bool is_running; /* the operation has not returned yet, */
    bool is_due;     /* but was answered */
};

struct later_lane { /* of a server, for each lane */
    pthread_mutex_t begun_mutex; /* before a call's cancel guard */
    TAILQ_HEAD(, later) begun;
    pthread_mutex_t answered_mutex; /* after it */
    STAILQ_HEAD(, later) answered;
    uint32_t answered_count;
    struct fcond changed;
    uint32_t kept;   /* the lane's own, as is what follows */
    bool is_served;
};

void later_lanes_init(struct later_lane lanes[LANES_MAX]) nowait;
void later_lanes_fini(struct later_lane lanes[LANES_MAX]) nowait; /* no request is left */

/* Where the connection has ended already, it is cancelled from the start. */
void later_begin(struct later *later, struct later_lane lanes[LANES_MAX], struct rpc_request *req,
                 later_fn *done) nowait;
/* Takes what the operation returned, and changes it when the answer was faster. */
must_check bool later_keeps(struct later *later, int *ret);
void later_end(struct later *later) nowait;

/* Cancels all waits that came by that connection. */
void later_take_back(struct later_lane lanes[LANES_MAX], const struct rpc_conn *conn) nowait;
/* Calls fn, which must not wait, on each request between later_begin and later_end. */
void later_each(struct later_lane lanes[LANES_MAX], void (*fn)(struct later *later));
