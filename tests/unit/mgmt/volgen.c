/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The whole text is compared with the genuine 10.3 in tests/mgmt/volgen_genuine.py; here stand the
 * smallest brick of spec/volfile.md 13, and what no genuine one shows. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "graph/registry.h"
#include "graph/volfile.h"
#include "graph/xlator.h"
#include "mgmt/volgen/volgen.h"
#include "mgmt/config/volume_option.h"

static const char client_text[] = "volume V-client-0\n"
                                  "    type protocol/client\n"
                                  "    option send-gids true\n"
                                  "    option strict-locks on\n"
                                  "    option transport.socket.keepalive-count 9\n"
                                  "    option transport.socket.keepalive-interval 2\n"
                                  "    option transport.socket.keepalive-time 20\n"
                                  "    option transport.tcp-user-timeout 0\n"
                                  "    option transport.socket.ssl-enabled off\n"
                                  "    option password secret\n"
                                  "    option username user\n"
                                  "    option transport.address-family inet\n"
                                  "    option transport-type tcp\n"
                                  "    option remote-subvolume /data/b1\n"
                                  "    option remote-host H\n"
                                  "    option ping-timeout 42\n"
                                  "end-volume\n"
                                  "\n"
                                  "volume V-dht\n"
                                  "    type cluster/distribute\n"
                                  "    option force-migration off\n"
                                  "    option lock-migration off\n"
                                  "    subvolumes V-client-0\n"
                                  "end-volume\n";

static int set_up(void **state)
{
    struct config *config = config_new();
    struct volume *volume = volume_new("V");

    assert_non_null(config);
    assert_non_null(volume);
    volume->transport = TRANSPORT_TCP_RDMA; /* clients use TCP unless they ask for RDMA */
    volume->username = strdup("user");
    volume->password = strdup("secret");
    assert_non_null(volume_add_brick(volume, "H", "/data/b1"));
    assert_int_equal(config_put_volume(config, volume), 0);
    *state = config;
    return 0;
}

static int tear_down(void **state)
{
    config_unref(*state);
    return 0;
}

static struct volume *volume_of(void **state)
{
    const struct config *config = *state;
    return config->volumes[0];
}

/* A file that does not parse leaves a brick that does not start. */
static struct volfile *parse(const char *text)
{
    char error[VOLFILE_ERROR_SIZE];
    struct volfile *volfile = NULL;

    if (volfile_parse(text, strlen(text), error, &volfile) < 0)
        fail_msg("%s in\n%s", error, text);
    return volfile;
}

static const char *option_of(const struct volfile *volfile, const char *volume, const char *key)
{
    int index = volfile_find(volfile, volume);

    assert_true(index >= 0);
    return option_set_get(&volfile->volumes[index].options, key);
}

/* --- texts ------------------------------------------------------------------------------------ */

static void a_client_of_the_pool_gets_the_known_text(void **state)
{
    AUTO_FREE char *text = NULL;

    assert_int_equal(volgen_client(*state, volume_of(state), true, &text), 0);
    assert_memory_equal(text, client_text, strlen(client_text));
}

static void a_stranger_gets_no_password(void **state)
{
    AUTO_FREE char *text = NULL;

    assert_int_equal(volgen_client(*state, volume_of(state), false, &text), 0);
    assert_null(strstr(text, "secret"));
    assert_null(strstr(text, "username"));
}

static void a_value_with_blanks_and_quotes_comes_back_as_it_was(void **state)
{
    static const char value[] = "a \"b\" \\c #d";
    AUTO_FREE char *text = NULL;

    assert_int_equal(volume_set_option(volume_of(state), "cluster.rsync-hash-regex", value), 0);
    assert_int_equal(volgen_client(*state, volume_of(state), false, &text), 0);
    AUTO(volfile) volfile = parse(text);
    assert_string_equal(option_of(volfile, "V-dht", "rsync-hash-regex"), value);
}

