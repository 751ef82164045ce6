/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The secondary's part of recovery points. A worker can add them, but not change or delete any. */
#include "georep/secondary/agent.h"

#include "georep/points/undo.h"
#include "rpc/georep.h"

/* A snapshot becomes a point only if no other agent can have written before its instant. */
static json_t *point_keep(struct agent *agent, json_t *point)
{
    char why[FEED_WHY_SIZE] = "";
    json_t *position = NULL;

    if (feed_tell(agent->graph, why, &position) < 0)
        return command_error(-1, EHOSTDOWN, "%s", why);
    field_put(point, "secondary-position", position);
    json_auto_t *draft = agent->ask(agent->grant_arg, "draft", point);
    if (!geo_succeeded(draft))
        return TAKE(draft);
    if (agent_confirm(agent) < 0)
        return command_error(-1, ESTALE, "The volume was disturbed during its snapshot");
    field_put(point, "name", json_string(field_text(draft, "name")));
    return agent->ask(agent->grant_arg, "seal", point);
}

int agent_point(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    json_auto_t *fields = NULL, *reply = NULL;
    const char *verb = in->name ?: "";

    if (!agent->ask)
        return -EOPNOTSUPP;
    if (command_parse((const char *)in->data, in->bytes, &fields) < 0 || !json_is_object(fields))
        return -EBADMSG;
    field_put(fields, "grant", json_integer((json_int_t)agent->mark.grant));
    if (strcmp(verb, "keep") == 0)
        reply = point_keep(agent, fields);
    else if (strcmp(verb, "prepare") == 0 || strcmp(verb, "confirm") == 0 ||
             strcmp(verb, "save") == 0)
        reply = agent->ask(agent->grant_arg, verb, fields);
    else
        return -EOPNOTSUPP;
    out->data = out->body = json_dumps(reply, JSON_COMPACT);
    if (!out->body)
        return -ENOMEM;
    out->bytes = (uint32_t)strlen(out->body);
    return 0;
}

/* A request with a position begins the list, and an empty reply ends it. */
int agent_changes(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    FLOCK(&agent->marking);
    json_auto_t *position = geo_position_decode(in->data, in->bytes);
    struct writer w = { 0 };

    if (in->bytes > 0)
        changes_free(TAKE(agent->changes));
    const int ret = position ? changes_collect(agent->graph, position, &agent->changes) : 0;
    if (!agent->changes)
        return ret ?: -ENODATA;
    changes_encode(agent->changes, &w);
    out->data = out->body = w.data;
    out->bytes = (uint32_t)w.used;
    return writer_ok(&w) ? 0 : -ENOMEM;
}
