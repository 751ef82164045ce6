/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* pool-rename: gives servers other names or addresses, everywhere in the configuration at once.
 *
 * When all addresses have changed, the pool has no majority for that change. So each server is
 * first told where the others are now. Their keys show that they are the same servers. The bricks
 * stay the same too, so they keep running, and keep their votes and their topology epoch. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/command/change.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/volume.h"
#include "mgmt/pool/peers.h"
#include "mgmt/store/store_text.h"
#include "mgmt/volume/commands.h"

#define THIN_ARBITER_LINE STORE_THIN_ARBITER "/hostname"

enum {
    CONNECT_LIMIT_S = 30,
    POLL_MS = 100,
};

/* NULL: that name stays. */
static const char *new_name_of(const json_t *request, const char *old)
{
    for_each_in(pair, request, "names")
        if (strcasecmp(field_text(pair, "old"), old) == 0)
            return field_text(pair, "new");
    return NULL;
}

/* --- finding the servers ---------------------------------------------------------------------- */

/* Without the resolver, in which the old name may be gone or belong to another machine. */
static const gfid_t *node_named(const struct config *config, const char *name)
{
    const struct member *member = members_find_name(&config->members, name);

    for (unsigned i = 0; !member && i < config->volume_count; i++)
        for (unsigned j = 0; j < config->volumes[i]->brick_count; j++)
            if (strcasecmp(config->volumes[i]->bricks[j].host, name) == 0)
                return &config->volumes[i]->bricks[j].node;
    return member ? &member->node : NULL;
}

static int pair_check(struct change *change, const struct config *config, json_t *pair)
{
    const char *old = field_text(pair, "old"), *new = field_text(pair, "new");
    const gfid_t *node = node_named(config, old);
    struct peer_hello hello;

    if (!node)
        return refuse(change,
                      "%s is not the name of a server or a brick's host. 'gluster peer status' "
                      "and 'gluster volume info' show the names",
                      old);
    if (new_name_of(change->request, old) != new)
        return refuse(change, "%s is given twice", old);
    if (host_is_floating(change->glusterd, new))
        return refuse(change, FLOATING_HOST_REFUSAL, new);
    field_put(pair, "node", uuid_to_json(node));
    if (gfid_equal(node, &config->node))
        return host_is_local(&change->glusterd->paths, new)
                   ? 0
                   : refuse(change, "%s is this server, but %s is not one of its addresses", old,
                            new);
    const struct member *member = members_find(&config->members, node);
    if (peers_visit(change->glusterd->peers, new, &hello) < 0)
        return refuse(change, "No glusterd of Mortar replies at %s. Start it, or rename %s later",
                      new, old);
    if (!member || !gfid_equal(&hello.node, node) || strcmp(hello.key, member->key) != 0)
        return refuse(change, "The server at %s is not %s", new, old);
    return 0;
}

json_t *peers_redirect_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;

    for_each_in(pair, request, "names") {
        const gfid_t node = uuid_field(pair, "node");
        peers_redirect(glusterd->peers, &node, field_text(pair, "new"));
    }
    peers_refresh(glusterd->peers);
    return command_ok();
}

static int servers_redirect(struct change *change)
{
    struct glusterd *glusterd = change->glusterd;
    const uint64_t until_ns = env_now_ns() + CONNECT_LIMIT_S * NS_PER_S;

    json_decref(peers_redirect_here(change->request, glusterd));
    for_each_in(pair, change->request, "names") {
        const gfid_t node = uuid_field(pair, "node");
        while (!server_is_connected(glusterd, &node) && env_now_ns() < until_ns)
            env_sleep(POLL_MS * NS_PER_MS);
    }
    json_auto_t *replies = servers_call(glusterd, NULL,
                                        json_pack("{s:s, s:O}", "command", "peers-redirect",
                                                  "names",
                                                  json_object_get(change->request, "names")),
                                        env_now_ns() + CONNECT_LIMIT_S * NS_PER_S);
    return replies ? 0 : -ENOMEM;
}

/* --- the change ------------------------------------------------------------------------------- */

