/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Self-heal's view of the translator's options, which the graph has already validated. */
#include <strings.h>

#include "xlators/cluster/replicate/heal/heal_job.h"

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

    while (quorum < rep->cluster.count && !cluster_is_enough(&rep->cluster, BRICK_BIT(quorum) - 1))
        quorum++;
    return rep->cluster.count > 2 && 2 * quorum > rep->cluster.count ? quorum : 0;
}

void heal_settings_init(struct heal *heal, const struct heal *parent)
{
    const struct replicate *rep = replicate_of(heal->cluster);
    struct replica_heal *job = replica_job(heal);

    job->has_thin_arbiter = rep->thin_arbiter_brick != NULL;
    job->arbiter = rep->cluster.all & ~rep->cluster.data_bricks;
    if (parent) {
        const struct replica_heal *from = replica_job(parent);
        job->quorum = from->quorum;
        job->is_granular = from->is_granular;
        job->copies_in_full = from->copies_in_full;
        job->policy = from->policy;
        job->favorite = from->favorite;
        return;
    }
    HOLD(&heal->xl->graph->shown);
    const char *algorithm = option_set_get(&heal->xl->options, "data-self-heal-algorithm");
    const char *policy = option_set_get(&heal->xl->options, "favorite-child-policy");
    job->quorum = quorum_of(rep);
    job->is_granular = rep->granular_entry_heal;
    job->copies_in_full = algorithm && strcasecmp(algorithm, "full") == 0;
    job->policy = heal_policy_parse(policy ? policy : "");
}
