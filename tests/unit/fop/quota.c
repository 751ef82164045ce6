/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which figures of a replica set count. */
#include "fop/quota.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define BLAMES(index) (1u << (QUOTA_BLAMES_SHIFT + (index)))

enum {
    DOWN = -1,
    UNKNOWN = -1,
};

static const struct {
    const char *what;
    size_t set_size;
    int bytes[3];
    unsigned flags[3];
    int usage, unhealed;
} cases[] = {
    { "the fullest", 3, { 5, 6, 5 }, { 0 }, 6, 0 },
    { "a missed deletion", 2, { 1, 9 }, { BLAMES(1) }, 1, 0 },
    { "two are stale", 3, { 2, 2, 4 }, { BLAMES(1), BLAMES(0), BLAMES(0) | BLAMES(1) }, 4, 0 },
    { "both are stale", 3, { 2, 3, DOWN }, { BLAMES(1), BLAMES(0) }, 3, 2 },
    { "only stale data", 3, { 2, DOWN, 0 }, { 0, 0, QUOTA_ARBITER | BLAMES(0) }, 2, 0 },
    { "only the arbiter", 3, { DOWN, DOWN, 0 }, { 0, 0, QUOTA_ARBITER }, UNKNOWN, 0 },
    { "exact figures beat an estimate", 3, { 9, 5, 5 }, { QUOTA_ESTIMATED }, 5, 0 },
    { "unless they are a minority", 3, { 9, 5, DOWN }, { QUOTA_ESTIMATED }, 9, 0 },
    { "only estimates", 2, { 4, 5 }, { QUOTA_ESTIMATED, QUOTA_ESTIMATED }, 5, 0 },
    { "a blamed estimate", 2, { 9, 5 }, { QUOTA_ESTIMATED, BLAMES(0) }, 5, 0 },
    { "one is being filled", 2, { 9, 5 }, { QUOTA_UNFILLED | QUOTA_ESTIMATED }, 5, 0 },
};

static void a_current_replica_counts(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct quota_replies replies = { .set_size = cases[i].set_size };
        struct quota_report usage = { 0 };
        char id[32];
        for (size_t at = 0; at < cases[i].set_size; at++) {
            snprintf(id, sizeof(id), "v-client-%zu", at + QUOTA_BLAME_BITS);
            const struct quota_report report = { .bytes = (uint64_t)cases[i].bytes[at],
                                                 .flags = cases[i].flags[at] };
            if (cases[i].bytes[at] != DOWN)
                quota_replies_add(&replies, id, &report);
        }
        const int found = !quota_replies_usage(&replies, &usage) ? UNKNOWN : (int)usage.bytes;
        if (found != cases[i].usage ||
            (found >= 0 && (int)usage.reserved[QUOTA_BYTES] != cases[i].unhealed))
            fail_msg("%s: %d", cases[i].what, found);
    }
}

static void only_marks_blame(void **state)
{
    (void)state;
    assert_int_equal(quota_mark_bit("trusted.afr.my-client-7-client-18"), 4);
    assert_int_equal(quota_mark_bit("trusted.afr.dirty"), 0);
    assert_int_equal(quota_mark_bit("user.v-client-1"), 0);
    assert_int_equal(quota_replica_bit("v-ta-2"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(a_current_replica_counts),
                                        cmocka_unit_test(only_marks_blame) };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
