/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The files of a volume, `info` first and then its bricks', with a NUL between. Whatever they
 * say: no crash; a refusal says why in one line; what was accepted and can be written is read
 * back the same. */
#include <assert.h>
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "core/log.h"
#include "mgmt/store/store_text.h"
#include "small_stack.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct input {
    const char *at, *end;
};

/* Each file that is asked for is the next part. */
static int get_part(const char *name, char **ret_text, void *arg)
{
    struct input *input = arg;

    (void)name;
    if (input->at >= input->end)
        return -ENOENT;
    *ret_text = strndup(input->at, (size_t)(input->end - input->at));
    if (!*ret_text)
        return -ENOMEM;
    input->at += strlen(*ret_text) + 1;
    return 0;
}

static int get_written(const char *name, char **ret_text, void *arg)
{
    const char *text = option_set_get(arg, name);

    assert(text);
    *ret_text = strdup(text);
    return *ret_text ? 0 : -ENOMEM;
}

static int put_written(const char *name, const char *text, void *arg)
{
    return option_set_put(arg, name, text);
}

static int check_written(const char *name, const char *text, void *arg)
{
    const char *written = option_set_get(arg, name);

    assert(written && strcmp(written, text) == 0);
    return 0;
}

/* The order of lines may change once, their number never. */
static void check_again(const struct volume *volume)
{
    char error[STORE_ERROR_SIZE] = "";
    struct option_set files = { 0 };
    AUTO(config) config = config_new();
    AUTO(volume) again = NULL;

    if (store_format_volume(config, volume, put_written, &files) == 0) {
        int ret = store_parse_volume(volume->name, get_written, &files, &again, error);
        assert(ret == 0);
        assert(again->options.count == volume->options.count);
        assert(again->others.count == volume->others.count);
        ret = store_format_volume(config, again, check_written, &files);
        assert(ret == 0);
    }
    option_set_fini(&files);
}

static int one_input(const uint8_t *data, size_t size)
{
    char error[STORE_ERROR_SIZE] = "";
    struct input input = { (const char *)data, (const char *)data + size };
    AUTO(volume) volume = NULL;

    log_set_level(LOG_NONE);
    if (store_parse_volume("test", get_part, &input, &volume, error) == 0)
        check_again(volume);
    else
        assert(error[0] != '\0' && !strchr(error, '\n'));
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    return on_small_stack(one_input, data, size);
}