static void a_brick_below_a_path_with_blanks_is_exported_by_it(void **state)
{
    AUTO_FREE char *text = NULL;

    assert_non_null(volume_add_brick(volume_of(state), "H", "/my data/b 2"));
    assert_int_equal(volgen_brick(*state, volume_of(state), 1, &text), 0);
    AUTO(volfile) volfile = parse(text);
    assert_true(volfile_find(volfile, "/my data/b 2") >= 0);
    assert_string_equal(option_of(volfile, "V-posix", "directory"), "/my data/b 2");
    assert_string_equal(option_of(volfile, "V-server", "auth.addr./my data/b 2.allow"), "*");
}

/* --- ids -------------------------------------------------------------------------------------- */

static void ids_name_the_files_that_they_always_did(void **state)
{
    static const struct {
        const char *id, *has;
        bool is_for_strangers;
    } rows[] = {
        { "V", "volume V-dht", true },
        { "/V", "volume V-dht", true },
        { "V.tcp", "volume V-dht", true },
        { "V.H.data-b1", "volume V-posix", false },
        { "/V.H.data-b1", "volume V-posix", false },
        { "gfproxyd/V", "volume gfproxyd-V", false },
        { "gfproxy-client/V", "volume V-quiesce", false },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++) {
        AUTO_FREE char *text = NULL, *theirs = NULL;
        assert_int_equal(volgen_by_id(*state, rows[i].id, true, &text), 0);
        assert_non_null(strstr(text, rows[i].has));
        int ret = volgen_by_id(*state, rows[i].id, false, &theirs);
        assert_int_equal(ret, rows[i].is_for_strangers ? 0 : -EPERM);
    }
}

static void only_a_client_that_asks_for_rdma_depends_on_it(void **state)
{
    static const struct {
        const char *id, *layer, *type;
        enum volume_transport transport;
        bool prefers;
    } rows[] = {
        { "V", "V-client-0", "tcp", TRANSPORT_RDMA, true },
        { "V.tcp", "V-client-0", "tcp", TRANSPORT_RDMA, false },
        { "V.rdma", "V-client-0", "rdma", TRANSPORT_RDMA, false },
        { "V", "V-client-0", "tcp", TRANSPORT_TCP_RDMA, false },
        { "V.rdma", "V-client-0", "rdma", TRANSPORT_TCP_RDMA, false },
        { "V.H.data-b1", "V-server", "tcp,rdma", TRANSPORT_RDMA, false },
        { "V.H.data-b1", "V-server", "tcp", TRANSPORT_TCP, false },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++) {
        AUTO_FREE char *text = NULL;
        volume_of(state)->transport = rows[i].transport;
        assert_int_equal(volgen_by_id(*state, rows[i].id, true, &text), 0);
        AUTO(volfile) volfile = parse(text);
        assert_string_equal(option_of(volfile, rows[i].layer, "transport-type"), rows[i].type);
        assert_int_equal(strstr(text, "option prefer-rdma on\n") != NULL, rows[i].prefers);
    }
}

static void ids_that_name_nothing_get_nothing(void **state)
{
    static const struct {
        const char *id;
        int ret;
    } rows[] = {
        { "", -EINVAL },
        { "/", -ENOENT },
        { "../V", -EINVAL },
        { "V\n", -EINVAL },
        { "W", -ENOENT },
        { "//V", -ENOENT },
        { "V.H", -ENOENT },
        { "V.H.data-b2", -ENOENT },
        { "V.sctp", -ENOENT },
        { "shd/V", -ENOENT },
        { "rebalance/V", -ENOENT },
        { "snapd/V", -ENOENT },
        { "gluster/quotad", -ENOENT },
        { "/snaps/s/V", -ENOENT },
        { ".", -ENOENT },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++) {
        char *text = NULL;
        assert_int_equal(volgen_by_id(*state, rows[i].id, true, &text), rows[i].ret);
        assert_null(text);
    }
}

static void an_id_of_64_kib_is_refused(void **state)
{
    AUTO_FREE char *id = malloc((64 << 10) + 1);
    char *text = NULL;

    memset(id, 'V', 64 << 10);
    id[64 << 10] = '\0';
    assert_int_equal(volgen_by_id(*state, id, true, &text), -EINVAL);
}

