/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Shows the pool's servers (spec/cli.md 9), and this server's identity. */
#include <errno.h>

#include "mgmt/command/change.h"
#include "mgmt/volume/commands.h"
#include "mgmt/command/servers.h"
#include "mgmt/pool/peers.h"

enum { STATE_IN_CLUSTER = 3, STATE_ACCEPTED = 4, STATE_REJECTED = 6 }; /* as --xml shows them */

static json_t *peer_view(struct peers *peers, const struct member *member)
{
    static const char *const texts[] = {
        [STATE_IN_CLUSTER] = "Peer in Cluster",
        [STATE_ACCEPTED] = "Accepted peer request",
        [STATE_REJECTED] = "Peer Rejected",
    };
    const enum peer_state state = peers_state(peers, &member->node, NULL);
    int shown = member->is_suspended && state != PEER_DOWN ? STATE_ACCEPTED : STATE_IN_CLUSTER;
    json_t *names = json_array();

    if (state == PEER_TOO_OLD || state == PEER_REJECTED || state == PEER_DIVERGED)
        shown = STATE_REJECTED;
    for (unsigned i = 0; i < member->name_count; i++)
        json_array_append_new(names, json_string(member->names[i]));
    return json_pack("{s:o, s:s, s:o, s:b, s:i, s:s}", "uuid", uuid_to_json(&member->node),
                     "hostname", member->names[0], "names", names, "connected", state != PEER_DOWN,
                     "state", shown, "state-text", texts[shown]);
}

json_t *peer_status(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    json_t *peers = json_array();

    (void)request;
    for (unsigned i = 0; i < config->members.count; i++)
        if (!gfid_equal(&config->members.list[i].node, &config->node))
            json_array_append_new(peers, peer_view(glusterd->peers, &config->members.list[i]));
    return json_pack("{s:i, s:o, s:{s:o}}", "ret", 0, "peers", peers, "self", "uuid",
                     uuid_to_json(&config->node));
}

/* The log keeps the servers in step, so this only waits for it. */
json_t *volume_sync(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    const char *host = command_text(request, "host", "");
    struct peer_hello hello;
    gfid_t node;

    if (host[0] && host_is_local(&glusterd->paths, host))
        return command_error(-1, 0, "sync from localhost not allowed");
    if (host[0] && peers_visit(glusterd->peers, host, &hello) == 0 && hello.epoch.number > 0 &&
        hello.lists_us && !hello.accepts_us) {
        json_auto_t *advice = peer_explain_rejection(host);
        return command_error(-1, 0, "%s", advice ? json_string_value(advice) : strerror(ENOMEM));
    }
    if (!host[0] || server_of_host(glusterd, host, &node) < 0)
        return command_error(-1, 0, "%s, is not a friend", host);
    peers_catch_up(glusterd->peers);
    const enum peer_state state = peers_state(glusterd->peers, &node, &hello);
    if (state == PEER_TOO_OLD)
        return command_error(-1, 0, "%s " PEER_TOO_OLD_TEXT ". " PEER_UPGRADE_ADVICE, host);
    if (state == PEER_REJECTED)
        return command_error(-1, 0, "%s is rejected. To give it this server's configuration, run "
                                    "'gluster peer probe %s'", host, host);
    if (state == PEER_DIVERGED)
        return command_error(-1, 0, "%s has changed the configuration on its own. On the side to "
                                    "keep, run 'gluster pool survive without HOST force'", host);
    if (state != PEER_UP)
        return command_error(-1, 0, "%s, is not connected at the moment", host);
    int ret = pool_await(glusterd->pool, &hello.epoch, hello.index, env_now_ns());
    return ret < 0 ? command_error(-1, 0, "%s", strerror(-ret)) : command_ok();
}

/* --- this server's own identity --------------------------------------------------------------- */

json_t *uuid_get(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    char node[UUID_TEXT_SIZE];

    (void)request;
    return json_pack("{s:i, s:s}", "ret", 0, "uuid", gfid_format(&config->node, node));
}

static int reset_prepare(struct change *change)
{
    if (change->next->volume_count > 0)
        return refuse(change, "volumes are already present in the cluster. Resetting uuid is not "
                              "allowed");
    if (!config_is_alone(change->next))
        return refuse(change, "trusted storage pool has been already formed. Please detach this "
                              "peer from the pool and reset its uuid.");
    members_fini(&change->next->members);
    gfid_generate(&change->next->node);
    return 0;
}

json_t *uuid_reset(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);
    return change_answer(&change, change_run(&change, reset_prepare));
}
