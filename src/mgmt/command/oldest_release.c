/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/oldest_release.h"

#include <errno.h>
#include <stdio.h>

#include "core/version.h"
#include "mgmt/command/ask.h"
#include "rpc/json_fields.h"

static void release_lower(struct release *oldest, const char *name)
{
    if (release_is_before(name, oldest->name))
        snprintf(oldest->name, sizeof(oldest->name), "%s", name);
}

static void servers_count(struct glusterd *glusterd, struct release *oldest)
{
    AUTO(config) config = pool_get(glusterd->pool);

    for (unsigned i = 0; i < config->members.count; i++) {
        const gfid_t *node = &config->members.list[i].node;
        struct peer_hello hello;
        if (!gfid_equal(node, &config->node) &&
            peer_is_usable(peers_state(glusterd->peers, node, &hello)))
            release_lower(oldest, hello.release);
    }
}

int pool_oldest_release(struct glusterd *glusterd, struct release *ret_oldest)
{
    struct release oldest = { MORTAR_VERSION };
    json_auto_t *replies = bricks_survey(glusterd, NULL,
                                         json_pack("{s:s, s:s}", "command", "ask", "what",
                                                   RELEASE_REQUEST));

    if (!replies)
        return -ENOMEM;
    servers_count(glusterd, &oldest);
    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        if (field_number(reply, "errno") == EOPNOTSUPP) /* 0.9 does not know the request */
            release_lower(&oldest, PEER_RELEASE_MIN);
        else
            release_lower(&oldest, command_text(reply, RELEASE_REQUEST, oldest.name));
    }
    *ret_oldest = oldest;
    return 0;
}
