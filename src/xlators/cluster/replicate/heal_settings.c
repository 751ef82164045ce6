/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Self-heal's view of the translator's options, which the graph has already validated. */
#include <strings.h>

#include "xlators/cluster/replicate/heal_job.h"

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

enum heal_policy heal_policy_parse(const char *name)
{
    static const char *const names[] = { "none", "size", "ctime", "mtime", "majority", "brick" };

    for (unsigned i = 0; i < ARRAY_SIZE(names); i++)
        if (strcasecmp(name, names[i]) == 0)
            return (enum heal_policy)i;
    return POLICY_NONE;
}

static unsigned quorum_of(const struct replicate *rep)
{
    unsigned quorum = 1;

    while (quorum < rep->count && !replica_is_enough(rep, REPLICA(quorum) - 1))
        quorum++;
    return rep->count > 2 && 2 * quorum > rep->count ? quorum : 0;
}

void heal_settings_read(const struct xlator *xl, struct heal_settings *settings)
{
    const struct replicate *rep = xl->state;
    HOLD(&xl->graph->shown);

    settings->has_thin_arbiter = rep->thin_arbiter_brick != NULL;
    settings->count = rep->count;
    settings->all = rep->all;
    settings->arbiter = rep->all & ~rep->data_bricks;
    settings->quorum = quorum_of(rep);
    settings->is_daemon = flag_of(xl, "iam-self-heal-daemon", false);
    settings->is_enabled = flag_of(xl, "self-heal-daemon", true);
    settings->is_granular = rep->granular_entry_heal;
    settings->copies_in_full = strcasecmp(text_of(xl, "data-self-heal-algorithm", ""), "full") == 0;
    settings->policy = heal_policy_parse(text_of(xl, "favorite-child-policy", ""));
    settings->large_files_max = MAX(number_of(xl, "shd-max-threads", 0), LARGE_FILES_MIN);
    settings->timeout_s = number_of(xl, "heal-timeout", TIMEOUT_DEFAULT_S);
    settings->volume = uuid_of(xl, "volume-id");
    settings->node = uuid_of(xl, "node-uuid");
}
