/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The counters of the pool's bricks, from which the charts are made. */
#pragma once

#include "mgmt/glusterd.h"

enum traffic_counter {
    TRAFFIC_READ_BYTES,
    TRAFFIC_WRITTEN_BYTES,
    /* For each class of operations, their number and then their total time in nanoseconds. */
    TRAFFIC_READS,
    TRAFFIC_READ_NS,
    TRAFFIC_WRITES,
    TRAFFIC_WRITE_NS,
    TRAFFIC_OTHERS,
    TRAFFIC_OTHER_NS,
    TRAFFIC_COUNTERS
};

/* {VOLUME: {BRICK-PROCESS: [a number for each counter]}} of the bricks that reply within a second.
 * NULL: out of memory. */
json_t *traffic_collect(struct glusterd *glusterd);
/* Adds what a volume's bricks have counted between two collections to sums. Returns false if no
 * brick is in both. */
bool traffic_between(const json_t *before, const json_t *now, const char *volume,
                     double sums[TRAFFIC_COUNTERS]) nowait;

/* The step "traffic": the same for this server's bricks, as "volumes". */
command_fn traffic_here;
