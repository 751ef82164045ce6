/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Asks all servers for their surveys at once, and compares their clocks with this one's. */
#include <stdlib.h>

#include "mgmt/command/servers.h"
#include "mgmt/feature.h"
#include "mgmt/health/health.h"
#include "mgmt/health/survey.h"
#include "mgmt/pool/peers.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

enum {
    REPLY_MARGIN_MS =
        250 /* a server stops waiting for its bricks at least this much before we do */
};

struct visit {
    struct glusterd *glusterd;
    const struct config *config;
    const struct volume *only;
    gfid_t node;
    unsigned limit_ms;
    struct tolerance tolerance;
    json_t *survey;
};

const json_t *survey_of(const json_t *surveys, const gfid_t *node)
{
    char uuid[UUID_TEXT_SIZE];

    return json_object_get(surveys, gfid_format(node, uuid));
}

/* A server that never had a peer, or is being migrated, knows itself only by its bricks' names. */
json_t *health_server_name(const struct config *config, const gfid_t *node)
{
    const struct member *member = members_find(&config->members, node);
    char host[MEMBER_NAME_SIZE] = "localhost";

    if (member && member->name_count > 0)
        return name_to_json(member->names[0]);
    for (unsigned i = 0; i < config->volume_count; i++)
        for (unsigned j = 0; j < config->volumes[i]->brick_count; j++)
            if (gfid_equal(&config->volumes[i]->bricks[j].node, node))
                return name_to_json(config->volumes[i]->bricks[j].host);
    (void)gethostname(host, sizeof(host) - 1);
    return name_to_json(host);
}

static const char *server_state(const struct visit *visit)
{
    static const char *const states[] = {
        [PEER_DOWN] = "unreachable",  [PEER_GLUSTERFS] = "glusterfs", [PEER_REJECTED] = "rejected",
        [PEER_DIVERGED] = "diverged", [PEER_JOINING] = "slow",        [PEER_UP] = "slow",
        [PEER_TOO_OLD] = "too-old",
    };

    if (command_number(visit->survey, "ret", -1) == 0)
        return "up";
    return states[peers_state(visit->glusterd->peers, &visit->node, NULL)];
}

/* The survey began after `sent` and ended before `received`, which bounds the offset on both sides.
 * The bound nearer to zero is reported, so that a slow reply never looks like a wrong clock. */
static void clock_compare(json_t *survey, long long sent_ms, long long received_ms)
{
    const long long most = field_number(survey, "began-ms") - sent_ms;
    const long long least = field_number(survey, "ended-ms") - received_ms;

    if (field_is_known(survey, "began-ms"))
        field_put(survey, "clock-offset-ms", json_integer(least > 0 ? least : MIN(most, 0)));
}

static void visit_run(void *arg)
{
    struct visit *visit = arg;
    const uint64_t until_ns = env_now_ns() + visit->limit_ms * NS_PER_MS;
    json_t *request = json_pack("{s:s, s:s*, s:o, s:i, s:i, s:b}", "command", "health-survey",
                                "volume", visit->only ? visit->only->name : NULL, "origin",
                                uuid_to_json(&visit->config->node), "limit-ms",
                                visit->limit_ms - MAX(REPLY_MARGIN_MS, visit->limit_ms / 4),
                                "age-max-ms", visit->tolerance.age_max_ms, "routine",
                                visit->tolerance.is_routine);
    const long long sent_ms = survey_clock_ms();

    visit->survey = server_call(visit->glusterd, &visit->node, request, until_ns);
    clock_compare(visit->survey, sent_ms, survey_clock_ms());
    field_put(visit->survey, "state", json_string(server_state(visit)));
    field_put(visit->survey, "changes-behind",
              json_integer((json_int_t)peers_lag(visit->glusterd->peers, &visit->node)));
    field_put(visit->survey, "name", health_server_name(visit->config, &visit->node));
}

static bool has_other_data(const struct volume *volume, const gfid_t *node)
{
    for_each_feature(feature)
        if (feature->has_data_on && feature->has_data_on(volume, node))
            return true;
    return false;
}

json_t *surveys_collect(struct glusterd *glusterd, const struct config *config,
                        const struct volume *only, unsigned limit_ms, struct tolerance tolerance)
{
    AUTO_FREE struct visit *visits = calloc(config->members.count + 1, sizeof(*visits));
    const struct visit like = { glusterd, config, only, config->node, limit_ms, tolerance, NULL };
    json_t *surveys = visits ? json_object() : NULL;
    char uuid[UUID_TEXT_SIZE];
    struct fgroup group;
    unsigned count = 0;

    assert(limit_ms > REPLY_MARGIN_MS);
    if (!surveys)
        return NULL;
    if (!members_find(&config->members, &config->node))
        visits[count++] = like;
    for (unsigned i = 0; i < config->members.count; i++) {
        const gfid_t *node = &config->members.list[i].node;
        if (only && !server_has_brick(node, only) && !gfid_equal(node, &config->node) &&
            !has_other_data(only, node))
            continue;
        visits[count] = like;
        visits[count++].node = *node;
    }
    fgroup_init(&group, 0);
    for (unsigned i = 0; i < count; i++)
        if (fgroup_start(&group, "survey a server", visit_run, &visits[i]) < 0)
            visit_run(&visits[i]);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for (unsigned i = 0; i < count; i++)
        if (json_object_set_new(surveys, gfid_format(&visits[i].node, uuid), visits[i].survey) < 0)
            json_decref(TAKE(surveys));
    return surveys;
}
