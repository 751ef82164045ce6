/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whether a volume option has an effect. The answer comes from the translators' own option tables,
 * so an option counts as acting from the day that its translator reads it. */
#include <errno.h>
#include <string.h>

#include "graph/registry.h"
#include "graph/xlator.h"
#include "mgmt/volume_option.h"

static const char not_implemented[] = "this version does not implement it";

/* Why the option's translator is not part of this volume, or NULL. */
static const char *absence(const struct volume *volume, const struct volume_option *option)
{
    const char *shard = volume_option(volume, "features.shard");
    bool is_sharded = false;

    if (strcmp(option->xlator, "cluster/replicate") == 0 && volume->type != VOLUME_REPLICATE)
        return "the volume is not replicated";
    if (strcmp(option->xlator, "cluster/disperse") == 0 && volume->type != VOLUME_DISPERSE)
        return "the volume is not dispersed";
    if (strcmp(option->xlator, "features/shard") == 0 && option->option[0] != '!' &&
        (!shard || option_parse_bool(shard, &is_sharded) < 0 || !is_sharded))
        return "features.shard is off";
    return NULL;
}

static const char *translator_ignores(const struct volume_option *option)
{
    bool is_indirect = option->option[0] == '!'; /* glusterd translates it, or acts on it */
    const struct xlator_type *type = NULL;
    const char *refusal = NULL;

    int ret = registry_find(option->xlator, &type, &refusal);
    if (ret == -ENOENT || strcmp(option->xlator, "mgmt/glusterd") == 0)
        return NULL; /* an option of the transport or of glusterd itself */
    if (ret < 0)
        return not_implemented;
    if (type->empty_because)
        return type->empty_because;
    const struct option *row = option_find(type->options, option->option + is_indirect);
    if (!row)
        return is_indirect ? NULL : not_implemented;
    if (!(row->flags & OPTION_NO_EFFECT))
        return NULL;
    return row->help ? row->help : not_implemented;
}

static const char *row_no_effect(const struct volume *volume, const struct volume_option *option)
{
    const char *absent = volume ? absence(volume, option) : NULL;

    if (option->refused_because)
        return NULL; /* only its default is accepted, and that is in force */
    if (option->ignored_because)
        return option->ignored_because;
    return absent || option->acts ? absent : translator_ignores(option);
}

const char *volume_option_no_effect(const struct volume *volume, const char *key)
{
    const struct volume_option *first = volume_option_find(key), *row;

    if (!first)
        return NULL;
    for (unsigned i = 0; (row = volume_option_at(i)) != NULL; i++)
        if (strcmp(row->key, first->key) == 0 && !row_no_effect(volume, row))
            return NULL;
    return row_no_effect(volume, first);
}
