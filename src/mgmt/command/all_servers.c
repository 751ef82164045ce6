/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/all_servers.h"

#include <errno.h>

#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "rpc/json_fields.h"

int all_servers_check(struct change *change, const char *purpose)
{
    json_auto_t *replies = servers_call(change->glusterd, NULL,
                                        json_pack("{s:s}", "command", "is-changing"),
                                        env_now_ns() + ASK_LIMIT_S * NS_PER_S);

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        if (command_truth(reply, "unreachable"))
            return refuse(change, "Server %s does not respond. Every server must be up for %s",
                          field_text(reply, "host"), purpose);
    }
    return replies ? 0 : -ENOMEM;
}

json_t *upgraded_confirm_here(const json_t *request, void *arg)
{
    (void)request;
    (void)arg;
    return command_ok();
}
