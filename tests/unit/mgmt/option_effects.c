/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Every volume option acts, is refused, or truthfully says that it has no effect.
 *
 * Each option is set to many values on several kinds of volume. It acts if that changes what some
 * process reads: a translator that is not empty, or an option that its translator does not ignore.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/env.h"
#include "core/log.h"
#include "graph/registry.h"
#include "graph/volfile.h"
#include "graph/xlator.h"
#include "mgmt/config/volume_option.h"
#include "mgmt/features/trash/trash.h"
#include "mgmt/volgen/nfs_service.h"
#include "mgmt/volgen/volgen.h"

struct scene {
    struct config *config;
    struct volume *volume;
    unsigned acting, idle, refused, wrong;
};

/* These act outside the translators. The named test shows that they do. */
static const char *const of_glusterd[] = {
    "cluster.server-quorum-type",  /* pool/server_quorum.py */
    "cluster.server-quorum-ratio", /* the same */
    "cluster.op-version",          /* mgmt/takeover.py */
    "features.default-soft-limit", /* quota/commands.py */
    "features.alert-time",         /* quota/recovery.py */
    "server.statedump-path",       /* mgmt/options.py */
    "storage.reservation",         /* snapshot/space.py */
    "auth.glusterfs-clients",      /* safety/safe_options.py */

    "cluster.allow-unsynced-xattrs", /* storage/openzfs.py */
};

static bool is_of_glusterd(const struct volume *volume, const char *key)
{
    if (strcmp(key, "cluster.sideline") == 0) /* slow/disks.py */
        return volume->type == VOLUME_REPLICATE;
    for (unsigned i = 0; i < ARRAY_SIZE(of_glusterd); i++)
        if (strcmp(of_glusterd[i], key) == 0)
            return true;
    return false;
}

/* --- what the processes read ------------------------------------------------------------------ */

static bool is_same_value(const char *a, const char *b)
{
    bool a_is_on, b_is_on;

    if (option_parse_bool(a, &a_is_on) == 0 && option_parse_bool(b, &b_is_on) == 0)
        return a_is_on == b_is_on;
    return strcmp(a, b) == 0;
}

static void layer_describe(FILE *out, const struct volfile_volume *layer)
{
    const bool is_nfs = strcmp(layer->type, "nfs/server") == 0; /* not in the registry */
    const struct xlator_type *type = NULL;
    const char *refusal;

    if (!is_nfs && (registry_find(layer->type, &type, &refusal) < 0 || type->empty_because))
        return;
    fprintf(out, "%s\n", type ? type->name : layer->type);
    for (unsigned i = 0; i < layer->options.count; i++) {
        const struct option_pair *pair = &layer->options.pairs[i];
        const struct option *row = type ? option_find(type->options, pair->key) : NULL;
        if (is_nfs || (row && !(row->flags & OPTION_NO_EFFECT) &&
                       !(row->fallback && is_same_value(row->fallback, pair->value))))
            fprintf(out, " %s=%s\n", pair->key, pair->value);
    }
}

static void file_describe(FILE *out, int made, char **text)
{
    char error[VOLFILE_ERROR_SIZE];
    AUTO(volfile) volfile = NULL;

    assert_int_equal(made, 0);
    assert_int_equal(volfile_parse(*text, strlen(*text), error, &volfile), 0);
    for (unsigned i = 0; i < volfile->count; i++)
        layer_describe(out, &volfile->volumes[i]);
    free(*text);
}

static char *scene_describe(const struct scene *scene)
{
    const struct config *config = scene->config;
    const struct volume *volume = scene->volume;
    char *description = NULL, *text;
    size_t bytes;
    FILE *out = open_memstream(&description, &bytes);

    file_describe(out, volgen_client(config, volume, true, &text), &text);
    file_describe(out, volgen_brick_served(config, volume, volume->brick_count - 1, &text), &text);
    if (volume->type == VOLUME_REPLICATE)
        file_describe(out, volgen_healer(config, volume, &text), &text);
    file_describe(out, volgen_rebalancer(config, volume, &text), &text);
    if (trash_is_on(volume))
        file_describe(out, volgen_by_id(config, TRASH_VOLFILE_PREFIX "v", true, &text), &text);
    if (nfs_service_is_wanted(config, volume))
        file_describe(out, nfs_service_volfile(config, &text), &text);
    assert_int_equal(fclose(out), 0);
    return description;
}

/* --- one option ------------------------------------------------------------------------------- */

/* A few translators have another default than the one that `volume get` shows. */
static bool is_translators_default(const struct volume_option *option, const char *value)
{
    const struct xlator_type *type;
    const char *refusal;

    if (registry_find(option->xlator, &type, &refusal) < 0)
        return false;
    const struct option *row = option_find(type->options, option->option);
    return row && row->fallback && is_same_value(row->fallback, value);
}

