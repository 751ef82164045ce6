/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Tells whether something changed while a request was in flight, in constant memory. Keys share
 * slots, so the answer can be a false "yes" but never a false "no". The user provides the lock.
 *
 *     uint64_t began = clock->now;
 *     ...                                             // read the object, without the lock
 *     if (change_clock_is_quiet(clock, key, began))   // the result may be cached
 */
#pragma once

#include <assert.h>
#include <stdbool.h>
#include <stdint.h>

enum {
    CHANGE_CLOCK_SLOTS = 1021 /* a prime, because keys are not evenly spread */
};

struct change_clock {
    uint64_t now;
    uint64_t all_changed;
    uint64_t changed[CHANGE_CLOCK_SLOTS];
    uint32_t changing[CHANGE_CLOCK_SLOTS];
};

static inline void change_clock_tick(struct change_clock *clock, uint32_t key)
{
    clock->changed[key % CHANGE_CLOCK_SLOTS] = ++clock->now;
}

static inline void change_clock_tick_all(struct change_clock *clock)
{
    clock->all_changed = ++clock->now;
}

/* The key is not quiet for anybody until change_clock_end. */
static inline void change_clock_begin(struct change_clock *clock, uint32_t key)
{
    clock->changing[key % CHANGE_CLOCK_SLOTS]++;
}

static inline void change_clock_end(struct change_clock *clock, uint32_t key)
{
    assert(clock->changing[key % CHANGE_CLOCK_SLOTS] > 0);
    clock->changing[key % CHANGE_CLOCK_SLOTS]--;
    change_clock_tick(clock, key);
}

static inline bool change_clock_is_quiet(const struct change_clock *clock, uint32_t key,
                                         uint64_t since)
{
    uint32_t slot = key % CHANGE_CLOCK_SLOTS;

    return !clock->changing[slot] && clock->changed[slot] <= since && clock->all_changed <= since;
}
