/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Input: an id, a key and a value, by line; further lines are more values. Whatever the id: a file
 * or a refusal. Whatever the value: it is refused with a text, or the files still parse. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/log.h"
#include "graph/volfile.h"
#include "mgmt/volgen/volgen.h"
#include "mgmt/config/volume_option.h"
#include "small_stack.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct config *make_config(void)
{
    struct config *config = config_new();
    struct volume *volume = volume_new("V");

    assert(config && volume);
    volume->username = strdup("user");
    volume->password = strdup("secret");
    assert(volume_add_brick(volume, "10.0.0.1", "/data/b1"));
    int ret = config_put_volume(config, volume);
    assert(ret == 0);
    return config;
}

static int parses(const char *name, const char *text, void *arg)
{
    char error[VOLFILE_ERROR_SIZE];
    struct volfile *volfile = NULL;

    (void)name;
    (void)arg;
    int ret = volfile_parse(text, strlen(text), error, &volfile);
    assert(ret == 0);
    volfile_free(volfile);
    return 0;
}

static void try_id(const struct config *config, const char *id)
{
    char *text = NULL;
    int ret = volgen_by_id(config, id, true, &text);

    assert((ret == 0) == (text != NULL));
    if (text)
        parses(id, text, NULL);
    free(text);
}

static void try_value(const struct config *config, const char *key, const char *value)
{
    struct volume *volume = config->volumes[0];
    char error[VOLUME_OPTION_ERROR_SIZE] = "";

    if (volume_option_check(config, volume, key, value, error) < 0) {
        assert(error[0] != '\0');
        return;
    }
    const struct volume_option *option = volume_option_find(key);
    int ret = volume_set_option(volume, option ? option->key : key, value);
    assert(ret == 0);
    ret = volgen_files(config, volume, parses, NULL);
    assert(ret == 0);
}

static int one_input(const uint8_t *data, size_t size)
{
    AUTO(config) config = make_config();
    AUTO_FREE char *text = strndup((const char *)data, size);
    char *rest = text, *id = strsep(&rest, "\n"), *key = strsep(&rest, "\n"), *value;

    log_set_level(LOG_NONE);
    try_id(config, id);
    while (key && (value = strsep(&rest, "\n")) != NULL)
        try_value(config, key, value);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    return on_small_stack(one_input, data, size);
}
