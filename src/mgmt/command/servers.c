/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/servers.h"

#include <errno.h>
#include <stdlib.h>

#include "mgmt/command/dispatch.h"
#include "mgmt/config/records/floating.h"
#include "mgmt/pool/peers.h"

enum {
    APPLY_LIMIT_S = 8,
    READ_APPLY_LIMIT_S = 1,
    IDENTIFY_LIMIT_S = 5
};

/* --- running a step --------------------------------------------------------------------------- */

static json_t *step_run(struct glusterd *glusterd, const json_t *request)
{
    const struct command *step = step_named(command_text(request, "command", ""));

    if (step)
        return step->run(request, glusterd);
    return command_error(-1, EOPNOTSUPP, "unknown command '%.100s'",
                         command_text(request, "command", ""));
}

json_t *server_serve(struct glusterd *glusterd, const json_t *envelope)
{
    const json_t *request = json_object_get(envelope, "request");
    const char *name = command_text(request, "command", "");
    const struct command *step = step_named(name);
    const bool only_reads = !step || (step->flags & COMMAND_READS);
    const uint64_t limit_s = only_reads ? READ_APPLY_LIMIT_S : APPLY_LIMIT_S;
    struct epoch epoch;

    int ret = epoch_of_json(json_object_get(envelope, "epoch"), &epoch);
    if (ret == 0 && epoch.number > 0)
        ret = pool_await(glusterd->pool, &epoch, (uint64_t)command_number(envelope, "index", 0),
                         env_now_ns() + limit_s * NS_PER_S);
    if (ret < 0 && !only_reads)
        return command_error(-1, -ret, "It lacks the latest configuration: %s", strerror(-ret));
    return json_pack("{s:i, s:o}", "ret", 0, "reply", step_run(glusterd, request));
}

/* --- calling ---------------------------------------------------------------------------------- */

static json_t *remote_call(struct glusterd *glusterd, const gfid_t *node, const char *host,
                           json_t *request, uint64_t until_ns)
{
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *envelope = json_pack("{s:s, s:o, s:I, s:O}", "command", "step", "epoch",
                                      epoch_to_json(&config->members.epoch), "index",
                                      (json_int_t)config->index, "request", request);
    json_auto_t *outer = NULL;

    int ret = peers_call(glusterd->peers, node, envelope, until_ns, &outer);
    json_t *reply = json_object_get(outer, "reply");
    if (json_is_object(reply))
        return json_incref(reply);
    if (peers_state(glusterd->peers, node, NULL) == PEER_TOO_OLD)
        reply = command_error(-1, ENOTCONN, "Host %s " PEER_TOO_OLD_TEXT, host);
    else if (ret == -ENOTCONN)
        reply = command_error(-1, ENOTCONN, "Host %s not connected", host);
    else
        reply = command_error(-1, ENOTCONN, "Host %s is not available. %s", host,
                              command_text(outer, "message", strerror(-ret)));
    json_object_set_new(reply, "unreachable", json_true());
    return reply;
}

json_t *server_call(struct glusterd *glusterd, const gfid_t *node, json_t *request,
                    uint64_t until_ns)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct member *member = members_find(&config->members, node);
    const bool is_local = gfid_equal(node, &config->node);
    char uuid[UUID_TEXT_SIZE];
    const char *host = member ? member->names[0] : gfid_format(node, uuid);

    json_t *reply = is_local ? step_run(glusterd, request)
                             : remote_call(glusterd, node, host, request, until_ns);
    json_decref(request);
    json_object_set_new(reply, "node", uuid_to_json(node));
    json_object_set_new(reply, "host", json_string(is_local ? "localhost" : host));
    return reply;
}

struct leg {
    struct glusterd *glusterd;
    const gfid_t *node;
    json_t *request, *reply;
    uint64_t until_ns;
};

static void leg_run(void *arg)
{
    struct leg *leg = arg;

    leg->reply = server_call(leg->glusterd, leg->node, json_incref(leg->request), leg->until_ns);
}

