/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds out who uses a volume now, so that a change of its rules cuts nobody off. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/access/access.h"
#include "mgmt/features/secure/secure.h"
#include "mgmt/process/handshake.h"
#include "mgmt/process/services/services.h"
#include "mgmt/volgen/nfs_service.h"
#include "rpc/brick_report.h"
#include "rpc/json_fields.h"

enum {
    LOW_PORT = 1023,
    HIGH_PORT = 1024
};

#define SEE_HEALTH "so its clients are not known. Fix what 'gluster health' reports"

/* Takes the user. */
static void user_add(json_t *users, json_t *user)
{
    json_auto_t *owned = user;

    for_each_in(known, users, "users")
        if (json_equal(known, owned))
            return;
    field_append(users, "users", TAKE(owned));
}

/* "192.0.2.1:1023" or "[2001:db8::1]:1023"; an IPv4 address may be mapped. */
static json_t *user_of(const json_t *connection)
{
    const char *peer = field_text(connection, "hostname"), *colon = strrchr(peer, ':');
    const size_t skipped = *peer == '[';
    AUTO_FREE char *host = colon ? strndup(peer + skipped, (size_t)(colon - peer) - 2 * skipped)
                                 : NULL;
    const long long uid = command_number(connection, "uid", -1);
    char text[INET6_ADDRSTRLEN];
    struct env_address address;

    if (!host || env_resolve(host, 0, AF_UNSPEC, &address, 1) != 1)
        return NULL;
    address_host(&address, text);
    return json_pack("{s:s, s:s, s:s, s:o?, s:b, s:b, s:b}", "address", text, "kind",
                     field_text(connection, "kind"), "version", field_text(connection, "version"),
                     "uid", uid < 0 ? NULL : json_integer(uid), "login",
                     command_truth(connection, "login"), "key", field_is_known(connection, "key"),
                     "high-port", strtol(colon + 1, NULL, 10) > LOW_PORT);
}

json_t *access_programs(struct glusterd *glusterd, const struct volume *volume)
{
    json_t *request = json_pack("{s:s, s:s}", "command", "status", "view", "clients");
    json_auto_t *all = json_pack("{s:o}", "replies", bricks_survey(glusterd, volume, request));
    json_t *users = all ? json_pack("{s:[]}", "users") : NULL;

    for_each_in(reply, all, "replies") {
        if (!field_is_known(reply, "clients"))
            field_put(users, "incomplete", json_true());
        for_each_in(connection, reply, "clients") {
            json_auto_t *user = user_of(connection);
            if (!user || !field_is_known(connection, "login"))
                field_put(users, "incomplete", json_true());
            else if (!report_omits_client(connection) && !field_is(connection, "kind", "nfs"))
                user_add(users, TAKE(user));
        }
    }
    return users;
}

json_t *nfs_mounts_here(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    json_auto_t *question = json_pack("{s:s, s:s, s:s}", "command", "ask", "what", "nfs-mounts",
                                      "volume", field_text(request, "volume"));
    json_t *reply = NULL;
    const int ret = services_ask(glusterd->services, "nfs", NULL, question,
                                 env_now_ns() + ASK_LIMIT_S * NS_PER_S, &reply);

    if (ret == -ENOTCONN)
        return json_pack("{s:i, s:[]}", "ret", 0, "hosts");
    return ret < 0 ? command_error(-1, -ret, "%s", strerror(-ret)) : reply;
}

int access_nfs_hosts_add(struct change *change, const struct volume *volume, json_t *users)
{
    json_t *request = json_pack("{s:s, s:s}", "command", "nfs-mounts", "volume", volume->name);
    json_auto_t *all = json_pack("{s:o}", "replies",
                                 servers_call(change->glusterd, NULL, request,
                                              env_now_ns() + 2 * ASK_LIMIT_S * NS_PER_S));

    if (!all)
        return -ENOMEM;
    for_each_in(reply, all, "replies") {
        if (!field_is_known(reply, "hosts"))
            return refuse(change, "The NFS server on %s is down or outdated, " SEE_HEALTH,
                          field_text(reply, "host"));
        for_each_in(host, reply, "hosts")
            user_add(users, json_pack("{s:O, s:s}", "address", host, "kind", "nfs"));
    }
    return 0;
}

json_t *volfile_clients_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *all = json_pack("{s:o}", "clients", watchers_list(glusterd->watchers));
    json_t *reply = all ? json_pack("{s:i, s:[]}", "ret", 0, "clients") : NULL;

    for_each_in(client, all, "clients") {
        const struct volume *volume = secure_volume_of(config, field_text(client, "id"));
        if (volume && field_is(request, "volume", volume->name))
            field_append(reply, "clients", json_incref(client));
    }
    return reply;
}

/* Takes the user, unless another at its address needs as much. */
static void volfile_client_add(json_t *users, json_t *user)
{
    json_auto_t *owned = user;

    for_each_in(known, users, "users")
        if (field_is(known, "address", field_text(owned, "address")) &&
            !command_truth(known, "login") &&
            command_truth(known, "key") <= command_truth(owned, "key") &&
            command_truth(known, "high-port") >= command_truth(owned, "high-port"))
            return;
    field_put(owned, "kind", json_string("volfile"));
    field_append(users, "users", TAKE(owned));
}

/* A client may reach glusterd from another address than the bricks, and an idle one reaches only
 * glusterd. The port of GlusterFS's client does not count there. */
static int volfile_clients_add(struct change *change, const struct volume *volume, json_t *users)
{
    json_t *request = json_pack("{s:s, s:s}", "command", "volfile-clients", "volume", volume->name);
    json_auto_t *all = json_pack("{s:o}", "replies",
                                 servers_call(change->glusterd, NULL, request,
                                              env_now_ns() + ASK_LIMIT_S * NS_PER_S));

    for_each_in(reply, all, "replies") {
        if (!field_is_known(reply, "clients"))
            return refuse(change, "glusterd on %s is down or outdated, " SEE_HEALTH,
                          field_text(reply, "host"));
        for_each_in(client, reply, "clients") {
            json_t *user = user_of(client); /* NULL: on the unix socket */
            if (command_truth(client, "is-glusterfs"))
                field_put(user, "high-port", json_false());
            if (user)
                volfile_client_add(users, user);
        }
    }
    return all ? 0 : -ENOMEM;
}

int access_users(struct change *change, const struct volume *volume, json_t **ret_users)
{
    json_auto_t *users = access_programs(change->glusterd, volume);
    int ret = users ? 0 : -ENOMEM;

    if (command_truth(users, "incomplete"))
        return refuse(change, "A brick of volume %s is down or outdated, " SEE_HEALTH,
                      volume->name);
    ret = ret ?: volfile_clients_add(change, volume, users);
    if (ret == 0 && nfs_service_is_wanted(change->before, volume))
        ret = access_nfs_hosts_add(change, volume, users);
    if (ret == 0)
        *ret_users = TAKE(users);
    return ret;
}

enum admission access_user_admission(const json_t *user, const struct admission_rules *rules)
{
    const bool has_login = command_truth(user, "login");
    struct env_address address;

    if (env_resolve(field_text(user, "address"),
                    command_truth(user, "high-port") ? HIGH_PORT : LOW_PORT, AF_UNSPEC, &address,
                    1) != 1)
        return ADMISSION_UNRESOLVED;
    return admission_decide(rules, &(struct admission_caller){ .peer = &address,
                                                               .is_host_known = has_login,
                                                               .is_user_known = has_login });
}
