/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What `gluster health` says about a secured pool. */
#include "mgmt/health/findings.h"

#include <stdio.h>

#include "mgmt/features/secure/secure.h"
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

static void client_keyless(struct finding *f)
{
    char names[NAMED_MAX * 96] = "";
    unsigned count = 0;

    for_each_in(client, f->volume, "clients")
        if (command_truth(client, "keyless") && count++ < NAMED_MAX)
            snprintf(names + strlen(names), sizeof(names) - strlen(names), "%spid %lld on %.60s",
                     count > 1 ? ", " : "", field_number(client, "pid"),
                     field_text(client, "address"));
    if (count == 0)
        return;
    finding_text(f, "Enforcing keys would shut out %s of volume %s: %s%s.",
                 human_count(count, "client", "clients").text, f->name, names,
                 count > NAMED_MAX ? " and more" : "");
    finding_fix(f, NULL, "gluster client add <NAME> %s", f->name);
}

static void nfs_not_secured(struct finding *f)
{
    if (secure_state(f->config) >= POOL_PERMISSIVE &&
        nfs_service_is_wanted(f->config, f->configured))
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
