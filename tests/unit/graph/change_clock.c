/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The change clock, with keys that share a slot. */
#include "graph/change_clock.h"

#include "../features/fixture.h"

enum {
    KEYS = 3,
    TICKS = 5,
    SEQUENCES = 243, /* KEYS to the power of TICKS */
};

static void no_sequence_of_ticks_hides_a_change(void)
{
    static struct change_clock clock;
    uint64_t changed[KEYS] = { 0 };

    for (unsigned sequence = 0; sequence < SEQUENCES; sequence++)
        for (unsigned i = 0, digits = sequence; i < TICKS; i++, digits /= KEYS) {
            change_clock_tick(&clock, digits % KEYS * CHANGE_CLOCK_SLOTS);
            changed[digits % KEYS] = clock.now;
            for (unsigned key = 0; key < KEYS; key++)
                check(!changed[key] ||
                      !change_clock_is_quiet(&clock, key * CHANGE_CLOCK_SLOTS, changed[key] - 1));
        }
}

static void changes_of_one_other_key_leave_a_key_quiet(void)
{
    static struct change_clock clock;

    change_clock_tick(&clock, 1);
    const uint64_t began = clock.now;
    change_clock_tick(&clock, 1 + CHANGE_CLOCK_SLOTS);
    change_clock_tick(&clock, 1 + CHANGE_CLOCK_SLOTS);
    check(change_clock_is_quiet(&clock, 1, began));
}

static const struct fiber_case cases[] = {
    FIBER_CASE(no_sequence_of_ticks_hides_a_change, SIM_ONLY),
    FIBER_CASE(changes_of_one_other_key_leave_a_key_quiet, SIM_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
