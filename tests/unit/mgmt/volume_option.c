/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Texts are those of spec/cli.md 7, as the genuine 10.3 prints them. */
#include <errno.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "graph/registry.h"
#include "graph/xlator.h"
#include "mgmt/config/volume_option.h"

struct pool {
    struct config *config;
    struct volume *one, *copies;
};

static struct volume *make_volume(struct config *config, const char *name, unsigned bricks)
{
    struct volume *volume = volume_new(name);

    for (unsigned i = 0; i < bricks; i++) {
        char path[32];
        snprintf(path, sizeof(path), "/data/b%u", i);
        assert_non_null(volume_add_brick(volume, "10.0.0.1", path));
    }
    assert_int_equal(config_put_volume(config, volume), 0);
    return volume;
}

static int set_up(void **state)
{
    static struct pool pool;

    pool.config = config_new();
    pool.one = make_volume(pool.config, "one", 1);
    pool.copies = make_volume(pool.config, "copies", 3);
    pool.copies->type = VOLUME_REPLICATE;
    pool.copies->replica = 3;
    *state = &pool;
    return 0;
}

static int tear_down(void **state)
{
    const struct pool *pool = *state;
    config_unref(pool->config);
    return 0;
}

/* --- the table -------------------------------------------------------------------------------- */

static void each_key_is_found_and_says_what_it_is_for(void **state)
{
    const struct volume_option *option;
    unsigned count = 0;

    (void)state;
    for (; (option = volume_option_at(count)) != NULL; count++) {
        assert_string_equal(volume_option_find(option->key)->key, option->key);
        assert_true(strlen(option->help) > 10 && option->op_version > 0 && option->type);
    }
    assert_true(count > 380);
}

static void names_without_domain_are_taken_where_there_is_one(void **state)
{
    (void)state;
    assert_string_equal(volume_option_find("cache-size")->key, "performance.cache-size");
    assert_string_equal(volume_option_find("shard")->key, "features.shard");
    assert_string_equal(volume_option_find("disable")->key, "nfs.disable");
    assert_null(volume_option_find("eager-lock"));
    assert_null(volume_option_find("ssl"));
    assert_null(volume_option_find("nosuch"));
    assert_null(volume_option_find(""));
}

static void each_default_is_a_value_that_is_taken(void **state)
{
    const struct volume_option *option;
    char error[OPTION_ERROR_SIZE];

    (void)state;
    for (unsigned i = 0; (option = volume_option_at(i)) != NULL; i++)
        if (option->fallback && *option->fallback && !strstr(option->fallback, "{{ brick") &&
            option_validate(option->type, option->option, option->fallback, error) < 0)
            fail_msg("%s: %s", option->key, error);
}

static bool is_same_type(const struct volume_option *option, const struct option *theirs)
{
    return theirs->type == option->type->type || theirs->type == OPT_ANY ||
           (theirs->type == OPT_STR && !theirs->values);
}

/* Whether theirs takes the least and the greatest value, and the default. */
static bool takes_all(const struct volume_option *option, const struct option *theirs, char *error)
{
    const struct option *type = option->type;
    double unit = type->type == OPT_TIME ? 1e9 : 1;
    const double bounds[] = { type->min, type->max };
    bool is_bounded = type->min < type->max;

    if (option->fallback && *option->fallback &&
        option_validate(theirs, option->option, option->fallback, error) < 0)
        return false;
    if (theirs->flags & OPTION_CLAMPED)
        return true;
    if (!is_bounded && theirs->min < theirs->max && !isinf(theirs->max)) {
        snprintf(error, OPTION_ERROR_SIZE, "has a limit there");
        return false;
    }
    for (unsigned i = 0; i < 2 && is_bounded; i++) {
        char text[32];
        snprintf(text, sizeof(text), "%.0f", bounds[i] / unit);
        if (option_validate(theirs, option->option, text, error) < 0)
            return false;
    }
    return true;
}

/* What is taken here and refused there leaves a volume whose bricks do not start. */
static bool is_taken_by(const struct volume_option *option, const struct xlator_type *type)
{
    const struct option *theirs = option_find(type->options, option->option);
    char error[OPTION_ERROR_SIZE] = "another type";

    if (!theirs) /* of another system: ignored */
        return strcmp(option->key, "storage.xattr-user-namespace-mode") == 0;
    if (is_same_type(option, theirs) && takes_all(option, theirs, error))
        return true;
    print_error("%s: %s: %s\n", option->key, type->name, error);
    return false;
}

