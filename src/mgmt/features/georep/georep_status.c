/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/georep/georep.h"

#include "mgmt/command/servers.h"
#include "mgmt/process/services/services.h"
#include "rpc/json_fields.h"

enum {
    WORKER_LIMIT_S = 5
};

json_t *geo_status_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field_text(request, "volume"));
    const uint64_t until_ns = env_now_ns() + WORKER_LIMIT_S * NS_PER_S;
    json_auto_t *question = json_pack("{s:s, s:O*}", "command", "status", "request",
                                      json_object_get(request, "request"));
    json_t *reply = NULL;

    if (volume)
        services_wait(glusterd->services, volume, until_ns);
    if (!volume ||
        services_ask(glusterd->services, GEO_SERVICE, volume, question, until_ns, &reply) < 0)
        return command_error(-1, ERROR_MANAGEMENT, "The worker does not run");
    return reply;
}

static json_t *worker_state(const json_t *replies, const char *node, const json_t *session)
{
    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        const json_t *states = json_object_get(reply, "sessions");
        if (field_is(reply, "node", node) && states)
            return json_deep_copy(json_object_get(states, field_text(session, "name")))
                       ?: json_pack("{s:s}", "status", "Initializing...");
        if (field_is(reply, "node", node))
            return json_pack("{s:s, s:s}", "status", "Faulty", "error",
                             field_text(reply, "message"));
    }
    return json_pack("{s:s}", "status", "Faulty");
}

/* A session is as good as its best worker. */
static int rank_of(const json_t *state)
{
    return field_is(state, "status", "Active")            ? 4
           : field_is(state, "status", "Initializing...") ? 3
           : field_is(state, "status", "Faulty")          ? 2
                                                          : state != NULL;
}

/* Nothing is sent between two points. */
static int64_t lag_allowed(const json_t *session)
{
    const int64_t least_s = geo_point_interval(session);

    return geo_config_number(session, "max_lag") +
           (least_s ? command_number(json_object_get(session, "points"), "interval", least_s) : 0);
}

static void session_describe(json_t *session, const struct volume *volume, const json_t *replies)
{
    json_auto_t *config = geo_config(session);
    json_t *pairs = json_array(), *best = NULL;
    char node[UUID_TEXT_SIZE];

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const struct brick *brick = &volume->bricks[i];
        gfid_format(&brick->node, node);
        json_t *pair = field_is(session, "state", "Started")
                           ? worker_state(replies, node, session)
                           : json_pack("{s:s}", "status", field_text(session, "state"));
        if (json_object_get(session, "imported"))
            field_put(pair, "error", json_string(GEO_ADOPT_ADVICE));
        field_put(pair, "node", json_string(node));
        field_put(pair, "host", json_string(brick->host));
        field_put(pair, "brick", json_string(brick->path));
        if (json_array_append_new(pairs, pair) == 0 && rank_of(pair) > rank_of(best))
            best = pair;
    }
    field_put(session, "worker", json_incref(best));
    field_put(session, "pairs", pairs);
    field_put(session, "volume", json_string(volume->name));
    field_put(session, "checkpoint",
              json_integer(strtoll(field_text(config, "checkpoint"), NULL, 10)));
    field_put(session, "max-lag", json_integer(lag_allowed(session)));
    field_put(session, "has-points",
              json_boolean(geo_point_interval(session) && !geo_primary_of(volume)));
    json_object_del(session, "config");
}

json_t *geo_status(struct glusterd *glusterd, const struct volume *volume, uint64_t until_ns)
{
    json_t *sessions = geo_sessions(volume);
    json_auto_t *replies = json_array_size(sessions) == 0
                               ? NULL
                               : servers_call(glusterd, volume,
                                              json_pack("{s:s, s:s}", "command", "geo-status",
                                                        "volume", volume->name),
                                              until_ns);

    for (size_t i = 0; i < json_array_size(sessions); i++)
        session_describe(json_array_get(sessions, i), volume, replies);
    return sessions;
}

json_t *geo_worker_ask(struct glusterd *glusterd, const struct volume *volume, json_t *session,
                       json_t *request)
{
    json_auto_t *replies = servers_call(glusterd, volume,
                                        json_pack("{s:s, s:s, s:O*}", "command", "geo-status",
                                                  "volume", volume->name, "request", request),
                                        env_now_ns() + 2 * NS_PER_S * WORKER_LIMIT_S);
    json_t *answer = NULL;

    for (size_t i = 0; i < json_array_size(replies); i++)
        if (field_is_known(json_array_get(replies, i), "answer"))
            answer = json_object_get(json_array_get(replies, i), "answer");
    session_describe(session, volume, replies);
    return json_pack("{s:i, s:O*, s:O*}", "ret", 0, "worker", json_object_get(session, "worker"),
                     "answer", answer);
}
