/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/older_servers.h"

#include <errno.h>

#include "mgmt/command/servers.h"
#include "rpc/json_fields.h"

#define TOO_OLD "Server %s runs an earlier version of Mortar. Upgrade all servers before "

enum {
    LIMIT_S = 10
};

static json_t *servers_ask(struct change *change, json_t *request)
{
    return servers_call(change->glusterd, NULL, request, env_now_ns() + LIMIT_S * NS_PER_S);
}

int servers_refuse_older(struct change *change, json_t *request, const char *action)
{
    json_auto_t *replies = servers_ask(change, request);

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        if (field_number(reply, "errno") == EOPNOTSUPP)
            return refuse(change, TOO_OLD "%s", field_text(reply, "host"), action);
    }
    return replies ? 0 : -ENOMEM;
}

int servers_confirm_feature(struct change *change, const char *step, const char *feature)
{
    json_auto_t *replies = servers_ask(change, json_pack("{s:s}", "command", step));

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        const char *host = field_text(reply, "host");
        if (field_number(reply, "errno") == EOPNOTSUPP)
            return refuse(change, TOO_OLD "enabling %s", host, feature);
        if (command_number(reply, "ret", -1) < 0)
            return refuse(
                change, "Server %s does not respond. Every server must confirm that it supports %s",
                host, feature);
    }
    return replies ? 0 : -ENOMEM;
}
