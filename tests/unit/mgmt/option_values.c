/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What `volume set` takes, our own programs load: a brick or a mount that refuses its volume file
 * leaves a volume that nobody can start. Every key is set to its default, its limits, its words and
 * much else; what glusterd lets pass is written into volume files, and those are loaded. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "core/env.h"
#include "core/log.h"
#include "graph/graph.h"
#include "graph/parts.h"
#include "mgmt/volgen/browse.h"
#include "mgmt/volgen/volgen.h"
#include "mgmt/config/volume_option.h"

enum { NUMBER_BYTES = 40 };

struct pool {
    struct config *config;
    struct volume *volume;
    char *client, *brick; /* their texts without the option */
    unsigned loaded, wrong;
};

static void set(const struct pool *pool, const char *key, const char *value)
{
    assert_int_equal(volume_set_option(pool->volume, key, value), 0);
}

/* --- loading ---------------------------------------------------------------------------------- */

/* Those that need a disk, a network or this process's log are checked, not begun. */
static bool is_begun(const struct xlator *xl)
{
    return strncmp(xl->type->name, "storage/", 8) != 0 &&
           strncmp(xl->type->name, "protocol/", 9) != 0 &&
           strcmp(xl->type->name, "debug/io-stats") != 0;
}

static int load(const char *text)
{
    char error[VOLFILE_ERROR_SIZE];
    AUTO(volfile) volfile = NULL;
    struct graph *graph = NULL;
    int ret = volfile_parse(text, strlen(text), error, &volfile);

    if (ret == 0)
        ret = graph_new(volfile, &(struct graph_config){ 0 }, &graph);
    for (uint32_t i = 0; ret == 0 && i < graph->count; i++)
        if (is_begun(graph->xlators[i]))
            ret = xlator_init(graph->xlators[i]);
    graph_free(graph);
    return ret;
}

static void texts_make(const struct pool *pool, char **ret_client, char **ret_brick)
{
    assert_int_equal(volgen_by_id(pool->config, "v" MORTAR_SUFFIX, true, ret_client), 0);
    assert_int_equal(volgen_brick_served(pool->config, pool->volume, 0, ret_brick), 0);
}

static void text_try(struct pool *pool, const char *text, const char *before, const char *key,
                     const char *value)
{
    if (strcmp(text, before) == 0)
        return;
    pool->loaded++;
    if (load(text) == 0)
        return;
    pool->wrong++;
    print_error("%s %s: the %s refuses it\n", key, value,
                before == pool->client ? "mount" : "brick");
}

static void value_try(struct pool *pool, const char *key, const char *value)
{
    char error[VOLUME_OPTION_ERROR_SIZE];
    AUTO_FREE char *client = NULL, *brick = NULL;
    const char *now = volume_option(pool->volume, key);
    AUTO_FREE char *before = now ? strdup(now) : NULL;

    if (volume_option_check(pool->config, pool->volume, key, value, error) < 0)
        return;
    set(pool, key, value);
    texts_make(pool, &client, &brick);
    text_try(pool, client, pool->client, key, value);
    text_try(pool, brick, pool->brick, key, value);
    if (before)
        set(pool, key, before);
    else
        volume_drop_option(pool->volume, key);
}

/* --- values ----------------------------------------------------------------------------------- */

static void limits_try(struct pool *pool, const struct volume_option *option)
{
    const struct option *type = option->type;
    double unit = type->type == OPT_TIME ? 1e9 : 1;
    const double limits[] = { type->min, type->max };
    char number[NUMBER_BYTES];

    for (unsigned i = 0; i < ARRAY_SIZE(limits); i++) {
        snprintf(number, sizeof(number), "%.0f", limits[i] / unit);
        value_try(pool, option->key, number);
    }
}

static void option_try(struct pool *pool, const struct volume_option *option)
{
    static const char *const others[] = {
        "on", "off", "-1", "0", "1", "7", "100", "65536", "2147483648", "9223372036854775807", "0%",
        "99.5%", "1KB", "1MB", "1.5GB", "100TB", "1w", "word", "two words", "/tmp", "10.0.0.2", "*",
        "*:1", "client", "posix",
    };

    if (option->fallback)
        value_try(pool, option->key, option->fallback);
    limits_try(pool, option);
    for (unsigned i = 0; option->type->values && option->type->values[i]; i++)
        value_try(pool, option->key, option->type->values[i]);
    for (unsigned i = 0; i < ARRAY_SIZE(others); i++)
        value_try(pool, option->key, others[i]);
}

static void what_is_taken_can_be_loaded(void **state)
{
    struct pool *pool = *state;
    const struct volume_option *option;

    assert_int_equal(load(pool->client), 0);
    assert_int_equal(load(pool->brick), 0);
    for (unsigned i = 0; (option = volume_option_at(i)) != NULL; i++)
        option_try(pool, option);
    assert_int_equal(pool->wrong, 0);
    assert_true(pool->loaded > 1000);
}

/* --- what a genuine store may hold ------------------------------------------------------------ */

/* GlusterFS 10.3 takes them, and its bricks and mounts go on. */
static void what_others_took_keeps_nobody_out(void **state)
{
    static const struct {
        const char *key, *value;
    } rows[] = {
        { "client.keepalive-time", "99999" },     { "client.keepalive-count", "300" },
        { "client.keepalive-interval", "99999" }, { "client.tcp-user-timeout", "2000" },
        { "server.keepalive-time", "99999" },     { "server.keepalive-count", "300" },
        { "transport.listen-backlog", "100000" }, { "server.gid-timeout", "-3" },
        { "features.barrier-timeout", "99999" },  { "delay-gen.delay-duration", "-5" },
    };
    struct pool *pool = *state;

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++) {
        AUTO_FREE char *client = NULL, *brick = NULL;
        set(pool, rows[i].key, rows[i].value);
        texts_make(pool, &client, &brick);
        text_try(pool, client, pool->client, rows[i].key, rows[i].value);
        text_try(pool, brick, pool->brick, rows[i].key, rows[i].value);
        volume_drop_option(pool->volume, rows[i].key);
    }
    assert_int_equal(pool->wrong, 0);
}

/* --- the volume ------------------------------------------------------------------------------- */

static int set_up(void **state)
{
    static struct pool pool;

    pool = (struct pool){ .config = config_new(), .volume = volume_new("v") };
    assert_non_null(volume_add_brick(pool.volume, "10.0.0.1", "/data/b"));
    assert_int_equal(config_put_volume(pool.config, pool.volume), 0);
    set(&pool, "debug.trace", "client"); /* else nobody reads what is set for them */
    set(&pool, "debug.error-gen", "client");
    set(&pool, "debug.delay-gen", "client");
    texts_make(&pool, &pool.client, &pool.brick);
    *state = &pool;
    return 0;
}

static int tear_down(void **state)
{
    struct pool *pool = *state;

    free(pool->client);
    free(pool->brick);
    config_unref(pool->config);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_is_taken_can_be_loaded, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_others_took_keeps_nobody_out, set_up, tear_down),
    };

    if (env_init("plain", 1) < 0)
        return 1;
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
