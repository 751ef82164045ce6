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

int all_servers_check_upgraded(struct change *change, const char *what, bool is_forced)
{
    json_auto_t *replies = servers_call(change->glusterd, NULL,
                                        json_pack("{s:s}", "command", UPGRADED_STEP),
                                        env_now_ns() + ASK_LIMIT_S * NS_PER_S);

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        const bool is_down = command_truth(reply, "unreachable");
        if (is_down && !is_forced)
            return refuse(change,
                          "Server %s does not respond, and would ignore %s if it still runs "
                          "Mortar 0.8. If it has been upgraded, add 'force'",
                          field_text(reply, "host"), what);
        if (!is_down && command_number(reply, "ret", -1) < 0)
            return refuse(change,
                          "Server %s runs an earlier release, which would ignore %s. Upgrade it "
                          "first",
                          field_text(reply, "host"), what);
    }
    return replies ? 0 : -ENOMEM;
}
