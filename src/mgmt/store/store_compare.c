/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/store/store_compare.h"

#include <stdlib.h>

#include "mgmt/store/store_text.h"

static int info_keep(const char *name, const char *text, void *arg)
{
    if (strcmp(name, "info") == 0)
        *(char **)arg = strdup(text);
    return 0;
}

static bool volume_agrees(const struct config *a, const struct config *b, const char *name)
{
    const struct volume *in_a = config_volume(a, name), *in_b = config_volume(b, name);
    AUTO_FREE char *info_a = NULL;
    AUTO_FREE char *info_b = NULL;

    return in_a && in_b && store_format_volume(a, in_a, info_keep, &info_a) == 0 &&
           store_format_volume(b, in_b, info_keep, &info_b) == 0 && info_a && info_b &&
           store_text_equals(info_a, info_b);
}

static bool options_agree(const struct option_set *a, const struct option_set *b)
{
    for (unsigned i = 0; i < a->count; i++) {
        const char *value = option_set_get(b, a->pairs[i].key);
        if (!value || strcmp(value, a->pairs[i].value) != 0)
            return false;
    }
    return a->count == b->count;
}

const char *store_difference(const struct config *a, const struct config *b)
{
    if (a->op_version != b->op_version || !options_agree(&a->options, &b->options))
        return "the global options";
    for (unsigned i = 0; i < a->volume_count; i++)
        if (!volume_agrees(a, b, a->volumes[i]->name))
            return a->volumes[i]->name;
    for (unsigned i = 0; i < b->volume_count; i++)
        if (!config_volume(a, b->volumes[i]->name))
            return b->volumes[i]->name;
    return NULL;
}
