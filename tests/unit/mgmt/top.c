/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How `gluster top` joins the bricks' replies, in cases that a small pool does not produce. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mgmt/features/top/top.h"
#include "rpc/json_fields.h"

static json_t *row_of(const char *address, int uid, int pid, int copied, int single)
{
    return json_pack("{s:[s, s, s], s:i, s:i, s:s, s:[i, i, i, i], s:[i, i, i, i, i, i]}", "client",
                     "host", address, "fuse", "uid", uid, "pid", pid, "directory", "/d", "spans", 0,
                     999, 0, 999, "counters", copied, 0, 0, single, 100 * single, 0);
}

static json_t *brick_of(int set, int fragments, json_t *rows)
{
    return json_pack("{s:s, s:s, s:i, s:i, s:i, s:o}", "volume", "v", "server", "s1", "set", set,
                     "fragments", fragments, "ms", 1000, "rows", rows);
}

/* Takes the sources. */
static json_t *merged(json_t *sources)
{
    json_auto_t *owned = sources;

    return top_merge(owned);
}

static const json_t *row_at(const json_t *report, const char *view, size_t index)
{
    return json_array_get(json_object_get(report, view), index);
}

static void reads_add_up_and_fragments_do_not(void **state)
{
    (void)state;
    for (int fragments = 1; fragments <= 2; fragments++) {
        json_auto_t *report = merged(
            json_pack("[o, o]", brick_of(0, fragments, json_pack("[o]", row_of("", 1, 1, 0, 10))),
                      brick_of(0, fragments, json_pack("[o]", row_of("", 1, 1, 0, 10)))));
        assert_int_equal(field_number(row_at(report, "users", 0), "operations"), 20 / fragments);
        assert_int_equal(field_number(row_at(report, "users", 0), "read"), 2000);
    }
}

static void hosts_with_one_name_stay_apart(void **state)
{
    json_auto_t *report = merged(
        json_pack("[o]", brick_of(0, 1,
                                  json_pack("[o, o]", row_of("192.0.2.1", 1, 1, 5, 0),
                                            row_of("192.0.2.2", 1, 1, 9, 0)))));

    (void)state;
    assert_int_equal(field_count(report, "processes"), 2);
    assert_string_equal(field_text(row_at(report, "clients", 0), "client"), "host (192.0.2.2)");
}

static void what_a_mount_does_as_root_counts_for_its_caller(void **state)
{
    json_t *rows = json_pack("[o, o, o]", row_of("", 0, 7, 2, 0), row_of("", 5, 7, 3, 0),
                             row_of("", 0, 8, 1, 0));
    json_auto_t *report = merged(json_pack("[o]", brick_of(0, 1, rows)));

    (void)state;
    assert_int_equal(field_count(report, "processes"), 2);
    assert_int_equal(field_number(row_at(report, "processes", 0), "uid"), 5);
    assert_int_equal(field_number(row_at(report, "processes", 0), "operations"), 5);
}

static void a_view_is_bounded_and_ends_with_the_remainder(void **state)
{
    json_t *rows = json_pack("[o]", row_of("", -1, -1, 1000000, 0));

    (void)state;
    for (int uid = 1; uid <= 10000; uid++)
        json_array_append_new(rows, row_of("", uid, uid, uid, 0));
    json_auto_t *report = merged(json_pack("[o]", brick_of(0, 1, rows)));
    assert_int_equal(field_count(report, "users"), TOP_LIST_MAX + 1);
    assert_int_equal(field_number(row_at(report, "users", 0), "uid"), 10000);
    assert_string_equal(field_text(row_at(report, "users", TOP_LIST_MAX), "user"), "(others)");
}

static void a_running_job_of_a_brick_is_a_row(void **state)
{
    json_t *brick = brick_of(0, 1, json_array());

    (void)state;
    field_put(brick, "jobs",
              json_pack("[{s:s, s:s}, {s:s, s:s}]", "kind", "scrub", "state", "running", "kind",
                        "other", "state", "waiting"));
    json_auto_t *report = merged(json_pack("[o]", brick));
    assert_int_equal(field_count(report, "processes"), 1);
    assert_string_equal(field_text(row_at(report, "processes", 0), "job"), "scrub");
    assert_string_equal(field_text(row_at(report, "processes", 0), "client"), "s1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_add_up_and_fragments_do_not),
        cmocka_unit_test(hosts_with_one_name_stay_apart),
        cmocka_unit_test(what_a_mount_does_as_root_counts_for_its_caller),
        cmocka_unit_test(a_view_is_bounded_and_ends_with_the_remainder),
        cmocka_unit_test(a_running_job_of_a_brick_is_a_row),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
