/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/read_speeds.h"

#include <float.h>

enum {
    HISTORY_BYTES = 4 << 20,
    SLOW_FACTOR = 3,
    PROBE_BYTES = 256 << 10,
    PROBE_SPACING = 100, /* a slow brick is tried again after so many times a probe's duration */
};
#define PROBE_INTERVAL_MAX_NS (10.0 * NS_PER_S)

void read_speeds_init(struct read_speeds *speeds)
{
    *speeds = (struct read_speeds){ 0 };
    pthread_mutex_init(&speeds->mutex, NULL);
}

/* Nanoseconds for a byte; 0 if that is unknown. */
static double cost_of(const struct read_speed *speed)
{
    return speed->bytes ? (double)(speed->ns + 1) / (double)speed->bytes : 0;
}

static bool needs_probe(const struct read_speed *speed, uint64_t now_ns)
{
    const double interval_ns = cost_of(speed) * PROBE_BYTES * PROBE_SPACING;

    return !speed->queued_bytes &&
           (double)(now_ns - speed->changed_ns) >= MIN(interval_ns, PROBE_INTERVAL_MAX_NS);
}

/* Never empty. A brick of unknown speed is among them only if all are. */
static brick_set fast_ones(const struct read_speeds *speeds, brick_set sources)
{
    double best = DBL_MAX;
    brick_set fast = 0;

    for_each_brick(i, sources)
        best = MIN(best, cost_of(&speeds->bricks[i]) ?: DBL_MAX);
    for_each_brick(i, sources)
        if (speeds->bricks[i].bytes && cost_of(&speeds->bricks[i]) / SLOW_FACTOR <= best)
            fast |= BRICK_BIT(i);
    return fast ?: sources;
}

/* One brick replaces a slow one. With several, that file would get more of a link than others. */
static brick_set candidates_of(brick_set fast, brick_set preferred)
{
    if (!preferred || (fast & preferred))
        return fast & preferred ?: fast;
    return BRICK_BIT(bricks_first(fast & ~(BRICK_BIT(bricks_first(preferred)) - 1) ?: fast));
}

static unsigned choose_locked(struct read_speeds *speeds, brick_set sources, brick_set preferred,
                              uint64_t flow, uint32_t bytes)
{
    const brick_set fast = fast_ones(speeds, sources);
    unsigned chosen = bricks_first(fast);
    double earliest = DBL_MAX;

    for_each_brick(i, sources & ~fast) {
        if (needs_probe(&speeds->bricks[i], env_now_ns())) {
            speeds->bricks[i].bytes = speeds->bricks[i].ns = 0;
            return i;
        }
    }
    for_each_brick(i, candidates_of(fast, preferred)) {
        const struct read_speed *speed = &speeds->bricks[i];
        /* Flows take turns on a connection, so the others' bytes count for little. */
        const uint64_t ahead = speed->flow_bytes[flow % FLOW_BUCKETS] + speed->queued_bytes / 8;
        const double finish = (double)(ahead + bytes) * (cost_of(speed) ?: 1);
        if (finish < earliest) {
            earliest = finish;
            chosen = i;
        }
    }
    return chosen;
}

unsigned read_speeds_begin(struct read_speeds *speeds, brick_set sources, brick_set preferred,
                           uint64_t flow, uint32_t bytes)
{
    HOLD(&speeds->mutex);
    const unsigned brick = choose_locked(speeds, sources, preferred, flow, bytes);
    struct read_speed *speed = &speeds->bricks[brick];

    if (!speed->queued_bytes)
        speed->changed_ns = env_now_ns();
    speed->queued_bytes += bytes;
    speed->flow_bytes[flow % FLOW_BUCKETS] += bytes;
    return brick;
}

void read_speeds_end(struct read_speeds *speeds, unsigned brick, uint64_t flow, uint32_t bytes,
                     uint32_t delivered_bytes)
{
    struct read_speed *speed = &speeds->bricks[brick];

    HOLD(&speeds->mutex);
    const uint64_t now_ns = env_now_ns();
    assert(speed->queued_bytes >= bytes);
    speed->queued_bytes -= bytes;
    speed->flow_bytes[flow % FLOW_BUCKETS] -= bytes;
    speed->bytes += MAX(delivered_bytes, 1u); /* a brick that fails counts as slow */
    speed->ns += now_ns - speed->changed_ns;
    speed->changed_ns = now_ns;
    if (speed->bytes > HISTORY_BYTES) {
        speed->bytes /= 2;
        speed->ns /= 2;
    }
}