static json_t *legs_run(struct leg *legs, unsigned count)
{
    json_t *replies = json_array();
    struct fgroup group;

    fgroup_init(&group, 0);
    for (unsigned i = 0; i < count; i++)
        if (count == 1 || fgroup_start(&group, "call a server", leg_run, &legs[i]) < 0)
            leg_run(&legs[i]);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for (unsigned i = 0; i < count; i++)
        if (json_array_append_new(replies, legs[i].reply) < 0)
            json_decref(TAKE(replies));
    return replies;
}

json_t *servers_call(struct glusterd *glusterd, const struct volume *volume, json_t *request,
                     uint64_t until_ns)
{
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO_FREE struct leg *legs = calloc(config->members.count + 1, sizeof(*legs));
    json_auto_t *shared = request;
    unsigned count = 0;

    if (!legs)
        return NULL;
    if (!volume || server_has_brick(&config->node, volume))
        legs[count++] = (struct leg){ glusterd, &config->node, shared, NULL, until_ns };
    for (unsigned i = 0; i < config->members.count; i++) {
        const gfid_t *node = &config->members.list[i].node;
        if (!gfid_equal(node, &config->node) && (!volume || server_has_brick(node, volume)))
            legs[count++] = (struct leg){ glusterd, node, shared, NULL, until_ns };
    }
    return legs_run(legs, count);
}

/* --- finding servers -------------------------------------------------------------------------- */

bool server_has_brick(const gfid_t *node, const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (gfid_equal(&volume->bricks[i].node, node))
            return true;
    return false;
}

bool server_is_connected(struct glusterd *glusterd, const gfid_t *node)
{
    AUTO(config) config = pool_get(glusterd->pool);
    struct peer_hello hello;

    return gfid_equal(node, &config->node) ||
           (peer_is_usable(peers_state(glusterd->peers, node, &hello)) && !hello.log.error);
}

static const struct member *member_at_address(const struct members *members, const char *host)
{
    for (unsigned i = 0; i < members->count; i++)
        for (unsigned j = 0; j < members->list[i].name_count; j++)
            if (hosts_share_address(host, members->list[i].names[j]))
                return &members->list[i];
    return NULL;
}

bool host_is_floating(struct glusterd *glusterd, const char *host)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct floating_list list = floating_list_load(config);

    for_each_floating(record, list)
        if (hosts_share_address(host, record->name))
            return true;
    return false;
}

int server_of_host(struct glusterd *glusterd, const char *host, gfid_t *ret_node)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct member *member = members_find_name(&config->members, host);

    if (!member && host_is_floating(glusterd, host))
        return -ENOENT;
    if (!member && host_is_local(&glusterd->paths, host)) {
        *ret_node = config->node;
        return 0;
    }
    if (!member && !(member = member_at_address(&config->members, host)))
        return -ENOENT;
    *ret_node = member->node;
    return 0;
}

json_t *host_is_here(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;

    return json_pack("{s:i, s:b}", "ret", 0, "local",
                     host_is_local(&glusterd->paths, command_text(request, "name", "")));
}

int server_identify(struct glusterd *glusterd, const char *host, gfid_t *ret_node)
{
    unsigned owners = 0;

    if (!host[0])
        return -ENOENT;
    if (server_of_host(glusterd, host, ret_node) == 0)
        return 0;
    json_t *request = json_pack("{s:s, s:s}", "command", "host-is-here", "name", host);
    json_auto_t *replies = servers_call(glusterd, NULL, request,
                                        env_now_ns() + IDENTIFY_LIMIT_S * NS_PER_S);
    for (size_t i = 0; i < json_array_size(replies); i++) {
        if (!command_truth(json_array_get(replies, i), "local"))
            continue;
        *ret_node = uuid_field(json_array_get(replies, i), "node");
        owners++;
    }
    return owners == 1 ? 0 : -ENOENT; /* several servers can have the same private address */
}
