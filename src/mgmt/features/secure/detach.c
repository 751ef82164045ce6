/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `peer detach` withdraws a server's key, which its own mounts use. */
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/secure/records.h"
#include "rpc/json_fields.h"
#include "rpc/secure/certificate.h"
#include "rpc/secure/identity.h"

struct leaver {
    const struct config *config;
    const char *key;
    const char *client; /* the name under which it has also joined, or NULL */
};

json_t *client_key_here(const json_t *request, void *arg)
{
    AUTO(identity_dir) list = identities_list();
    struct certificate_facts facts;

    (void)arg;
    for (const struct identity_dir *identity = list; identity; identity = identity->next) {
        if (identity->is_server || !field_is(request, "authority", identity->authority))
            continue;
        AUTO_FREE char *text = identity_file_read(identity->path, IDENTITY_CERTIFICATE);
        if (certificate_inspect(text, &facts) == 0)
            return json_pack("{s:i, s:s}", "ret", 0, "key", facts.key);
    }
    return command_ok();
}

/* The pool's own daemons end with the server's membership. */
static bool is_application(const char *kind)
{
    return strncmp(kind, "fuse", strlen("fuse")) == 0 ||
           strncmp(kind, "gfapi", strlen("gfapi")) == 0;
}

static bool loses_rights(const json_t *program, const void *arg)
{
    const struct leaver *leaver = arg;
    const struct volume *volume = config_volume(leaver->config, field_text(program, "volume"));

    if (!field_is(program, "key", leaver->key) || !is_application(field_text(program, "kind")))
        return false;
    return !leaver->client ||
           grants_exceed("w/", client_grants(leaver->config, leaver->client, volume));
}

int secure_detach(struct change *change, const gfid_t *node, const char *host)
{
    const struct config *config = change->next;
    struct leaver leaver = { config, members_find(&config->members, node)->key, NULL };
    struct client_record client;

    if (secure_state(config) != POOL_OPEN)
        change_note(change,
                    "Its key is withdrawn, so it can now mount only as a client. If it is in "
                    "the wrong hands, also replace the pool's authority, whose key it had.");
    if (secure_state(config) < POOL_PERMISSIVE || command_truth(change->request, "force"))
        return 0;
    json_auto_t *reply = server_call(change->glusterd, node,
                                     json_pack("{s:s, s:s}", "command", "client-key", "authority",
                                               authority_id(config)),
                                     env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    if (client_by_key(config, field_text(reply, "key"), &client))
        leaver.client = client.name;
    json_auto_t *lines = programs_await_none(change->glusterd, loses_rights, &leaver);
    if (!lines)
        return 0;
    return refuse(change,
                  "These mounts and programs use the key of %s, and would lose access:%s\n"
                  "Stop them, let it join as a client of those whole volumes "
                  "('gluster client add'), or add 'force'",
                  host, json_string_value(lines));
}
