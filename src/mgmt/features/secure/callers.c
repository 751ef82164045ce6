/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who may ask what on glusterd's TCP port. Rights are looked up for each request. */
#include <errno.h>

#include "core/log.h"
#include "mgmt/features/secure/records.h"
#include "mgmt/process/handshake.h"
#include "mgmt/process/local_user.h"
#include "rpc/json_fields.h"

#define UNKNOWN_KEY                                                                                \
    "the pool does not know this client's key: it has been removed or replaced, or is for "        \
    "another pool. Run 'gluster client add' on a server, and gluster-join on the client"
#define OTHER_VOLUME "this client has no access to a volume of that name: see 'gluster client list'"
#define NOT_A_SERVER "The pool is secured: run this command as root on one of its servers"

bool secure_key_is_servers(struct glusterd *glusterd, const struct config *config, const char *key)
{
    return key && *key &&
           (members_find_key(&config->members, key) || strcmp(key, pool_key(glusterd->pool)) == 0);
}

static bool is_unrestricted(struct glusterd *glusterd, const struct config *config,
                            struct rpc_conn *conn)
{
    const char *key = rpc_conn_key(conn);

    return secure_state(config) < (key ? POOL_PERMISSIVE : POOL_ENFORCED) ||
           rpc_conn_address(conn)->sockaddr.ss_family == AF_UNIX ||
           secure_key_is_servers(glusterd, config, key) || local_user_is_root(glusterd, conn);
}

const char *secure_refusal(struct glusterd *glusterd, struct rpc_conn *conn, const char *volfile_id)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const char *key = rpc_conn_key(conn);
    struct client_record client;

    if (is_unrestricted(glusterd, config, conn))
        return NULL;
    if (!key || !client_by_key(config, key, &client))
        return key ? UNKNOWN_KEY : REFUSAL_NO_KEY;
    if (!volfile_id || secure_state(config) < POOL_ENFORCED) /* its older mounts have no key */
        return NULL;
    const struct volume *volume = secure_volume_of(config, volfile_id);
    return volume && client_grants(config, client.name, volume) ? NULL : OTHER_VOLUME;
}

int secure_admit(struct glusterd *glusterd, struct volfile_caller *caller)
{
    const char *why = secure_refusal(glusterd, caller->conn, caller->id);

    if (!why)
        return 0;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = secure_volume_of(config, caller->id);
    const struct refusal refusal = refusal_from(REFUSAL_KEY, volume ? volume->name : NULL,
                                                rpc_conn_address(caller->conn));
    if (refusals_note(&glusterd->refusals, &refusal))
        log_warn("management", 0, "refusing %s: %s", rpc_conn_peer(caller->conn), why);
    return -EACCES;
}

bool secure_screen(struct glusterd *glusterd, struct rpc_conn *conn, const json_t *request,
                   json_t **ret_reply)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const char *key = rpc_conn_key(conn);

    if (secure_state(config) == POOL_OPEN)
        return false;
    if (key && field_is(request, "command", "authority")) {
        AUTO_FREE char *certificate = authority_certificate(config);
        *ret_reply = json_pack("{s:i, s:s}", "ret", 0, "certificate", certificate);
        return true;
    }
    if (key && field_is(request, "command", "client-join")) {
        *ret_reply = client_join(glusterd, request, conn);
        if (command_number(*ret_reply, "ret", -1) == 0 && field_is_known(request, "token"))
            watchers_close_keyless(glusterd->watchers, rpc_conn_address(conn));
        return true;
    }
    const bool is_getspec = field_is(request, "command", "getspec");
    const char *hint = is_getspec ? secure_refusal(glusterd, conn, field_text(request, "key"))
                                  : NULL;
    if (!hint && (is_getspec || secure_state(config) < POOL_ENFORCED ||
                  is_unrestricted(glusterd, config, conn)))
        return false;
    *ret_reply = command_error(-1, EACCES, NOT_A_SERVER);
    field_put(*ret_reply, "hint", json_string(hint ?: ""));
    return true;
}
