/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When the leader sidelines a brick, and when it takes the brick back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "mgmt/features/slow/sideline.h"
#include "rpc/json_fields.h"

enum {
    NOW_S = 2000000000
};

static bool is_busy, has_glusterfs_clients;

/* The first brick has been slow for 31 s. `changes` is JSON for the brick with that index. */
static enum sideline_state decide(struct sideline_record record, unsigned index,
                                  const char *changes)
{
    json_auto_t *set = json_pack("{s:b, s:[]}", "available", true, "bricks");
    const json_t *bricks = json_object_get(set, "bricks");

    for (int i = 0; i < 3; i++)
        field_append(set, "bricks",
                     json_pack("{s:s, s:s, s:b, s:i, s:i, s:i, s:i}", "role", "data", "state", "up",
                               "filled", true, "pending", 0, "split-brain", 0, "sync-us",
                               i ? 20000 : 200000, "sync-slow-ms", i ? 0 : 31000));
    assert_int_equal(json_object_update_new(json_array_get(bricks, index),
                                            json_loads(changes, 0, NULL)),
                     0);
    const struct sideline_case at = {
        set, json_array_get(bricks, 0), true, is_busy, NOW_S, has_glusterfs_clients,
    };
    return sideline_decide(&at, record).state;
}

static void only_a_whole_set_gives_up_a_lastingly_slow_brick(void **state)
{
    static const char *const of_peer[] = {
        "{\"sync-us\": 20001}",     "{\"sync-us\": null}",
        "{\"pending\": 1}",         "{\"pending\": null}",
        "{\"filled\": false}",      "{\"state\": \"down\"}",
        "{\"state\": \"unknown\"}", "{\"size\": 1000, \"free\": 19}",
    };
    const struct sideline_record none = { 0 };

    (void)state;
    assert_int_equal(decide(none, 0, "{}"), SIDELINE_OUT);
    assert_int_equal(decide(none, 0, "{\"sync-slow-ms\": 29000}"), SIDELINE_IN);
    assert_int_equal(decide(none, 0, "{\"pending\": 1}"), SIDELINE_IN);
    for (unsigned i = 0; i < ARRAY_SIZE(of_peer); i++)
        assert_int_equal(decide(none, 2, of_peer[i]), SIDELINE_IN);
}

static void a_scrub_or_maintenance_prevents_it(void **state)
{
    (void)state;
    is_busy = true;
    assert_int_equal(decide((struct sideline_record){ 0 }, 0, "{}"), SIDELINE_IN);
    is_busy = false;
}

static void a_glusterfs_client_prevents_and_ends_it(void **state)
{
    static const char *const versions[] = { "0.8", "0.10", "1.0", "glusterfs" };

    (void)state;
    for (unsigned i = 0; i < ARRAY_SIZE(versions); i++) {
        json_auto_t *volume = json_pack("{s:[{s:s}]}", "clients", "version", versions[i]);
        const enum sideline_state expected = i < 3 ? SIDELINE_OUT : SIDELINE_IN;
        has_glusterfs_clients = sideline_has_glusterfs_clients(volume);
        assert_int_equal(decide((struct sideline_record){ 0 }, 0, "{}"), expected);
        assert_int_equal(decide((struct sideline_record){ SIDELINE_OUT, 1, NOW_S - 1000 }, 0, "{}"),
                         expected);
    }
    has_glusterfs_clients = false;
}

static void each_relapse_doubles_the_wait(void **state)
{
    const struct sideline_record once = { SIDELINE_OUT, 1, NOW_S - 1000 };
    const struct sideline_record thrice = { SIDELINE_OUT, 3, NOW_S - 1000 };

    (void)state;
    assert_int_equal(decide(once, 0, "{\"sync-fast-ms\": 59000}"), SIDELINE_OUT);
    assert_int_equal(decide(once, 0, "{\"sync-fast-ms\": 60000}"), SIDELINE_IN);
    assert_int_equal(decide(thrice, 0, "{\"sync-fast-ms\": 239000}"), SIDELINE_OUT);
    assert_int_equal(decide(thrice, 0, "{\"sync-fast-ms\": 240000}"), SIDELINE_IN);
}

static void a_brick_returns_when_a_peer_fails_or_is_slower(void **state)
{
    const struct sideline_record out = { SIDELINE_OUT, 1, NOW_S - 1000 };

    (void)state;
    assert_int_equal(decide(out, 1, "{\"pending\": 9}"), SIDELINE_OUT);
    assert_int_equal(decide(out, 1, "{\"state\": \"down\"}"), SIDELINE_IN);
    assert_int_equal(decide(out, 0, "{\"filled\": false}"), SIDELINE_IN);
    assert_int_equal(decide(out, 1, "{\"sync-slow-ms\": 31000, \"sync-us\": 900000}"), SIDELINE_IN);
}

static void an_overloaded_disk_stays_in_for_a_week(void **state)
{
    struct sideline_record record = { SIDELINE_OUT, 1, NOW_S - 8 };

    (void)state;
    assert_int_equal(decide(record, 0, "{\"sync-fast-ms\": 5000}"), SIDELINE_TOLERATED);
    record = (struct sideline_record){ SIDELINE_TOLERATED, 1, NOW_S - 6 * 86400 };
    assert_int_equal(decide(record, 0, "{}"), SIDELINE_TOLERATED);
    record.since_s = NOW_S - 8 * 86400;
    assert_int_equal(decide(record, 0, "{}"), SIDELINE_OUT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_whole_set_gives_up_a_lastingly_slow_brick),
        cmocka_unit_test(a_scrub_or_maintenance_prevents_it),
        cmocka_unit_test(a_glusterfs_client_prevents_and_ends_it),
        cmocka_unit_test(each_relapse_doubles_the_wait),
        cmocka_unit_test(a_brick_returns_when_a_peer_fails_or_is_slower),
        cmocka_unit_test(an_overloaded_disk_stays_in_for_a_week),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
