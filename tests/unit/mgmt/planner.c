/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The placement planner on known pools, on random ones, and against an exhaustive search. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/features/placement/planner.h"

#define GIB (1ULL << 30)

static struct plan_input input;
static struct placement_plan plan;
static unsigned short seed[3] = { 1, 2, 3 };

static unsigned below(unsigned bound)
{
    return (unsigned)nrand48(seed) % bound;
}

static void disk_add(uint64_t gib, unsigned zone)
{
    input.disks[input.disk_count++] = (struct plan_disk){ gib * GIB, zone, true };
}

static void pool_begin(unsigned width, unsigned arbiters, unsigned zone_max, unsigned servers)
{
    input = (struct plan_input){ .width = width, .arbiters = arbiters, .zone_max = zone_max };
    for (unsigned i = 0; i < servers; i++)
        disk_add(900, i);
}

/* Checks the rules, and makes the plan's sets the present ones. */
static void plan_apply(void)
{
    uint64_t loads[DISKS_MAX] = { 0 }, sum = 0;

    assert_int_equal(planner_run(&input, &plan), 0);
    for (unsigned i = 0; i < input.set_count; i++)
        assert_memory_equal(plan.sets[i].disks, input.sets[i].disks, sizeof(plan.sets[i].disks));
    input.set_count = 0;
    for (const struct plan_set *set = plan.sets; set < plan.sets + plan.set_count; set++) {
        unsigned zones[DISKS_MAX] = { 0 }, disks[DISKS_MAX] = { 0 };
        if (!set->share)
            continue;
        for (unsigned i = 0; i < input.width; i++) {
            const unsigned disk = set->disks[i];
            assert_true(input.disks[disk].is_usable);
            assert_int_equal(++disks[disk], 1);
            assert_true(++zones[input.disks[disk].zone] <= input.zone_max);
            loads[disk] += i < input.width - input.arbiters ? set->share : 0;
            assert_true(loads[disk] <= input.disks[disk].bytes);
        }
        sum += set->share;
        input.sets[input.set_count++] = *set;
    }
    assert_in_range(plan.after, sum, sum + plan.set_count);
}

static void a_fourth_server_adds_a_third(void **state)
{
    (void)state;
    pool_begin(3, 0, 1, 3);
    plan_apply();
    assert_int_equal(plan.set_count, 1);
    disk_add(900, 3);
    plan_apply();
    assert_int_equal(plan.set_count, 4);
    for (unsigned i = 0; i < 4; i++)
        assert_in_range(plan.sets[i].share, 299 * GIB, 301 * GIB);
    input.disks[3].is_usable = false;
    plan_apply();
    assert_int_equal(input.set_count, 1);
    assert_int_equal(plan.sets[0].share, 900 * GIB);
}

static void nearly_equal_disks_need_few_sets(void **state)
{
    (void)state;
    pool_begin(3, 0, 1, 0);
    for (unsigned i = 0; i < 6; i++)
        disk_add(900 + i, i);
    plan_apply();
    assert_int_equal(plan.set_count, 2);
}

static void a_large_pool_uses_one_more_disk(void **state)
{
    (void)state;
    pool_begin(3, 0, 1, 24);
    plan_apply();
    disk_add(900, 0);
    plan_apply();
    assert_true(plan.after > plan.before);
}

static void arbiters_rotate(void **state)
{
    unsigned arbiters = 0;

    (void)state;
    pool_begin(3, 1, 1, 3);
    plan_apply();
    assert_in_range(plan.after, 1349 * GIB, 1350 * GIB);
    for (unsigned i = 0; i < plan.set_count; i++)
        arbiters |= 1U << plan.sets[i].disks[2];
    assert_int_equal(arbiters, 7);
}

static void too_few_zones_or_bytes_are_refused(void **state)
{
    (void)state;
    pool_begin(3, 0, 1, 2);
    disk_add(900, 0);
    assert_int_equal(planner_run(&input, &plan), -EDOM);
    pool_begin(3, 0, 1, 6);
    input.wanted = 1801 * GIB;
    assert_int_equal(planner_run(&input, &plan), -ENOSPC);
    input.wanted = 100 * GIB;
    plan_apply();
    assert_int_equal(plan.set_count, 1);
    assert_int_equal(plan.after, input.wanted);
}

static void random_pools_obey_the_rules_as_they_change(void **state)
{
    static const unsigned shapes[][3] = { { 1, 0, 1 }, { 2, 0, 1 }, { 3, 0, 1 },
                                          { 3, 1, 1 }, { 6, 0, 2 }, { 11, 0, 3 } };

    (void)state;
    for (unsigned round = 0; round < 300; round++) {
        const unsigned *shape = shapes[below(ARRAY_SIZE(shapes))], zones = shape[0] + below(5);
        pool_begin(shape[0], shape[1], shape[2], shape[0]);
        input.wanted = below(4) ? 0 : (1 + below(800)) * GIB;
        for (unsigned step = 0; step < 8; step++) {
            const bool drains = step > 0 && below(3) == 0;
            if (drains)
                input.disks[shape[0] + below(input.disk_count - shape[0])].is_usable = false;
            for (unsigned i = drains ? 0 : 1 + below(3); i > 0; i--)
                disk_add(100 + below(4000), below(zones));
            plan_apply();
            assert_true(drains || plan.after >= plan.before);
            assert_true(plan.after >= input.wanted / 100 * 99);
            assert_true(input.set_count <= 2 * input.disk_count);
            plan_apply();
            assert_true(!plan.has_changes || plan.after > plan.before);
        }
    }
}

/* The most sets of 1 GiB that fit, among those whose bit mask of disks is at least `mask`. */
static unsigned search(unsigned *left, unsigned mask)
{
    unsigned best = 0;

    for (; mask < 1U << input.disk_count; mask++) {
        unsigned zones[8] = { 0 }, rest[8];
        bool fits = (unsigned)__builtin_popcount(mask) == input.width;
        for (unsigned i = 0; fits && i < input.disk_count; i++) {
            const unsigned takes = mask >> i & 1;
            fits = !takes || (left[i] && ++zones[input.disks[i].zone] <= input.zone_max);
            rest[i] = left[i] - takes;
        }
        const unsigned found = fits ? 1 + search(rest, mask) : 0;
        best = MAX(best, found);
    }
    return best;
}

static void capacity_is_near_that_of_an_exhaustive_search(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 200; round++) {
        unsigned left[5];
        pool_begin(2 + below(3), 0, 1 + below(2), 0);
        for (unsigned i = 0; i < ARRAY_SIZE(left); i++) {
            left[i] = 1 + below(6);
            disk_add(left[i], below(5));
            const unsigned best = search(left, 1);
            if (best == 0) {
                assert_int_equal(planner_run(&input, &plan), -EDOM);
                continue;
            }
            plan_apply();
            assert_true(plan.after >= best * GIB / 1000 * 949);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fourth_server_adds_a_third),
        cmocka_unit_test(nearly_equal_disks_need_few_sets),
        cmocka_unit_test(a_large_pool_uses_one_more_disk),
        cmocka_unit_test(arbiters_rotate),
        cmocka_unit_test(too_few_zones_or_bytes_are_refused),
        cmocka_unit_test(random_pools_obey_the_rules_as_they_change),
        cmocka_unit_test(capacity_is_near_that_of_an_exhaustive_search),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