static void each_translator_takes_what_the_table_takes(void **state)
{
    const struct volume_option *option;
    unsigned compared = 0, wrong = 0;

    (void)state;
    for (unsigned i = 0; (option = volume_option_at(i)) != NULL; i++) {
        const struct xlator_type *type;
        const char *reason;
        if (option->option[0] == '!' || option->refused_because || option->ignored_because ||
            registry_find(option->xlator, &type, &reason) < 0)
            continue;
        compared++;
        wrong += !is_taken_by(option, type);
    }
    assert_int_equal(wrong, 0);
    assert_true(compared > 100);
}

/* --- checks ----------------------------------------------------------------------------------- */

struct refusal {
    const char *key, *value, *text;
};

static void assert_answer(const struct pool *pool, const struct volume *volume,
                          const struct refusal *refusal, int ret)
{
    char error[VOLUME_OPTION_ERROR_SIZE] = "";

    assert_int_equal(volume_option_check(pool->config, volume, refusal->key, refusal->value, error),
                     ret);
    assert_string_equal(error, refusal->text);
}

static void assert_refused(const struct pool *pool, const struct volume *volume,
                           const struct refusal *refusal)
{
    assert_answer(pool, volume, refusal, -EINVAL);
}

static void bad_values_are_refused_in_the_known_words(void **state)
{
    static const struct refusal refusals[] = {
        { "performance.cache-size", "5XB",
          "invalid number format \"5XB\" in option \"cache-size\"" },
        { "performance.io-thread-count", "65",
          "'65' in 'option thread-count 65' is out of range [1 - 64]" },
        { "server.root-squash", "maybe",
          "option root-squash maybe: 'maybe' is not a valid boolean value" },
        { "cluster.min-free-inodes", "110%",
          "'110.000000' in 'option min-free-inodes 110%' is out of range [0 - 100]" },
        { "diagnostics.brick-log-level", "LOUD",
          "option log-level LOUD: 'LOUD' is not valid (possible options are DEBUG, WARNING, ERROR, "
          "INFO, CRITICAL, NONE, TRACE.)" },
        { "storage.owner-uid", "-2",
          "'-2' in 'option brick-uid -2' is smaller than minimum value '-1'" },
        { "storage.owner-uid", "4294967296",
          "'4294967296' in 'option brick-uid 4294967296' is greater than maximum value "
          "'4294967294'" },
        { "auth.allow", "bad host",
          "option auth.allow bad host: 'bad host' is not a valid internet-address-list" },
        { "features.bitrot", "on",
          " 'gluster volume set <VOLNAME> features.bitrot' is invalid command. Use 'gluster volume "
          "bitrot <VOLNAME> {enable|disable}' instead." },
        { "cluster.brick-multiplex", "on", "Not a valid option for single volume" },
        { "server.statedump-path", "/no/such/place", "Failed: /no/such/place is not a directory" },
        { "cluster.op-version", "100000",
          "Option \"cluster.op-version\" is not valid for a single volume" },
        { "cluster.subvols-per-directory", "2",
          "subvols-per-directory(2) is greater than the number of subvolumes(1)." },
        { "nfs.nosuch", "1",
          "option : nfs.nosuch does not exist\nDid you mean nfs.acl or ...drc?" },
    };
    const struct pool *pool = *state;

    for (unsigned i = 0; i < ARRAY_SIZE(refusals); i++)
        assert_refused(pool, pool->one, &refusals[i]);
}

static void good_values_are_taken(void **state)
{
    static const struct {
        const char *key, *value;
    } rows[] = {
        { "nfs.disable", "off" },
        { "nfs.ports-insecure", "1" },
        { "auth.allow", "all" },
        { "nfs.rpc-auth-allow", "*" },
        { "auth.allow", "10.88.*,host,10.0.0.0/8" },
        { "performance.cache-size", "64mb" },
        { "user.anything", "two words" },
        { "read-only", "on" },
        { "storage.reserve", "10GB" },
        { "network.ping-timeout", "10" },
        { "auth.reject", "10.9.*" },
    };
    const struct pool *pool = *state;
    char error[VOLUME_OPTION_ERROR_SIZE];

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        if (volume_option_check(pool->config, pool->one, rows[i].key, rows[i].value, error) < 0)
            fail_msg("%s %s: %s", rows[i].key, rows[i].value, error);
}

