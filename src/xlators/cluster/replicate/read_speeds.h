/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How fast each brick has delivered large reads to this client, and which should get the next. */
#pragma once

#include "cluster/cluster.h"
#include "core/flow_window.h"

struct read_speeds {
    pthread_mutex_t mutex;
    struct read_speed {
        uint64_t queued_bytes;
        uint32_t flow_bytes[FLOW_BUCKETS]; /* the same, by flow */
        uint64_t bytes, ns;  /* recent deliveries, and the time for which the brick had work */
        uint64_t changed_ns; /* of the latest delivery, or when the brick got work again */
    } bricks[CLUSTER_BRICKS_MAX];
};

void read_speeds_init(struct read_speeds *speeds) nowait;
/* Chooses the source that should finish first, and counts the bytes as queued there. A preferred
 * one is chosen unless it is much slower than another. */
unsigned read_speeds_begin(struct read_speeds *speeds, brick_set sources, brick_set preferred,
                           uint64_t flow, uint32_t bytes) nowait;
void read_speeds_end(struct read_speeds *speeds, unsigned brick, uint64_t flow, uint32_t bytes,
                     uint32_t delivered_bytes) nowait;