static int member_rename(struct change *change, struct member *member)
{
    const struct member before = *member;
    int ret = 0;

    member->name_count = 0;
    memset(member->names, 0, sizeof(member->names));
    for (unsigned i = 0; i < before.name_count && ret == 0; i++)
        ret = member_add_name(member,
                              new_name_of(change->request, before.names[i]) ?: before.names[i]);
    for_each_in(pair, change->request, "names") { /* only bricks may have had the old name */
        const gfid_t node = uuid_field(pair, "node");
        if (ret == 0 && gfid_equal(&node, &member->node))
            ret = member_add_name(member, field_text(pair, "new"));
    }
    return ret < 0 ? refuse(change, "A server can have at most %d valid names", MEMBER_NAMES_MAX)
                   : 0;
}

static int brick_rename(struct change *change, const struct volume *volume, struct brick *brick)
{
    const char *name = new_name_of(change->request, brick->host);
    const bool is_six = strcmp(volume_option(volume, "transport.address-family") ?: "", "inet6") ==
                        0;
    struct env_address address;

    if (!name)
        return 0;
    if (env_resolve(name, 0, is_six ? AF_INET6 : AF_INET, &address, 1) <= 0)
        return refuse(change, "%s has no IPv%d address, which volume %s needs", name,
                      is_six ? 6 : 4, volume->name);
    if (strlen(name) + strlen(brick->path) + strlen(volume->name) + strlen("..vol") > NAME_MAX)
        return refuse(change, "The name of brick %s:%s would be too long", name, brick->path);
    free(brick->host);
    brick->host = strdup(name);
    return brick->host ? 0 : -ENOMEM;
}

static int volume_rename_hosts(struct change *change, const char *name)
{
    struct volume *volume = config_edit_volume(change->next, name);

    if (!volume)
        return -ENOMEM;
    const char *arbiter = new_name_of(change->request,
                                      option_set_get(&volume->others, THIN_ARBITER_LINE) ?: "");
    int ret = arbiter ? option_set_put(&volume->others, THIN_ARBITER_LINE, arbiter) : 0;
    for (unsigned i = 0; i < volume->brick_count && ret == 0; i++)
        ret = brick_rename(change, volume, &volume->bricks[i]);
    return ret;
}

static void entry_rename(struct snapshot_entry *entry, const void *request)
{
    entry->host = new_name_of(request, entry->host) ?: entry->host;
}

static int rename_prepare(struct change *change)
{
    struct config *next = change->next;
    int ret = 0;

    for_each_in(pair, change->request, "names") {
        const char *name = field_text(pair, "new");
        const gfid_t node = uuid_field(pair, "node"), *owner = node_named(next, name);
        if (owner && !gfid_equal(owner, &node) && !new_name_of(change->request, name))
            return refuse(change, "%s is the name of another server. Rename both together", name);
    }
    for (unsigned i = 0; i < next->members.count && ret == 0; i++)
        ret = member_rename(change, &next->members.list[i]);
    for (unsigned i = 0; i < next->volume_count && ret == 0; i++)
        ret = volume_rename_hosts(change, next->volumes[i]->name);
    return ret ?: snapshots_edit_entries(next, entry_rename, change->request);
}

json_t *pool_rename(const json_t *request, void *arg)
{
    json_auto_t *plan = json_pack("{s:o}", "names",
                                  json_deep_copy(json_object_get(request, "names")));
    CHANGE change = change_of(arg, plan, NULL);
    AUTO(config) config = pool_get(change.glusterd->pool);
    int ret = field_count(plan, "names") > 0 ? 0 : refuse(&change, "No server was named");

    if (ret == 0 && members_are_unformed(&config->members))
        ret = -ENOLINK;
    for_each_in(pair, plan, "names")
        ret = ret ?: pair_check(&change, config, pair);
    ret = ret ?: servers_redirect(&change) ?: change_run(&change, rename_prepare);
    json_t *reply = change_answer(&change, ret);
    if (ret == 0)
        field_put(reply, "notes",
                  json_string("Mount again on clients that have lost all servers. Check auth.allow "
                              "and /etc/fstab for the old names."));
    return reply;
}