/* Returns whether the value was accepted. */
static bool value_check(struct scene *scene, const struct volume_option *option, const char *before,
                        const char *value)
{
    char error[VOLUME_OPTION_ERROR_SIZE], text[VOLUME_OPTION_REASON_SIZE];
    struct volume *volume = option->is_of_pool ? NULL : scene->volume;
    struct option_set *set = volume ? &volume->options : &scene->config->options;
    const char *now = option_set_get(set, option->key);
    AUTO_FREE char *old = now ? strdup(now) : NULL;

    const char *usual = old ? old : option->fallback;
    if ((usual && is_same_value(usual, value)) || is_translators_default(option, value) ||
        volume_option_check(scene->config, volume, option->key, value, error) < 0)
        return false;
    assert_int_equal(option_set_put(set, option->key, value), 0);
    AUTO_FREE char *after = scene_describe(scene);
    const char *note = volume_option_no_effect(scene->config, volume, option->key, text);
    bool acts = strcmp(before, after) != 0 || is_of_glusterd(scene->volume, option->key);
    if (acts == (note != NULL)) {
        print_error("%s %s: it %s, and the note is: %s\n", option->key, value,
                    acts ? "acts" : "does not act", note ? note : "none");
        scene->wrong++;
    }
    *(acts ? &scene->acting : &scene->idle) += 1;
    if (old)
        assert_int_equal(option_set_put(set, option->key, old), 0);
    else
        option_set_drop(set, option->key);
    return true;
}

static void option_check(struct scene *scene, const struct volume_option *option,
                         const char *before)
{
    static const char *const others[] = { "on",  "off",      "2",    "70",     "4096",
                                          "2MB", "64MB",     "/tmp", "client", "arbiter",
                                          "*:1", "10.0.0.9", "word" };
    const char *const *words = option->type->values;
    char lowest[32];
    unsigned accepted = 0;

    for (unsigned i = 0; words && words[i]; i++)
        accepted += value_check(scene, option, before, words[i]);
    for (unsigned i = 0; i < ARRAY_SIZE(others) && accepted < 2; i++)
        accepted += value_check(scene, option, before, others[i]);
    snprintf(lowest, sizeof(lowest), "%.0f", option->type->min);
    if (!accepted && !value_check(scene, option, before, lowest))
        scene->refused++;
}

/* --- volumes ---------------------------------------------------------------------------------- */

/* options: keys and values in turn, up to NULL. */
static void volume_check(unsigned replica, unsigned sets, const char *const *options)
{
    struct scene scene = { .config = config_new(), .volume = volume_new("v") };
    const struct volume_option *option;
    char path[16];

    scene.volume->type = replica > 1 ? VOLUME_REPLICATE : VOLUME_DISTRIBUTE;
    scene.volume->replica = replica;
    scene.volume->arbiter = replica == 3;
    scene.volume->status = VOLUME_STARTED;
    for (unsigned i = 0; i < replica * sets; i++) {
        snprintf(path, sizeof(path), "/b%u", i);
        assert_non_null(volume_add_brick(scene.volume, "10.0.0.1", path));
    }
    assert_int_equal(volume_set_option(scene.volume, "storage.fips-mode-rchecksum", "on"), 0);
    for (; *options; options += 2)
        assert_int_equal(volume_set_option(scene.volume, options[0], options[1]), 0);
    assert_int_equal(config_put_volume(scene.config, scene.volume), 0);
    AUTO_FREE char *before = scene_describe(&scene);
    for (unsigned i = 0; (option = volume_option_at(i)) != NULL; i++)
        if (strcmp(option->xlator, "nfs/server") != 0 || strcmp(option->key, "nfs.disable") == 0 ||
            nfs_service_is_wanted(scene.config, scene.volume)) /* they describe its export */
            option_check(&scene, option, before);
    print_message("values that act: %u, that do not: %u; options that take no other value: %u\n",
                  scene.acting, scene.idle, scene.refused);
    config_unref(scene.config);
    assert_int_equal(scene.wrong, 0);
    assert_true(scene.acting > 150 && scene.idle > 150 && scene.refused < 60);
}

static void on_a_new_volume_of_one_brick(void **state)
{
    (void)state;
    volume_check(1, 1, (const char *const[]){ "nfs.disable", "on", NULL });
}

static void on_replica_sets_with_every_translator(void **state)
{
    (void)state;
    volume_check(3, 2,
                 (const char *const[]){ "nfs.disable", "off", "features.shard", "on",
                                        "performance.read-ahead", "on", "performance.readdir-ahead",
                                        "on", "performance.io-cache", "on", "performance.nl-cache",
                                        "on", "debug.trace", "posix", "debug.error-gen", "posix",
                                        "debug.delay-gen", "posix", NULL });
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(on_a_new_volume_of_one_brick),
        cmocka_unit_test(on_replica_sets_with_every_translator),
    };

    if (env_init("plain", 1) < 0)
        return 1;
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
