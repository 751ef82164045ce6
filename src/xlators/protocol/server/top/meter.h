/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Counts requests by client, user, process and place, but only while `gluster top` asks for them
 * (docs/spec/mortar-monitoring.md).
 *
 *     began_ns = top_meter_begin(meter);
 *     ret = serve(...);
 *     if (top_meter_is_on(meter))
 *         top_meter_count(meter, &(struct top_request){ call, op, args, began_ns, ret });
 *
 * Time is cut into windows. A question closes the open one if it is about a second old, and gets
 * the latest closed one, so watchers do not disturb each other. */
#pragma once

#include "core/env.h"
#include "graph/dump.h"
#include "graph/fop_call.h"
#include "xlators/protocol/server/top/paths.h"

enum {
    TOP_TERM_MS = 4000, /* a window that nobody has closed by then is dropped, and counting ends */
    TOP_RECORDS_MAX = 4096,
    TOP_CLIENTS_MAX = 1024, /* in a window; further ones are TOP_SEVERAL */
};

struct top_window {
    uint64_t began_ns;
    struct map clients; /* from struct client_label to a number, in order */
    struct map records; /* from struct top_key to struct top_record */
};

struct top_meter {
    _Atomic bool is_on;
    struct fmutex asking; /* over `paths`; before `mutex` */
    struct top_paths paths;
    pthread_mutex_t mutex; /* over the rest; after later_lane.begun_mutex */
    struct top_window window;
    json_t *latest; /* of the previous window, or NULL */
    uint64_t counted, questions;
};

struct top_request {
    const struct call *call;
    enum fop op;
    const void *args;
    uint64_t began_ns; /* 0: before counting began */
    int result;        /* -FOP_LATER: it still waits for a lock */
};

void top_meter_init(struct top_meter *meter, struct xlator *server) nowait;
void top_meter_stop(struct top_meter *meter);
void top_meter_fini(struct top_meter *meter);
void top_meter_dump(struct top_meter *meter, struct dump *dump);

static inline bool top_meter_is_on(const struct top_meter *meter)
{
    return atomic_load_explicit(&meter->is_on, memory_order_relaxed);
}

static inline uint64_t top_meter_begin(const struct top_meter *meter)
{
    return top_meter_is_on(meter) ? env_now_ns() : 0;
}

void top_meter_count(struct top_meter *meter, const struct top_request *request);

/* Answers TOP_REQUEST. Before a window closes, count_waiting must count the requests that still
 * wait for a lock. */
must_check int top_meter_ask(struct top_meter *meter, void (*count_waiting)(struct xlator *server),
                             const json_t *request, json_t *answer);

/* report.c: the reply for a closed window. NULL: no memory. */
json_t *top_window_report(const struct top_window *window, uint64_t ended_ns, size_t rows_max,
                          struct top_paths *paths);
/* Its records, folded; the caller's. NULL: no memory. */
struct top_record *top_window_fold(const struct top_window *window, size_t limit, size_t *ret_count)
    nowait;
