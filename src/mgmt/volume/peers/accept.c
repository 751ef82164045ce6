/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* peer-accept: says whose probe may make this server join a pool. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/config/records/access.h"
#include "mgmt/pool/peer_accept.h"
#include "mgmt/pool/pool.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/options/host_names.h"
#include "rpc/json_fields.h"

static json_t *list_reply(const struct glusterd *glusterd, const char *list)
{
    return json_pack("{s:i, s:o, s:o}", "ret", 0, "hosts", host_list_items(list), "configured",
                     host_list_items(glusterd->accepted_hosts));
}

static int list_edit(char **list, const char *host)
{
    if (strcasecmp(host, NO_HOST) != 0)
        return address_item_is_possible(host) ? host_list_add(list, host) : -EINVAL;
    free(*list);
    return (*list = strdup(NO_HOST)) ? 0 : -ENOMEM;
}

json_t *peer_accept(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    FLOCK(&glusterd->changing);
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO_FREE char *list = accepted_hosts_read(glusterd);
    int ret = list ? 0 : -ENOMEM;

    for_each_in(host, request, "hosts")
        if (ret == 0 && (ret = list_edit(&list, json_string_value(host) ?: "")) == -EINVAL)
            return command_error(-1, EINVAL,
                                 "No server can match '%.100s'. Name addresses, networks such as "
                                 "192.0.2.0/24, or host names",
                                 json_string_value(host) ?: "");
    if (!config_is_alone(config)) /* a playbook runs again */
        return json_pack("{s:i, s:[], s:[], s:s}", "ret", 0, "hosts", "configured", "notes",
                         "Note: this server is in a pool already, so it accepts no probe");
    if (ret == 0 && field_count(request, "hosts") > 0)
        ret = accepted_hosts_write(glusterd, list);
    if (ret < 0)
        return command_error(-1, -ret, "The list cannot be stored in %s: %s",
                             glusterd->paths.work_dir, strerror(-ret));
    json_t *reply = list_reply(glusterd, list);
    if (config->volume_count > 0)
        field_put(reply, "notes",
                  json_string("Note: a server with volumes joins no other pool. Probe from here"));
    unknown_names_note(reply, list);
    return reply;
}
