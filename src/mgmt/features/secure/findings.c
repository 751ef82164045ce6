/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What `gluster health` says about a secured pool. */
#include "mgmt/health/findings.h"

#include <stdio.h>
#include <stdlib.h>

#include "mgmt/config/records/access.h"
#include "mgmt/features/secure/records.h"
#include "mgmt/volgen/nfs_service.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    NAMED_MAX = 10
};

static void not_enforced(struct finding *f)
{
    if (secure_state(f->config) != POOL_PERMISSIVE)
        return;
    finding_text(f, "The pool is being secured, and still admits clients without a key.");
    finding_fix(f, NULL, "gluster pool secure enforce");
}

/* A program that browses snapshots is in both lists. */
static json_t *keyless_list(const json_t *volume)
{
    json_t *list = json_pack("{s:[]}", "all");

    for_each_in(client, volume, "clients")
        if (command_truth(client, "keyless"))
            field_append(list, "all", json_incref(client));
    for_each_in(client, volume, "keyless-on-snapshots") {
        bool is_new = true;
        for_each_in(known, list, "all")
            is_new &= field_number(known, "pid") != field_number(client, "pid") ||
                      !field_is(known, "address", field_text(client, "address"));
        if (is_new)
            field_append(list, "all", json_incref(client));
    }
    return list;
}

static bool client_at(const struct finding *f, const char *address,
                      struct client_record *ret_client)
{
    for_each_in(volume, f->report, "volumes")
        for_each_in(client, volume, "clients")
            if (field_is(client, "address", address) && field_is_known(client, "name"))
                return client_by_name(f->config, field_text(client, "name"), ret_client);
    for (ret_client->line = 0; client_next(f->config, ret_client);)
        if (strcmp(ret_client->address, address) == 0)
            return true;
    return false;
}

static void keyless_advise(struct finding *f, const json_t *program)
{
    const char *address = field_text(program, "address"), *server = field_text(f->report, "server");
    struct client_record client;

    if (field_is(program, "version", "glusterfs")) {
        finding_fix(f, NULL, "gluster client add <NAME> %s | gluster-join --directory <DIR> %s -",
                    f->name, server);
        finding_advice(f,
                       "%s runs GlusterFS. Copy those files to its OpenSSL "
                       "directory, create /var/lib/glusterd/secure-access there, and mount again.",
                       address);
    } else if (!client_at(f, address, &client)) {
        finding_fix(f, NULL, "gluster client add <NAME> %s", f->name);
    } else if (!client_grants(f->config, client.name, f->configured)) {
        finding_fix(f, NULL, "gluster client add %s %s", client.name, f->name);
        finding_advice(f, "%s has joined as %s, which lacks this volume.", address, client.name);
    } else {
        finding_fix(f, address, "gluster-join --group <GROUP> <SERVER>");
        finding_advice(f,
                       "It has joined as %s, but the program's user may not read the key. "
                       "Otherwise check its directory in 'gluster client list'.",
                       client.name);
    }
}

static void client_keyless(struct finding *f)
{
    json_auto_t *list = keyless_list(f->volume);
    const size_t count = field_count(list, "all");
    char names[NAMED_MAX * 96] = "";

    for_each_in(client, list, "all")
        if (client_index < NAMED_MAX)
            snprintf(names + strlen(names), sizeof(names) - strlen(names), "%spid %lld on %.60s",
                     client_index ? ", " : "", field_number(client, "pid"),
                     field_text(client, "address"));
    if (count == 0)
        return;
    finding_text(f, "Enforcing keys would shut out %s of volume %s: %s%s.",
                 human_count((long long)count, "client", "clients").text, f->name, names,
                 count > NAMED_MAX ? " and more" : "");
    keyless_advise(f, json_array_get(json_object_get(list, "all"), 0));
}

static void nfs_not_secured(struct finding *f)
{
    AUTO_FREE char *clients = access_nfs_clients(f->config, f->configured);

    if (secure_state(f->config) >= POOL_PERMISSIVE &&
        nfs_service_is_wanted(f->config, f->configured) && host_list_is_open(clients))
        finding_text(f, "Volume %s is exported over NFS, which needs no key and is not encrypted.",
                     f->name);
}

static void identity_failed(struct finding *f)
{
    if (field_is_known(f->server, "identity-error"))
        finding_text(f, "Server %s cannot store its certificate: %s.", f->name,
                     field_text(f->server, "identity-error"));
}

const struct finding_kind secure_findings[] = {
    { "IDENTITY_NOT_STORED", SEVERITY_WARNING, SCOPE_SERVER, identity_failed,
      "Clients may not reach its bricks. Make /var/lib/glusterd/identities writable there." },
    { "CLIENT_WITHOUT_KEY", SEVERITY_NOTICE, SCOPE_VOLUME, client_keyless,
      "Then run gluster-join on that host, with --group for programs that do not run as root." },
    { "KEYS_NOT_ENFORCED", SEVERITY_NOTICE, SCOPE_POOL, not_enforced,
      "First let every client join, also those that are not connected now." },
    { "NFS_NOT_SECURED", SEVERITY_NOTICE, SCOPE_VOLUME, nfs_not_secured,
      "Limit its clients with nfs.rpc-auth-allow, or set nfs.disable on." },
    { 0 },
};
