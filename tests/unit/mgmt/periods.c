/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A daily schedule under wrong clocks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "mgmt/features/snapshots/periods.h"

#define HOUR_S 3600LL
#define DAY_S (24 * HOUR_S)
#define START_S (20000 * DAY_S)

enum {
    KEEP = 7,
    ROOM = 32,
};

struct pool {
    int64_t true_s;
    int64_t taken_s[ROOM], true_taken_s[ROOM];
    size_t count, total;
};

static struct periods periods_of(const struct pool *pool)
{
    return (struct periods){ DAY_S, 0, START_S - 100 * DAY_S, pool->taken_s, pool->count };
}

/* Whatever goes, a snapshot as old as the oldest of seven daily ones must stay. */
static void snapshot_take(struct pool *pool, int64_t now_s)
{
    assert_true(pool->count < ROOM);
    pool->taken_s[pool->count] = now_s;
    pool->true_taken_s[pool->count++] = pool->true_s;
    pool->total++;
    const struct periods periods = periods_of(pool);
    const size_t gone = pool->count - MIN(pool->count, periods_kept(&periods, KEEP));
    assert_true(!gone || pool->true_s - pool->true_taken_s[gone] >= (KEEP - 1) * DAY_S);
    pool->count -= gone;
    memmove(pool->taken_s, pool->taken_s + gone, pool->count * sizeof(int64_t));
    memmove(pool->true_taken_s, pool->true_taken_s + gone, pool->count * sizeof(int64_t));
}

/* Returns the number of new snapshots. */
static size_t run(struct pool *pool, int hours, int64_t error_s)
{
    const size_t before = pool->total;

    for (; hours > 0; hours--, pool->true_s += HOUR_S) {
        const struct periods periods = periods_of(pool);
        if (periods_is_due(&periods, pool->true_s + error_s))
            snapshot_take(pool, pool->true_s + error_s);
    }
    return pool->total - before;
}

static struct pool pool_at_noon(void)
{
    struct pool pool = { .true_s = START_S };

    assert_int_equal(run(&pool, 10 * 24 + 12, 0), 11);
    assert_int_equal(pool.count, KEEP);
    return pool;
}

static void a_corrected_clock_costs_no_snapshot(void **state)
{
    (void)state;
    for (int64_t error_s = -30 * DAY_S; error_s <= 30 * DAY_S; error_s += 60 * DAY_S) {
        struct pool pool = pool_at_noon();
        assert_int_equal(run(&pool, 1, error_s), 1);
        const struct periods periods = periods_of(&pool);
        assert_int_equal(periods_last(&periods, pool.true_s), START_S + 10 * DAY_S);
        assert_int_equal(run(&pool, 10 * 24, 0), 10);
        assert_int_equal(pool.count, KEEP);
    }
}

static void a_clock_that_stays_wrong_stops_nothing(void **state)
{
    (void)state;
    for (int64_t error_s = -3 * DAY_S; error_s <= 3 * DAY_S; error_s += 6 * DAY_S) {
        struct pool pool = pool_at_noon();
        const struct periods periods = periods_of(&pool);
        assert_true(periods_is_due(&periods, pool.true_s + error_s));
        pool.true_s += 12 * HOUR_S;
        assert_int_equal(run(&pool, 10 * 24, error_s), 10);
        assert_int_equal(pool.count, KEEP);
    }
}

static void leaders_that_alternate_flush_no_history(void **state)
{
    struct pool pool = pool_at_noon();
    size_t taken = 0;

    (void)state;
    for (int election = 0; election < 10; election++)
        taken += run(&pool, 1, election % 2 ? 0 : 30 * DAY_S);
    assert_int_equal(taken, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_corrected_clock_costs_no_snapshot),
        cmocka_unit_test(a_clock_that_stays_wrong_stops_nothing),
        cmocka_unit_test(leaders_that_alternate_flush_no_history),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
