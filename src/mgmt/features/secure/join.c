/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The server's side of gluster-join. Its request comes from anybody. */
#include <errno.h>
#include <stdio.h>

#include "core/address.h"
#include "mgmt/features/secure/records.h"
#include "mgmt/health/event.h"
#include "rpc/json_fields.h"
#include "rpc/secure/certificate.h"

struct joining {
    struct change change;
    const char *key, *former;
    char address[CLIENT_ADDRESS_SIZE], replaced[TLS_FINGERPRINT_SIZE];
    char digest[TOKEN_DIGEST_SIZE];
    struct client_record client;
};

static int token_check(struct joining *joining, const struct config *config)
{
    struct client_record *client = &joining->client, other;
    struct change *change = &joining->change;

    for (client->line = 0; client_next(config, client);) {
        if (strcmp(client->token, joining->digest) != 0)
            continue;
        if (client->token_end_s < env_wallclock().tv_sec)
            return refuse(change, "The token has expired. 'gluster client token %s' makes another",
                          client->name);
        if ((client_by_key(config, joining->former, &other) ||
             client_by_key(config, joining->key, &other)) &&
            strcmp(other.name, client->name) != 0)
            return refuse(
                change,
                "This host has already joined as %s. Give that client more volumes with "
                "'gluster client add %s', or remove it first. On a copy of that host, run "
                "'gluster-join --leave SERVER' instead",
                other.name, other.name);
        return 0;
    }
    return refuse(change, "The token has been used or withdrawn, or is mistyped. 'gluster client "
                          "token NAME' makes another");
}

static int join_prepare(struct change *change)
{
    struct joining *joining = container_of(change, struct joining, change);
    struct client_record *client = &joining->client;
    const int ret = token_check(joining, change->next);

    if (ret < 0)
        return ret;
    memcpy(joining->replaced, client->key, sizeof(client->key));
    memcpy(client->address, joining->address, sizeof(client->address));
    snprintf(client->key, sizeof(client->key), "%s", joining->key);
    client->token[0] = '\0';
    client->token_end_s = 0;
    return client_put(change->next, client);
}

/* Only a valid token makes the pool do any work. */
static int key_enlist(struct joining *joining, const struct config *config, const char *token)
{
    struct change *change = &joining->change;
    int ret = token_digest(token, joining->digest) ?: token_check(joining, config);

    ret = ret ?: change_run(change, join_prepare);
    if (ret == 0 && joining->replaced[0] && strcmp(joining->replaced, joining->key) != 0)
        client_suspend(change, joining->replaced, NULL);
    for (unsigned i = 0; ret == 0 && i < change->next->volume_count; i++)
        if (client_grants(change->next, joining->client.name, change->next->volumes[i]))
            change_await_rules(change, change->next->volumes[i]);
    if (ret == 0)
        log_info("management", 0, "client %s has joined from %s with key %s", joining->client.name,
                 joining->address, joining->key);
    return ret;
}

static json_t *welcome(const struct config *config, const char *name, const char *subject)
{
    AUTO_FREE char *certificate = authority_sign(config, name, subject);
    AUTO_FREE char *servers = secure_server_names(config, true);

    return json_pack("{s:i, s:s, s:s, s:s, s:s}", "ret", 0, "name", name, "certificate",
                     certificate, "servers", servers, "replaces", former_authorities(config));
}

json_t *client_join(struct glusterd *glusterd, const json_t *request, struct rpc_conn *conn)
{
    const char *key = rpc_conn_key(conn);
    AUTO(config) config = pool_get(glusterd->pool);
    const char *subject = field_text(request, "certificate");
    struct joining joining = { .change = change_of(glusterd, NULL, NULL),
                               .key = key,
                               .former = field_text(request, "former") };
    struct certificate_facts facts;

    address_host(rpc_conn_address(conn), joining.address);
    if (certificate_inspect(subject, &facts) < 0 || strcmp(facts.key, key) != 0)
        return command_error(-1, EINVAL, "The certificate is not for the key of this connection");
    const int ret = client_by_key(config, key, &joining.client)
                        ? 0
                        : key_enlist(&joining, config, field_text(request, "token"));
    json_t *reply = ret < 0 ? change_answer(&joining.change, ret)
                            : welcome(config, joining.client.name, subject);
    change_fini(&joining.change);
    return reply;
}

void join_events_add(json_t *events, const struct config *before, const struct config *now)
{
    json_auto_t *known = clients_by_key(before);

    for_each_client(client, now)
        if (known && client.key[0] && !field_is_known(known, client.key))
            json_array_append_new(events,
                                  event_new("CLIENT_JOINED", NULL, client.name,
                                            "Client %s has joined%s%s.", client.name,
                                            client.address[0] ? " from " : "", client.address));
}
