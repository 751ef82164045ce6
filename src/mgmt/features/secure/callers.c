/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who may ask what on glusterd's TCP port. Rights are looked up for each request. */
#include <errno.h>

#include "mgmt/features/secure/records.h"
#include "mgmt/process/handshake.h"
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
           secure_key_is_servers(glusterd, config, key) || is_own_client(glusterd, conn, "");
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

/* Returns false for a command that is served as in any pool. */
static bool reply_make(struct glusterd *glusterd, const struct config *config,
                       struct rpc_conn *conn, const json_t *request, json_t **ret_reply)
{
    const char *key = rpc_conn_key(conn);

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
    const char *hint = field_is(request, "command", "getspec")
                           ? secure_refusal(glusterd, conn, field_text(request, "key"))
                           : NULL;
    if (!hint && (secure_state(config) < POOL_ENFORCED || is_unrestricted(glusterd, config, conn)))
        return false;
    *ret_reply = command_error(-1, EACCES, NOT_A_SERVER);
    field_put(*ret_reply, "hint", json_string(hint ?: ""));
    return true;
}

bool secure_intercept(struct glusterd *glusterd, struct rpc_request *req)
{
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *request = NULL, *reply = NULL;
    struct reader body = req->body;
    uint8_t *bytes;
    uint32_t count;

    if (secure_state(config) == POOL_OPEN)
        return false;
    if (reader_opaque(&body, COMMAND_REQUEST_BYTES_MAX, &bytes, &count) < 0 ||
        command_parse((const char *)bytes, count, &request) < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return true;
    }
    if (!reply_make(glusterd, config, req->conn, request, &reply))
        return false;
    AUTO_FREE char *text = json_dumps(reply, JSON_COMPACT);
    writer_str(rpc_reply_begin(req), text ?: "");
    rpc_reply_send(req, NULL);
    return true;
}
