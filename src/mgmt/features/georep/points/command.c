/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The verbs with which gsyncd and the other site work on recovery points. */
#include "mgmt/features/georep/points/points.h"

static const struct verb {
    const char *name;
    point_verb_fn *run;
    bool is_for_agent;
} verbs[] = {
    { "probe", point_probe, true },     { "prepare", point_prepare, true },
    { "draft", point_draft, true },     { "seal", point_seal, true },
    { "confirm", point_confirm, true }, { "save", point_save, true },
    { "take", source_take, false },     { "serve", source_serve, false },
    { "drop", source_drop, false },     { "note", point_note, false },
    { "ask", point_ask, false },        { "role", site_role, false },
    { "trust", site_trust, false },     { "reach", site_reach, false },
    { "yield", primary_yield, false },  { "switching", site_switching, false },
    { "unsent", site_unsent, false },
};

static const struct verb *verb_of(const json_t *request)
{
    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++)
        if (field_is(request, "verb", verbs[i].name))
            return &verbs[i];
    return NULL;
}

bool geo_point_is_for_agent(const json_t *request)
{
    const struct verb *verb = verb_of(request);

    return verb && verb->is_for_agent;
}

json_t *geo_point(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);
    AUTO(config) config = pool_get(change.glusterd->pool);
    const struct volume *volume = config_volume(config, change.name);
    const struct verb *verb = verb_of(request);

    if (!verb)
        return change_answer(&change, refuse(&change, "Invalid geo-replication command"));
    return volume ? verb->run(&change, volume)
                  : change_answer(&change, refuse_unknown_volume(&change));
}
