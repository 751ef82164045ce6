/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whatever an entry of the log says: no crash; what was accepted can be said again, and leads to
 * the same configuration. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/pool/change.h"
#include "rpc/command.h"
#include "small_stack.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* What the entry is applied to: volumes "a" and "b", index 7. */
static struct config *base(void)
{
    struct config *config = config_new();

    config->index = 7;
    for (const char *name = "a"; name; name = *name == 'a' ? "b" : NULL) {
        struct volume *volume = volume_new(name);
        assert(volume && volume_set_option(volume, "user.x", name) == 0 &&
               volume_add_brick(volume, "host", "/brick") &&
               config_put_volume(config, volume) == 0);
    }
    return config;
}

static void patch_check(const struct config *from, const struct config *to)
{
    AUTO_FREE char *text = change_patch_text(from, to);
    json_auto_t *change = NULL;
    AUTO(config) same = NULL;

    assert(text && command_parse(text, strlen(text), &change) == 0);
    assert(change_apply(from, change, &same) == 0);
    assert(config_equal(to, same) && to->index == same->index);
}

static int one_input(const uint8_t *data, size_t size)
{
    json_t *change = NULL;
    struct config *from = base(), *to = NULL, *same = NULL;
    char text[CHANGE_TEXT_SIZE];

    if (command_parse((const char *)data, size, &change) == 0 &&
        change_apply(from, change, &to) == 0) {
        json_t *again = change_between(from, to);
        assert(again && change_apply(from, again, &same) == 0);
        assert(config_equal(to, same) && to->index == same->index);
        json_decref(again);
        patch_check(from, to);
        patch_check(to, from);
        change_describe(from, to, text);
    }
    json_decref(change);
    config_unref(from);
    config_unref(to);
    config_unref(same);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    return on_small_stack(one_input, data, size);
}
