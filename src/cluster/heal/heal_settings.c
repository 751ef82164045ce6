/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Self-heal's view of the translator's options, which the graph has already validated. */
#include "cluster/heal/heal_job.h"

enum {
    TIMEOUT_DEFAULT_S = 600,
    LARGE_FILES_MIN = 2
};

static const char *text_of(const struct xlator *xl, const char *key, const char *fallback)
{
    const char *text = option_set_get(&xl->options, key);

    return text ? text : fallback;
}

static bool flag_of(const struct xlator *xl, const char *key, bool fallback)
{
    bool value;

    return option_parse_bool(text_of(xl, key, ""), &value) == 0 ? value : fallback;
}

static unsigned number_of(const struct xlator *xl, const char *key, unsigned fallback)
{
    int64_t value;

    return option_parse_int(text_of(xl, key, ""), &value) == 0 ? (unsigned)value : fallback;
}

static gfid_t uuid_of(const struct xlator *xl, const char *key)
{
    gfid_t value;

    return gfid_parse(text_of(xl, key, ""), &value) == 0 ? value : gfid_null;
}

void heal_settings_read(const struct cluster *cluster, struct heal_settings *settings)
{
    const struct xlator *xl = cluster->xl;

    HOLD(&xl->graph->shown);
    settings->count = cluster->count;
    settings->all = cluster->all;
    settings->is_daemon = flag_of(xl, "iam-self-heal-daemon", false);
    settings->is_enabled = flag_of(xl, "self-heal-daemon", true);
    settings->large_files_max = MAX(number_of(xl, "shd-max-threads", 0), LARGE_FILES_MIN);
    settings->timeout_s = number_of(xl, "heal-timeout", TIMEOUT_DEFAULT_S);
    settings->volume = uuid_of(xl, "volume-id");
    settings->node = uuid_of(xl, "node-uuid");
    const char *own = text_of(xl, "own-bricks", NULL);
    settings->knows_own = own != NULL;
    settings->own = 0;
    for (unsigned i = 0; own && i < cluster->count; i++)
        if (option_list_has(own, xl->children[i]->name))
            settings->own |= BRICK_BIT(i);
}
