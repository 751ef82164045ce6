/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which recovery points a secondary keeps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mgmt/features/georep/points/points.h"

#define HOUR_S 3600LL
#define DAY_S (24 * HOUR_S)
#define START_S (20000 * DAY_S + 7)

static struct age_log ages;
static int64_t error_s; /* of the secondary's clock */

static void point_add(json_t *points, json_int_t true_s, int failures)
{
    const json_int_t now_s = true_s + error_s;
    const struct age_reading now = { .wall_s = now_s, .steady_s = true_s - START_S };

    if (json_array_size(points) == 0)
        age_log_begin(&ages, now_s, &now);
    age_log_advance(&ages, &now);
    json_array_append_new(points, json_pack("{s:I, s:i, s:b}", "taken", now_s, "failures", failures,
                                            "holds-deletes", false));
    json_auto_t *all = json_copy(points);
    for (size_t i = json_array_size(all); i-- > 0;)
        if (geo_point_has_expired(all, i, &ages, now_s, 14 * DAY_S))
            json_array_remove(points, i);
}

/* Of the newest point at that time; 0: it is gone. */
static int64_t taken_before(const json_t *points, int64_t time_s)
{
    for (size_t i = json_array_size(points); i-- > 0;)
        if (field_number(json_array_get(points, i), "taken") < time_s)
            return field_number(json_array_get(points, i), "taken");
    return 0;
}

static void each_day_and_hour_outlasts_a_flood(void **state)
{
    json_auto_t *points = json_array();
    const int64_t end_s = START_S + 16 * DAY_S, step_s = 1200;

    (void)state;
    for (int64_t now_s = START_S; now_s < end_s + 1000; now_s += now_s < end_s ? step_s : 1)
        point_add(points, now_s, 0);
    for (int day = 0; day < 14; day++)
        assert_int_equal(taken_before(points, end_s - day * DAY_S), end_s - day * DAY_S - step_s);
    for (int hour = 0; hour < 24; hour++)
        assert_int_equal(taken_before(points, end_s - hour * HOUR_S),
                         end_s - hour * HOUR_S - step_s);
    assert_int_equal(taken_before(points, end_s - 15 * DAY_S), 0);
    assert_in_range(json_array_size(points), 14 + 23, 14 + 24 + 60);
}

static void a_point_ages_from_its_replacement_by_a_complete_one(void **state)
{
    json_auto_t *points = json_array();

    (void)state;
    for (int day = 0; day <= 44; day++)
        point_add(points, START_S + day * DAY_S, day > 0 && day < 30);
    assert_int_equal(taken_before(points, START_S + 20 * DAY_S), START_S);
    point_add(points, START_S + 45 * DAY_S, 0);
    assert_int_equal(taken_before(points, START_S + 20 * DAY_S), 0);
}

static void a_wrong_clock_neither_expires_nor_keeps_points(void **state)
{
    (void)state;
    for (int64_t wrong_s = -30 * DAY_S; wrong_s <= 30 * DAY_S; wrong_s += 60 * DAY_S) {
        json_auto_t *points = json_array();
        for (int day = 0; day < 40; day++) {
            error_s = day == 10 ? wrong_s : 0;
            point_add(points, START_S + day * DAY_S, 0);
            assert_int_equal(json_array_size(points), MIN(day + 1, 16));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_day_and_hour_outlasts_a_flood),
        cmocka_unit_test(a_point_ages_from_its_replacement_by_a_complete_one),
        cmocka_unit_test(a_wrong_clock_neither_expires_nor_keeps_points),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