static void names_to_heal_are_noted_in_another_way_only_before_the_start(void **state)
{
    const struct pool *pool = *state;
    const char *key = "cluster.granular-entry-heal";
    char error[VOLUME_OPTION_ERROR_SIZE];

    assert_int_equal(volume_option_check(pool->config, pool->copies, key, "off", error), 0);
    pool->copies->status = VOLUME_STARTED;
    assert_int_equal(volume_option_check(pool->config, pool->copies, key, "off", error), -EINVAL);
    pool->copies->status = VOLUME_CREATED;
}

/* Told apart from wrong values: profiles go on without them. */
static void what_cannot_be_done_is_refused_unless_it_is_the_default(void **state)
{
    static const struct refusal refusals[] = {
        { "config.gfproxyd", "on",
          "config.gfproxyd cannot be on: thin clients are not in this version" },
        { "cluster.shd-max-threads", "8",
          "Cannot set cluster.shd-max-threads for a non-replicate volume." },
        { "cluster.self-heal-daemon", "on", "Volume one is not of replicate type" },
    };
    const struct pool *pool = *state;
    char error[VOLUME_OPTION_ERROR_SIZE];

    for (unsigned i = 0; i < ARRAY_SIZE(refusals); i++)
        assert_answer(pool, pool->one, &refusals[i], -EOPNOTSUPP);
    assert_int_equal(volume_option_check(pool->config, pool->one, "config.gfproxyd", "no", error),
                     0);
    assert_int_equal(volume_option_check(pool->config, pool->one, "features.shard-block-size",
                                         "64MB", error),
                     0);
}

/* A genuine server may have stored files in blocks: without them, only the first would be read. */
static void files_in_blocks_stay_in_blocks(void **state)
{
    static const struct refusal refusal = {
        "features.shard", "off",
        "features.shard cannot be switched off: large files of volume one are stored in blocks, "
        "and all but the first would be missing",
    };
    const struct pool *pool = *state;

    assert_int_equal(volume_set_option(pool->one, "features.shard", "on"), 0);
    assert_answer(pool, pool->one, &refusal, -EINVAL);
    volume_drop_option(pool->one, "features.shard");
}

/* Its mounts would look for its bricks where they do not listen. */
static void a_running_volume_keeps_its_address_family(void **state)
{
    static const struct refusal refusal = {
        "transport.address-family", "inet6",
        "transport.address-family cannot be set to inet6 while volume one is started: its mounts "
        "would be disconnected. Stop the volume first.",
    };
    const struct pool *pool = *state;
    char error[VOLUME_OPTION_ERROR_SIZE];

    pool->one->status = VOLUME_STARTED;
    assert_refused(pool, pool->one, &refusal);
    assert_int_equal(volume_option_check(pool->config, pool->one, refusal.key, "inet", error), 0);
    pool->one->status = VOLUME_CREATED;
}

/* They call from high ports, which a brick that takes low ones only refuses: the other option is
 * first when this begins, and last when it ends. */
static void clients_are_not_shut_out_by_their_ports(void **state)
{
    static const struct refusal first = {
        "server.allow-insecure", "off",
        "server.allow-insecure off would shut out all clients of volume one: they connect from "
        "ports above 1023. Set client.bind-insecure off first.",
    }, last = {
        "client.bind-insecure", "on",
        "client.bind-insecure on would shut out all clients of volume one: its bricks accept only "
        "ports below 1024. Set server.allow-insecure on first.",
    };
    const struct pool *pool = *state;
    char error[VOLUME_OPTION_ERROR_SIZE];

    assert_refused(pool, pool->one, &first);
    assert_int_equal(volume_set_option(pool->one, last.key, "off"), 0);
    assert_int_equal(volume_option_check(pool->config, pool->one, first.key, "off", error), 0);
    assert_int_equal(volume_option_check(pool->config, pool->one, last.key, "on", error), 0);
    assert_int_equal(volume_set_option(pool->one, first.key, "off"), 0);
    assert_refused(pool, pool->one, &last);
    volume_drop_option(pool->one, first.key);
    volume_drop_option(pool->one, last.key);
}

