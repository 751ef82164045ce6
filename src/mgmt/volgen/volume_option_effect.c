/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whether a volume option has an effect. The answer comes from the volume's generated graphs and
 * the translators' own option tables, so an option counts as acting from the day that its
 * translator reads it. tests/unit/mgmt/option_effects.c checks the answer for every option. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "graph/registry.h"
#include "graph/xlator.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/volume_option.h"
#include "mgmt/volgen/volgen.h"

static const char not_implemented[] = "this version does not implement it";

/* Whether the option decides if its translator is in the graph. */
static bool is_switch(const struct volume_option *option)
{
    static const char *const names[] = { "!perf",  "!shard",    "!utime",
                                         "!debug", "!features", "parallel-readdir" };

    for (unsigned i = 0; i < ARRAY_SIZE(names); i++)
        if (strcmp(option->option, names[i]) == 0)
            return true;
    return false;
}

static bool has_value(const struct volume *volume, const char *key, bool wanted)
{
    const char *value = volume_option(volume, key);
    bool is_on;

    return value && option_parse_bool(value, &is_on) == 0 && is_on == wanted;
}

/* The last brick is an arbiter if any is. Without memory the answer is yes. */
static bool graphs_have(const struct config *config, const struct volume *volume, const char *type)
{
    AUTO_FREE char *client = NULL;
    AUTO_FREE char *brick = NULL;
    char line[VOLUME_OPTION_REASON_SIZE];

    if (strcmp(type, "features/snapview-server") == 0) /* clients do its work */
        type = "features/snapview-client";
    snprintf(line, sizeof(line), "\n    type %s\n", type);
    return volume->brick_count == 0 || volgen_client(config, volume, true, &client) < 0 ||
           strstr(client, line) ||
           volgen_brick(config, volume, volume->brick_count - 1, &brick) < 0 || strstr(brick, line);
}

static const char *absence_explain(const struct volume_option *option, char *text, size_t size)
{
    const struct volume_option *row;

    if (strcmp(option->xlator, "cluster/replicate") == 0)
        return "the volume is not replicated";
    if (strcmp(option->xlator, "cluster/disperse") == 0)
        return "the volume is not dispersed";
    if (strcmp(option->option, "!debug") == 0)
        return "the volume's graphs have no such place";
    snprintf(text, size, "the volume does not use %s", option->xlator);
    for (unsigned i = 0; (row = volume_option_at(i)) != NULL; i++)
        if (is_switch(row) && row != option && strcmp(row->xlator, option->xlator) == 0) {
            snprintf(text, size, "%s is off", row->key);
            break;
        }
    return text;
}

/* Why the option's translator is not part of this volume, or NULL. */
static const char *absence(const struct config *config, const struct volume *volume,
                           const struct volume_option *option, char *text, size_t size)
{
    const char *value = volume_option(volume, option->key);

    if (strcmp(option->xlator, "nfs/server") == 0)
        return NULL; /* an export is meant to be configured before it is enabled */
    if (strcmp(option->key, "client.ta-brick-port") == 0 && !volume->thin_arbiter)
        return "the volume has no thin arbiter";
    if (strcmp(option->key, "features.expiry-time") == 0 && !bitrot_is_on(volume))
        return "features.bitrot is off";
    if (strcmp(option->xlator, "features/trash") == 0 && strcmp(option->option, "trash") != 0 &&
        !has_value(volume, "features.trash", true))
        return "features.trash is off";
    if (strcmp(option->xlator, "mgmt/glusterd") == 0 || strncmp(option->xlator, "rpc-", 4) == 0)
        return NULL;
    if ((is_switch(option) || strcmp(option->key, "features.uss") == 0) &&
        (!value || has_value(volume, option->key, false)))
        return NULL; /* it is absent because of this very option */
    return graphs_have(config, volume, option->xlator) ? NULL : absence_explain(option, text, size);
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
    if (is_switch(option))
        return NULL;
    const struct option *row = option_find(type->options, option->option + is_indirect);
    if (!row)
        return is_indirect ? NULL : not_implemented;
    if (!(row->flags & OPTION_NO_EFFECT))
        return NULL;
    return row->help ? row->help : not_implemented;
}

static const char *row_no_effect(const struct config *config, const struct volume *volume,
                                 const struct volume_option *option, char *text, size_t size)
{
    if (option->refused_because)
        return NULL; /* only its default is accepted, and that is in force */
    if (option->ignored_because)
        return option->ignored_because;
    const char *ignored = option->acts ? NULL : translator_ignores(option);
    /* Enabling the translator would not help with an option that it ignores. */
    if (!volume || (ignored && strncmp(option->xlator, "cluster/", strlen("cluster/")) != 0))
        return ignored;
    return absence(config, volume, option, text, size) ?: ignored;
}

const char *volume_option_no_effect(const struct config *config, const struct volume *volume,
                                    const char *key, char text[VOLUME_OPTION_REASON_SIZE])
{
    const struct volume_option *first = volume_option_find(key), *row;

    if (!first)
        return NULL;
    for (unsigned i = 0; (row = volume_option_at(i)) != NULL; i++)
        if (row != first && strcmp(row->key, first->key) == 0 &&
            !row_no_effect(config, volume, row, text, VOLUME_OPTION_REASON_SIZE))
            return NULL;
    return row_no_effect(config, volume, first, text, VOLUME_OPTION_REASON_SIZE);
}
