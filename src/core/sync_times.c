/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/sync_times.h"

struct sync_times process_sync_times;

bool sync_times_add(struct sync_times *times, uint64_t began_ns)
{
    const uint64_t now_ns = env_now_ns(), ns = now_ns - began_ns;

    times->ns[times->count++ % SYNC_TIMES_KEPT] = ns;
    if (ns >= SYNC_SLOW_NS)
        times->slow_at_ns = now_ns;
    return ns >= SYNC_SLOW_NS;
}

uint64_t sync_times_median_ns(const struct sync_times *times, unsigned latest)
{
    const uint64_t end = times->count, count = MIN(end, (uint64_t)latest);
    uint64_t sorted[SYNC_TIMES_KEPT] = { 0 };

    assert(latest <= SYNC_TIMES_KEPT);
    for (uint64_t i = 0; i < count; i++) {
        const uint64_t ns = times->ns[(end - 1 - i) % SYNC_TIMES_KEPT];
        uint64_t at = i;
        for (; at > 0 && sorted[at - 1] > ns; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = ns;
    }
    return sorted[count / 2];
}
