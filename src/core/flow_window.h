/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bounds the bytes that are in transfer at once, so that a flow (the reads or writes of one file)
 * with a deep queue cannot keep another one waiting.
 *
 *     flow_window_enter(&window, flow, bytes);
 *     ret = transfer(...);
 *     flow_window_leave(&window, flow, bytes);
 */
#pragma once

#include "core/sync.h"

enum {
    FLOW_BUCKETS = 251 /* flows in the same bucket share one allowance */
};

struct flow_window {
    pthread_mutex_t mutex;
    TAILQ_HEAD(, flow_waiter) waiters;
    uint32_t total_bytes, flow_bytes[FLOW_BUCKETS];
};

void flow_window_init(struct flow_window *window) nowait;
/* The transfers of a flow enter in the order of their arrival. */
void flow_window_enter(struct flow_window *window, uint64_t flow, uint32_t bytes);
void flow_window_leave(struct flow_window *window, uint64_t flow, uint32_t bytes) nowait;