/* --- all files -------------------------------------------------------------------------------- */

static int collect(const char *name, const char *text, void *arg)
{
    char *names = arg;

    volfile_free(parse(text));
    strcat(names, name);
    strcat(names, " ");
    return strlen(names) > 900 ? -ENOSPC : 0;
}

static void a_replicated_volume_has_a_file_for_who_heals_it(void **state)
{
    struct volume *volume = volume_of(state);
    char names[1024] = "";

    volume->type = VOLUME_REPLICATE;
    volume->replica = 2;
    assert_non_null(volume_add_brick(volume, "H", "/data/b2"));
    assert_int_equal(volgen_files(*state, volume, collect, names), 0);
    assert_string_equal(names, "V.H.data-b1.vol V.H.data-b2.vol V.tcp-fuse.vol "
                               "trusted-V.tcp-fuse.vol V-shd.vol V.gfproxyd.vol "
                               "trusted-V.tcp-gfproxy-fuse.vol ");
}

static int refuse(const char *name, const char *text, void *arg)
{
    (void)name;
    (void)text;
    ++*(unsigned *)arg;
    return -ENOSPC;
}

static void the_first_file_that_cannot_be_kept_ends_it(void **state)
{
    unsigned calls = 0;

    assert_int_equal(volgen_files(*state, volume_of(state), refuse, &calls), -ENOSPC);
    assert_int_equal(calls, 1);
}

/* Of a translator of ours; of the others none is loaded. */
static unsigned unknown_options(const struct volfile_volume *volume)
{
    const struct xlator_type *type;
    const char *reason;
    unsigned count = 0;

    if (registry_find(volume->type, &type, &reason) < 0)
        return 0;
    for (unsigned i = 0; i < volume->options.count; i++) {
        const char *key = volume->options.pairs[i].key;
        if (option_find(type->options, key) || strcmp(key, "log-level") == 0)
            continue;
        print_error("%s (%s): option %s\n", volume->name, volume->type, key);
        count++;
    }
    return count;
}

static int count_unknown(const char *name, const char *text, void *arg)
{
    AUTO(volfile) volfile = parse(text);

    (void)name;
    for (unsigned i = 0; i < volfile->count; i++)
        *(unsigned *)arg += unknown_options(&volfile->volumes[i]);
    return 0;
}

/* Else each start of a brick and each mount would warn of it. */
static void translators_know_every_option_that_is_written(void **state)
{
    struct volume *volume = volume_of(state);
    const struct volume_option *option;
    unsigned unknown = 0;

    assert_int_equal(volgen_files(*state, volume, count_unknown, &unknown), 0);
    for (unsigned i = 0; (option = volume_option_at(i)) != NULL; i++) {
        bool has_fallback = option->fallback && *option->fallback;
        const char *value = option->type->type == OPT_BOOL ? "on"
                            : has_fallback                 ? option->fallback
                                                           : "1";
        if (!option->refused_because && !option->is_of_pool &&
            strcmp(option->key, "storage.xattr-user-namespace-mode") != 0) /* of another system */
            assert_int_equal(volume_set_option(volume, option->key, value), 0);
    }
    assert_int_equal(volgen_files(*state, volume, count_unknown, &unknown), 0);
    assert_int_equal(unknown, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_client_of_the_pool_gets_the_known_text),
        TEST(a_stranger_gets_no_password),
        TEST(a_value_with_blanks_and_quotes_comes_back_as_it_was),
        TEST(a_brick_below_a_path_with_blanks_is_exported_by_it),
        TEST(ids_name_the_files_that_they_always_did),
        TEST(only_a_client_that_asks_for_rdma_depends_on_it),
        TEST(ids_that_name_nothing_get_nothing),
        TEST(an_id_of_64_kib_is_refused),
        TEST(a_replicated_volume_has_a_file_for_who_heals_it),
        TEST(the_first_file_that_cannot_be_kept_ends_it),
        TEST(translators_know_every_option_that_is_written),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
