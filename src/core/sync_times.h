/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How long the latest syncs have taken. */
#pragma once

#include "core/env.h"

enum {
    SYNC_TIMES_KEPT = 31
};
#define SYNC_SLOW_NS (100 * NS_PER_MS)

/* Begins as zeros. Any thread may use it. */
struct sync_times {
    _Atomic uint64_t ns[SYNC_TIMES_KEPT], count;
    _Atomic uint64_t slow_at_ns; /* when a sync of at least SYNC_SLOW_NS last ended */
};

/* Of every env_fsync in this process. */
extern struct sync_times process_sync_times;

/* A sync has just ended. Returns whether it was slow. */
bool sync_times_add(struct sync_times *times, uint64_t began_ns) nowait;
/* Of at most so many of the latest. 0: there are none. */
uint64_t sync_times_median_ns(const struct sync_times *times, unsigned latest) nowait;