/* A genuine server wants `volume bitrot` or `volume quota` for some of them. */
static void what_a_genuine_server_left_on_can_be_switched_off(void **state)
{
    static const char *const keys[] = {
        "features.bitrot", "features.trash", "features.worm-file-level",
        "features.cloudsync", "features.enforce-mandatory-lock", "locks.mandatory-locking",
        "changelog.changelog", "geo-replication.indexing", "network.compression",
        "features.quota", "features.inode-quota",
    };
    const struct pool *pool = *state;
    char error[VOLUME_OPTION_ERROR_SIZE];

    for (unsigned i = 0; i < ARRAY_SIZE(keys); i++)
        if (volume_option_check(pool->config, pool->one, keys[i], "off", error) < 0)
            fail_msg("%s: %s", keys[i], error);
}

static void what_is_too_long_is_named_with_its_limit(void **state)
{
    const struct pool *pool = *state;
    struct refusal refusal = {
        "user.long", NULL,
        "option : the value of user.long is too long: it has 65536 bytes, and the limit is 16384",
    };
    char *value = malloc((64 << 10) + 1);

    assert_non_null(value);
    memset(value, 'x', 64 << 10);
    value[64 << 10] = '\0';
    refusal.value = value;
    assert_refused(pool, pool->one, &refusal);
    free(value);
}

static void a_server_of_the_volume_is_never_shut_out(void **state)
{
    static const char *const lists[] = { "*", "10.0.0.1", "10.9.9.9,10.0.*", "10.0.0.0/24" };
    const struct pool *pool = *state;

    for (unsigned i = 0; i < ARRAY_SIZE(lists); i++) {
        char error[VOLUME_OPTION_ERROR_SIZE] = "";
        assert_int_equal(volume_option_check(pool->config, pool->one, "auth.reject", lists[i],
                                             error),
                         -EINVAL);
        assert_non_null(strstr(error, "would shut out 10.0.0.1"));
    }
}

static void every_client_in_a_list_must_be_possible(void **state)
{
    static const char *const keys[] = { "auth.allow", "auth.reject", "nfs.rpc-auth-allow",
                                        "nfs.rpc-auth-reject", "nfs.export-dir" };
    static const struct {
        const char *item;
        int ret;
    } rows[] = {
        { "10.7.0.4", 0 },
        { "10.7.0.0/24", 0 },
        { "10.7.*", 0 },
        { "fd00::7", 0 },
        { "fd00::/64", 0 },
        { "3com-2.example.org.", 0 },
        { "10-7-0-4.example", 0 },
        { "10.7.0.4-10.7.0.9", -EINVAL },
        { "10.7.0.4-9", -EINVAL },
        { "10.7.*-10.8.*", -EINVAL },
        { "10.7.0", -EINVAL },
        { "10.7.0.0/33", -EINVAL },
        { "a;b", -EINVAL },
    };
    const struct pool *pool = *state;
    char error[VOLUME_OPTION_ERROR_SIZE], value[128];

    for (unsigned k = 0; k < ARRAY_SIZE(keys); k++) {
        for (unsigned i = 0; i < ARRAY_SIZE(rows); i++) {
            snprintf(value, sizeof(value), strstr(keys[k], "dir") ? "/a,/b(10.9.9.9|%s)" : "%s",
                     rows[i].item);
            assert_int_equal(volume_option_check(pool->config, pool->one, keys[k], value, error),
                             rows[i].ret);
        }
    }
    assert_true(option_is_address_list("10.7.0.4-9")); /* a stored one still loads */
}

static void texts_that_would_break_a_file_are_refused(void **state)
{
    static const char *const texts[] = { "a\nb", "`id`", "" };
    static const char *const keys[] = { "user.a=b", "user.a b", "user.a\nb" };
    const struct pool *pool = *state;
    char error[VOLUME_OPTION_ERROR_SIZE];

    for (unsigned i = 0; i < ARRAY_SIZE(texts); i++)
        assert_int_equal(volume_option_check(pool->config, pool->one, "user.a", texts[i], error),
                         -EINVAL);
    for (unsigned i = 0; i < ARRAY_SIZE(keys); i++)
        assert_int_equal(volume_option_check(pool->config, pool->one, keys[i], "1", error),
                         -EINVAL);
}

