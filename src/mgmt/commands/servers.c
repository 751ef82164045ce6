/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/commands/servers.h"

#include <errno.h>
#include <string.h>

static json_t *step_run(struct glusterd *glusterd, const json_t *request)
{
    const char *name = command_text(request, "command", "");

    for (const struct command *step = server_commands; step->name; step++)
        if (strcmp(step->name, name) == 0)
            return step->run(request, glusterd);
    return command_error(-1, EOPNOTSUPP, "unknown command '%.100s'", name);
}

json_t *server_call(struct glusterd *glusterd, const gfid_t *node, json_t *request,
                    uint64_t until_ns)
{
    AUTO(config) config = pool_get(glusterd->pool);
    char uuid[UUID_TEXT_SIZE];
    bool is_local = gfid_equal(node, &config->node);

    (void)until_ns;
    gfid_format(node, uuid);
    json_t *reply = is_local ? step_run(glusterd, request)
                             : command_error(-1, ENOTCONN, "Server %s is not connected", uuid);
    json_decref(request);
    json_object_set_new(reply, "unreachable", json_boolean(!is_local));
    json_object_set_new(reply, "node", json_string(uuid));
    json_object_set_new(reply, "host", json_string(is_local ? "localhost" : uuid));
    return reply;
}

json_t *servers_call(struct glusterd *glusterd, const struct volume *volume, json_t *request,
                     uint64_t until_ns)
{
    AUTO(config) config = pool_get(glusterd->pool);

    (void)volume;
    return json_pack("[o]", server_call(glusterd, &config->node, request, until_ns));
}

int server_of_host(struct glusterd *glusterd, const char *host, gfid_t *ret_node)
{
    AUTO(config) config = pool_get(glusterd->pool);

    if (!host_is_local(&glusterd->paths, host))
        return -ENOENT;
    *ret_node = config->node;
    return 0;
}

int servers_wait_bricks(struct glusterd *glusterd, const struct volume *volume, uint64_t until_ns,
                        char error[BRICKS_ERROR_SIZE])
{
    return bricks_wait(glusterd->bricks, volume, until_ns, error);
}
