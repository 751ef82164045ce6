/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/support.h"

#include <errno.h>

#include "mgmt/command/ask.h"
#include "mgmt/command/older_servers.h"

json_t *supported_here(const json_t *request, void *arg)
{
    (void)request, (void)arg;
    return command_ok();
}

json_t *data_bricks_ask(struct glusterd *glusterd, const struct volume *volume, const char *what,
                        uint64_t until_ns)
{
    return bricks_ask_all(glusterd, volume, ALL_BRICKS,
                          json_pack("{s:s, s:s}", "command", "ask", "what", what), until_ns);
}

int bricks_confirm_feature(struct change *change, const char *what, const char *feature)
{
    const struct volume *volume = change->volume;

    if (!volume || volume->status != VOLUME_STARTED)
        return 0;
    json_auto_t *replies = data_bricks_ask(change->glusterd, volume, what,
                                           env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    for (size_t i = 0; i < json_array_size(replies); i++)
        if (command_number(json_array_get(replies, i), "errno", 0) == EOPNOTSUPP)
            return refuse(change,
                          "Brick %s:%s still runs an earlier version of Mortar. Restart it before "
                          "enabling %s",
                          volume->bricks[i].host, volume->bricks[i].path, feature);
    return replies ? 0 : -ENOMEM;
}

int data_support_check(struct change *change, const char *feature)
{
    return servers_confirm_feature(change, "data-supported", feature)
               ?: bricks_confirm_feature(change, "data-state", feature);
}