static void the_pool_has_keys_of_its_own(void **state)
{
    const struct pool *pool = *state;
    char error[VOLUME_OPTION_ERROR_SIZE];

    assert_int_equal(volume_option_check(pool->config, NULL, "cluster.server-quorum-ratio", "60",
                                         error),
                     0);
    assert_refused(pool, NULL,
                   &(struct refusal){ "auth.allow", "*",
                                      "Not a valid option for all "
                                      "volumes" });
    assert_refused(pool, NULL,
                   &(struct refusal){ "cluster.max-op-version", "1", "Not a valid option to set" });
    assert_refused(pool, NULL,
                   &(struct refusal){ "cluster.op-version", "100000",
                                      "Required op-version (100000) should not be equal or lower "
                                      "than current cluster op-version (100000)." });
    assert_int_equal(volume_option_check(pool->config, NULL, "cluster.op-version", "90000", error),
                     0);
    assert_int_equal(volume_option_check(pool->config, NULL, "cluster.op-version", "1", error),
                     -EINVAL);
    assert_non_null(strstr(error, "is too low: options that are set need "));
}

/* --- what is in force ------------------------------------------------------------------------- */

static void a_value_comes_from_the_volume_the_pool_or_the_table(void **state)
{
    const struct pool *pool = *state;
    const struct volume_option *size = volume_option_find("performance.md-cache-timeout");
    const struct volume_option *quorum = volume_option_find("cluster.quorum-type");
    const struct volume_option *behind = volume_option_find("performance.write-behind");
    bool is_default;

    assert_string_equal(volume_option_value(pool->config, pool->one, size, &is_default), "1");
    assert_true(is_default);
    assert_int_equal(volume_set_option(pool->one, "performance.md-cache-timeout", "5"), 0);
    assert_string_equal(volume_option_value(pool->config, pool->one, size, &is_default), "5");
    assert_false(is_default);
    assert_string_equal(volume_option_value(pool->config, pool->one, behind, &is_default), "on");
    assert_false(is_default);
    assert_string_equal(volume_option_value(pool->config, pool->one, quorum, &is_default), "none");
    assert_true(is_default);
    assert_string_equal(volume_option_value(pool->config, pool->copies, quorum, &is_default),
                        "auto");
    assert_false(is_default);
}

static void a_wrong_name_is_answered_with_a_near_one(void **state)
{
    char hint[128];

    (void)state;
    volume_option_hint("performance.cache-siz", hint, sizeof(hint));
    assert_string_equal(hint, "performance.cache-size");
    volume_option_hint("cache-siz", hint, sizeof(hint));
    assert_string_equal(hint, "cache-size");
    volume_option_hint("nosuchkey", hint, sizeof(hint));
    assert_string_equal(hint, "io-cache or nl-cache");
    volume_option_hint("nosuch", hint, sizeof(hint));
    assert_string_equal(hint, "anonuid or nfs");
    volume_option_hint("snap-max-hard-limit", hint, sizeof(hint));
    assert_string_equal(hint, "max-hardlinks or nl-cache-limit");
    volume_option_hint("nfs.nosuch", hint, sizeof(hint));
    assert_string_equal(hint, "nfs.acl or ...drc");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_key_is_found_and_says_what_it_is_for),
        cmocka_unit_test(names_without_domain_are_taken_where_there_is_one),
        cmocka_unit_test(each_default_is_a_value_that_is_taken),
        cmocka_unit_test(each_translator_takes_what_the_table_takes),
        cmocka_unit_test(bad_values_are_refused_in_the_known_words),
        cmocka_unit_test(good_values_are_taken),
        cmocka_unit_test(names_to_heal_are_noted_in_another_way_only_before_the_start),
        cmocka_unit_test(what_cannot_be_done_is_refused_unless_it_is_the_default),
        cmocka_unit_test(files_in_blocks_stay_in_blocks),
        cmocka_unit_test(a_running_volume_keeps_its_address_family),
        cmocka_unit_test(clients_are_not_shut_out_by_their_ports),
        cmocka_unit_test(what_a_genuine_server_left_on_can_be_switched_off),
        cmocka_unit_test(what_is_too_long_is_named_with_its_limit),
        cmocka_unit_test(a_server_of_the_volume_is_never_shut_out),
        cmocka_unit_test(every_client_in_a_list_must_be_possible),
        cmocka_unit_test(texts_that_would_break_a_file_are_refused),
        cmocka_unit_test(the_pool_has_keys_of_its_own),
        cmocka_unit_test(a_value_comes_from_the_volume_the_pool_or_the_table),
        cmocka_unit_test(a_wrong_name_is_answered_with_a_near_one),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
