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
#include <stdint.h>

enum {
    CHANGE_CLOCK_SLOTS = 1021 /* a prime, because keys are not evenly spread */
};

struct change_clock {
    uint64_t now;
    uint64_t all_changed;
    struct change_slot {
        uint64_t changed, others_changed; /* `key`, and any other key of this slot */
        uint32_t key, changing;
    } slots[CHANGE_CLOCK_SLOTS];
};

static inline void change_clock_tick(struct change_clock *clock, uint32_t key)
{
    struct change_slot *slot = &clock->slots[key % CHANGE_CLOCK_SLOTS];

    if (slot->key != key)
        slot->others_changed = slot->changed;
    slot->key = key;
    slot->changed = ++clock->now;
}

static inline void change_clock_tick_all(struct change_clock *clock)
{
    clock->all_changed = ++clock->now;
}

/* The key is not quiet for anybody until change_clock_end. */
static inline void change_clock_begin(struct change_clock *clock, uint32_t key)
{
    clock->slots[key % CHANGE_CLOCK_SLOTS].changing++;
}

static inline void change_clock_end(struct change_clock *clock, uint32_t key)
{
    assert(clock->slots[key % CHANGE_CLOCK_SLOTS].changing > 0);
    clock->slots[key % CHANGE_CLOCK_SLOTS].changing--;
    change_clock_tick(clock, key);
}

static inline bool change_clock_is_quiet(const struct change_clock *clock, uint32_t key,
                                         uint64_t since)
{
    const struct change_slot *slot = &clock->slots[key % CHANGE_CLOCK_SLOTS];
    const uint64_t changed = slot->key == key ? slot->changed : slot->others_changed;

    return !slot->changing && changed <= since && clock->all_changed <= since;
}
