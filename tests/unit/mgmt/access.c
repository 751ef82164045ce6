/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume's lists of hosts, and the rules that follow from them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "mgmt/config/records/access.h"

static void a_list_that_admits_any_host_is_open(void **state)
{
    static const char *const open[] = {
        "*", "all", "ALL", "a,*", "*.*.*.*", "*:*", "0.0.0.0/0", "::/0", "!192.0.2.1", "/d(a|*)",
    };
    static const char *const closed[] = {
        "", "none", "localhost", "192.0.2.*", "10.0.0.0/8,allan", "10.0.0.0/20", "/d(a|b)",
    };

    (void)state;
    assert_true(host_list_is_open(NULL));
    for (size_t i = 0; i < ARRAY_SIZE(open); i++)
        if (!host_list_is_open(open[i]))
            fail_msg("%s counts as closed", open[i]);
    for (size_t i = 0; i < ARRAY_SIZE(closed); i++)
        if (host_list_is_open(closed[i]))
            fail_msg("%s counts as open", closed[i]);
}

static void items_are_compared_whole_and_in_any_case(void **state)
{
    (void)state;
    assert_true(host_list_has("a,,Web1,192.0.2.10", "web1"));
    assert_true(host_list_has("a,,Web1,192.0.2.10", "192.0.2.10"));
    assert_false(host_list_has("a,,Web1,192.0.2.10", "192.0.2.1"));
    assert_false(host_list_has("a,,Web1,192.0.2.10", ""));
    assert_false(host_list_has("/d(a)", "a"));
    assert_false(host_list_has(NULL, "a"));
}

static void a_host_is_added_once_and_replaces_none(void **state)
{
    AUTO_FREE char *list = strdup("none"), *unset = NULL;

    (void)state;
    assert_int_equal(host_list_add(&list, "a"), 0);
    assert_int_equal(host_list_add(&list, "b"), 0);
    assert_int_equal(host_list_add(&list, "A"), 0);
    assert_string_equal(list, "a,b");
    assert_int_equal(host_list_add(&unset, "a"), 0);
    assert_string_equal(unset, "a");
}

/* An empty value would unset the option, and an unset auth.allow admits everybody. */
static void dropping_the_last_host_leaves_none(void **state)
{
    AUTO_FREE char *list = strdup("a,ab,A,/d(a|b)");

    (void)state;
    assert_int_equal(host_list_drop(&list, "a"), 0);
    assert_string_equal(list, "ab,/d(a|b)");
    assert_int_equal(host_list_drop(&list, "absent"), 0);
    assert_int_equal(host_list_drop(&list, "/d(a|b)"), 0);
    assert_string_equal(list, "ab");
    assert_int_equal(host_list_drop(&list, "ab"), 0);
    assert_string_equal(list, "none");
}

static void the_shown_items_leave_out_none(void **state)
{
    json_auto_t *items = host_list_items(",a,none,b,"), *expected = json_pack("[s, s]", "a", "b");
    json_auto_t *no_items = host_list_items(NULL), *empty = json_array();

    (void)state;
    assert_true(json_equal(items, expected));
    assert_true(json_equal(no_items, empty));
}

static struct volume *closed_volume(void)
{
    struct volume *volume = volume_new("v");

    assert_non_null(volume_add_brick(volume, "server1", "/b"));
    assert_int_equal(access_close(volume), 0);
    return volume;
}

static void an_older_volume_is_open_until_it_is_closed(void **state)
{
    AUTO(volume) older = volume_new("v");
    AUTO(volume) closed = closed_volume();

    (void)state;
    assert_false(access_is_decided(older));
    assert_string_equal(access_rules(older, NULL).allow, "*");
    assert_true(access_rules(older, NULL).admits_any_user);
    assert_true(access_is_decided(closed));
    assert_string_equal(access_rules(closed, NULL).allow, "localhost");
    assert_string_equal(access_rules(closed, NULL).any_user, "none");
    assert_false(access_rules(closed, NULL).admits_any_user);
}

static void nfs_clients_check(const struct volume *volume, const char *expected)
{
    AUTO(config) config = config_new();
    AUTO_FREE char *clients = access_nfs_clients(config, volume);

    assert_string_equal(clients, expected);
}

static void nfs_admits_the_servers_and_the_hosts_of_the_whole_volume(void **state)
{
    AUTO(volume) volume = closed_volume();

    (void)state;
    nfs_clients_check(volume, "localhost,server1");
    assert_int_equal(volume_set_option(volume, ALLOW_OPTION, "localhost,a,/d(b|c),10.0.0.0/8"), 0);
    nfs_clients_check(volume, "localhost,server1,a,10.0.0.0/8");
    assert_int_equal(volume_set_option(volume, NFS_ALLOW_OPTION, "own"), 0);
    nfs_clients_check(volume, "own");
}

static void only_the_strictest_or_the_present_value_tightens(void **state)
{
    AUTO(volume) volume = closed_volume();

    (void)state;
    assert_true(access_only_tightens(volume, INSECURE_OPTION, "disable"));
    assert_false(access_only_tightens(volume, INSECURE_OPTION, "on"));
    assert_true(access_only_tightens(volume, ALLOW_OPTION, "localhost"));
    assert_false(access_only_tightens(volume, ALLOW_OPTION, "*"));
    assert_true(access_only_tightens(volume, "server.root-squash", "on"));
    assert_false(access_only_tightens(volume, "server.root-squash", "off"));
    assert_true(access_only_tightens(volume, "performance.write-behind", "off"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_list_that_admits_any_host_is_open),
        cmocka_unit_test(items_are_compared_whole_and_in_any_case),
        cmocka_unit_test(a_host_is_added_once_and_replaces_none),
        cmocka_unit_test(dropping_the_last_host_leaves_none),
        cmocka_unit_test(the_shown_items_leave_out_none),
        cmocka_unit_test(an_older_volume_is_open_until_it_is_closed),
        cmocka_unit_test(nfs_admits_the_servers_and_the_hosts_of_the_whole_volume),
        cmocka_unit_test(only_the_strictest_or_the_present_value_tightens),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
