/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds out by measurement whether an optimization pays. Transfers use the faster of two methods,
 * and now and then a few of them try the other one.
 *
 *     const bool is_optimized = trial_begin(&trial, flow, bytes);
 *     ret = is_optimized ? relay(...) : send_to_each(...);
 *     trial_end(&trial, flow, bytes, ret == 0);
 */
#pragma once

#include "core/flow_window.h"

/* Time is counted only while transfers run. */
struct trial {
    struct flow_window window; /* keeps short what has to finish between two phases */
    pthread_mutex_t mutex;     /* protects the rest */
    struct fcond drained;
    _Atomic bool pays;
    bool is_trying; /* this phase uses the method that has been slower */
    unsigned running;
    uint64_t begun_bytes, failed_bytes, busy_ns, counted_ns; /* of this phase */
    uint64_t length_ns;                                      /* of an ordinary phase */
    double usual_rate;                                       /* in the latest one, bytes per ns */
};

void trial_init(struct trial *trial) nowait;
/* Returns whether to use the optimization. May wait for earlier transfers. */
bool trial_begin(struct trial *trial, uint64_t flow, uint32_t bytes);
void trial_end(struct trial *trial, uint64_t flow, uint32_t bytes, bool has_succeeded) nowait;
