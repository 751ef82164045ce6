/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whether each server can look up the host names that the pool depends on. A survey never waits for
 * that: it reports earlier lookups, and repeats the oldest one and those that have failed. */
#include <errno.h>

#include "core/address.h"
#include "core/env_names.h"
#include "mgmt/feature.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/survey.h"
#include "rpc/json_fields.h"

#define SLOW_NS (3 * NS_PER_S)
#define REPEAT_NS (2 * NS_PER_S)

enum use {
    USE_SERVER,
    USE_ALLOW,
    USE_REJECT,
};

struct search {
    char troubled[ADDRESS_NAME_SIZE], oldest[ADDRESS_NAME_SIZE];
    uint64_t oldest_ns;
    bool is_slow;
    bool keeps_clients_out; /* one has been told to wait for a name */
};

/* A host without DNS fails at once for every unknown name, and access lists keep those of retired
 * clients. That matters only where it keeps clients out, as it always does in a list to reject. */
static bool has_failed(const struct search *search, const struct env_name_state *state,
                       enum use use)
{
    if (state->error == -ENOENT)
        return state->has_address && use == USE_SERVER;
    return state->error < 0 &&
           (state->has_address || use == USE_REJECT || search->keeps_clients_out);
}

static void names_examine(struct search *search, const char *list, enum use use)
{
    for (char name[ADDRESS_NAME_SIZE]; address_list_next_name(&list, name);) {
        const struct env_name_state state = env_name_state(name);
        const bool is_troubled = has_failed(search, &state, use) || state.took_ns > SLOW_NS;
        if (is_troubled && !search->troubled[0]) {
            memcpy(search->troubled, name, sizeof(name));
            search->is_slow = !has_failed(search, &state, use);
        }
        if (!state.begun_ns || (is_troubled && env_now_ns() > state.begun_ns + REPEAT_NS)) {
            env_name_refresh(name);
        } else if (state.begun_ns < search->oldest_ns) {
            memcpy(search->oldest, name, sizeof(name));
            search->oldest_ns = state.begun_ns;
        }
    }
}

static void volume_examine(struct search *search, const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        names_examine(search, volume->bricks[i].host, USE_SERVER);
    names_examine(search, volume_option(volume, "auth.allow"), USE_ALLOW);
    names_examine(search, volume_option(volume, "auth.any-user"), USE_ALLOW);
    names_examine(search, volume_option(volume, "auth.reject"), USE_REJECT);
    names_examine(search, volume_option(volume, "nfs.rpc-auth-allow"), USE_ALLOW);
    names_examine(search, volume_option(volume, "nfs.rpc-auth-reject"), USE_REJECT);
}

static void survey_add(struct survey *survey, json_t *reply)
{
    const struct config *config = survey->config;
    struct search search = {
        .oldest_ns = UINT64_MAX,
        .keeps_clients_out = refusals_include(&survey->glusterd->refusals, REFUSAL_UNRESOLVED),
    };

    for (unsigned i = 0; i < config->members.count; i++)
        if (!gfid_equal(&config->members.list[i].node, &config->node))
            names_examine(&search, config->members.list[i].names[0], USE_SERVER);
    for (unsigned i = 0; i < config->volume_count; i++)
        volume_examine(&search, config->volumes[i]);
    if (search.oldest[0] && env_now_ns() > search.oldest_ns + REPEAT_NS)
        env_name_refresh(search.oldest);
    if (search.troubled[0])
        field_put(reply, "resolver",
                  json_pack("{s:s, s:b}", "host", search.troubled, "slow", search.is_slow));
}

static void report_add(const struct inquiry *inquiry, json_t *surveys, json_t *report)
{
    (void)inquiry;
    for_each_in(server, report, "servers") {
        const json_t *survey = json_object_get(surveys, field_text(server, "uuid"));
        if (field_is_known(survey, "resolver"))
            field_put(server, "resolver", json_incref(json_object_get(survey, "resolver")));
    }
}

static void resolver_failing(struct finding *f)
{
    const json_t *resolver = json_object_get(f->server, "resolver");

    if (!resolver)
        return;
    AUTO_FREE char *host = shell_word(field_text(resolver, "host"));
    finding_text(f, "Server %s %s the name %s.", f->name,
                 command_truth(resolver, "slow") ? "needs more than 3 s to look up"
                                                 : "cannot look up",
                 field_text(resolver, "host"));
    finding_fix(f, f->name, "getent ahosts %s", host ?: "<HOST>");
}

static const struct finding_kind findings[] = {
    { "RESOLVER_FAILING", SEVERITY_WARNING, SCOPE_SERVER, resolver_failing,
      "Repair the name servers of /etc/resolv.conf, or add the name to /etc/hosts. Running "
      "processes keep their last addresses, but new ones may not connect or admit clients." },
    { 0 },
};

const struct feature resolver_health = {
    .survey = survey_add,
    .report = report_add,
    .findings = { findings },
};
