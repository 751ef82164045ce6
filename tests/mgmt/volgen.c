/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What src/mgmt/volgen and volume_option make of a configuration, for tests/mgmt/volgen_genuine.py.
 *
 *     stdin:  {"config": {..}, "checks": [[volume or null, key, value], ..]}
 *     stdout: {"files": {volume: {name: text}}, "errors": [text or null, ..],
 *              "options": {volume: [[key, value, is-default], ..]}} */
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/volgen/volgen.h"
#include "mgmt/config/volume_option.h"

static int keep(const char *name, const char *text, void *files)
{
    return json_object_set_new(files, name, json_string(text));
}

static json_t *files_of(const struct config *config, const struct volume *volume)
{
    json_t *files = json_object();

    if (volgen_files(config, volume, keep, files) < 0)
        exit(2);
    return files;
}

static json_t *options_of(const struct config *config, const struct volume *volume)
{
    const struct volume_option *option;
    json_t *list = json_array();

    for (unsigned i = 0; (option = volume_option_at(i)) != NULL; i++) {
        bool is_default;
        const char *value = volume_option_value(config, volume, option, &is_default);
        if (option->is_listed || volume_option(volume, option->key))
            json_array_append_new(list, json_pack("[ss?b]", option->key, value, is_default));
    }
    return list;
}

static json_t *error_of(const struct config *config, const json_t *check)
{
    const char *name = json_string_value(json_array_get(check, 0));
    const char *key = json_string_value(json_array_get(check, 1));
    const char *value = json_string_value(json_array_get(check, 2));
    char error[VOLUME_OPTION_ERROR_SIZE];

    int ret = volume_option_check(config, name ? config_volume(config, name) : NULL, key, value,
                                  error);
    return ret == 0 ? json_null() : json_string(error);
}

int main(void)
{
    json_t *in = json_loadf(stdin, 0, NULL), *checks = json_object_get(in, "checks"), *check;
    json_t *files = json_object(), *options = json_object(), *errors = json_array();
    struct config *config;
    size_t i;

    if (config_of_json(json_object_get(in, "config"), &config) < 0) {
        fputs("volgen: no configuration on stdin\n", stderr);
        return 1;
    }
    for (unsigned v = 0; v < config->volume_count; v++) {
        const struct volume *volume = config->volumes[v];
        json_object_set_new(files, volume->name, files_of(config, volume));
        json_object_set_new(options, volume->name, options_of(config, volume));
    }
    json_array_foreach(checks, i, check) json_array_append_new(errors, error_of(config, check));
    json_t *out = json_pack("{s:o, s:o, s:o}", "files", files, "options", options, "errors",
                            errors);
    int ret = json_dumpf(out, stdout, 0);
    json_decref(out);
    json_decref(in);
    config_unref(config);
    return ret < 0;
}
