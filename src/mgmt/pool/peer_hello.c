/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Connects to another server and finds out what it is. */
#include <errno.h>
#include <stdio.h>

#include "core/version.h"
#include "fop/peer_release.h"
#include "mgmt/pool/peer_parts.h"

enum {
    ADDRESSES_MAX = 4,
    CONNECT_LIMIT_S = 2,
    HELLO_LIMIT_S = 4,
    DUMP_PROCEDURE = 1,
};

/* --- the message ------------------------------------------------------------------------------ */

json_t *peer_hello_to_json(const struct peer_hello *hello)
{
    return json_pack("{s:i, s:o, s:s, s:o, s:I, s:I, s:I, s:i, s:b, s:b, s:b, s:b, s:s, s:s, s:s}",
                     "ret", 0, "node", uuid_to_json(&hello->node), "key", hello->key, "epoch",
                     epoch_to_json(&hello->epoch), "index", (json_int_t)hello->index, "last",
                     (json_int_t)hello->log.last, "last-term", (json_int_t)hello->log.last_term,
                     "log-errno", -hello->log.error, "listed", hello->lists_us, "accepted",
                     hello->accepts_us, "unused", hello->is_unused, "joinable", hello->is_joinable,
                     "name", hello->our_name, "release", MORTAR_VERSION, "unaccepted",
                     hello->unaccepted_address);
}

bool peer_hello_is_too_old(const struct peer_hello *hello)
{
    return release_is_before(hello->release, PEER_RELEASE_MIN);
}

int peer_hello_of_json(const json_t *json, struct peer_hello *ret_hello)
{
    struct peer_hello hello = {
        .node = uuid_field(json, "node"),
        .index = (uint64_t)command_number(json, "index", 0),
        .log = { .last = (uint64_t)command_number(json, "last", 0),
                 .last_term = (uint64_t)command_number(json, "last-term", 0),
                 .error = -(uint8_t)command_number(json, "log-errno", 0) },
        .lists_us = command_truth(json, "listed"),
        .accepts_us = command_truth(json, "accepted"),
        .is_unused = command_truth(json, "unused"),
        .is_joinable = command_truth(json, "joinable"),
    };

    snprintf(hello.key, sizeof(hello.key), "%s", command_text(json, "key", ""));
    snprintf(hello.release, sizeof(hello.release), "%s", command_text(json, "release", ""));
    snprintf(hello.our_name, sizeof(hello.our_name), "%s", command_text(json, "name", ""));
    snprintf(hello.unaccepted_address, sizeof(hello.unaccepted_address), "%.*s",
             (int)strspn(command_text(json, "unaccepted", ""), "0123456789abcdef.:"),
             command_text(json, "unaccepted", ""));
    if (gfid_is_null(&hello.node) || !hello.key[0] ||
        epoch_of_json(json_object_get(json, "epoch"), &hello.epoch) < 0)
        return -EBADMSG;
    *ret_hello = hello;
    return 0;
}

int peer_greet(struct peers *peers, struct rpc_client *client, bool is_probe,
               struct peer_hello *ret_hello)
{
    AUTO(config) config = pool_get(peers->glusterd->pool);
    char host[MEMBER_NAME_SIZE] = "", key[TLS_NAME_SIZE];
    json_auto_t *reply = NULL;

    if (is_probe && gethostname(host, sizeof(host) - 1) < 0)
        return -errno;
    json_auto_t *request = json_pack("{s:s, s:o, s:s*}", "command", "hello", "node",
                                     uuid_to_json(&config->node), "host", is_probe ? host : NULL);
    const uint64_t limit_s = is_probe ? 3 * PEER_CALL_LIMIT_S : HELLO_LIMIT_S; /* a name lookup */
    int ret = command_call(client, request, env_now_ns() + limit_s * NS_PER_S, &reply);
    if (ret == 0)
        ret = peer_hello_of_json(reply, ret_hello);
    if (ret < 0)
        return ret;
    rpc_client_tls_name(client, key);
    return strcmp(key, ret_hello->key) == 0 ? 0 : -EKEYREJECTED;
}

/* --- its management port ---------------------------------------------------------------------- */

/* Returns 1 if the glusterd at that address has GlusterFS's peer program, 0 if not, or -errno. */
static int management_examine(struct peers *peers, struct env_address address)
{
    static const struct rpc_cred cred = { .flavor = RPC_AUTH_V2 };
    static const char program[] = "GlusterD svc peer";
    const uint64_t until_ns = env_now_ns() + HELLO_LIMIT_S * NS_PER_S;
    AUTO(rpc_client) client = NULL;
    AUTO(tls_config) tls = NULL;

    address_set_port(&address, peers->glusterd->paths.listen_port);
    int ret = tls_management_config(&tls);
    if (ret == 0)
        ret = rpc_client_new(&(struct rpc_client_config){ .name = "pool" }, &client);
    if (ret < 0)
        return ret;
    rpc_client_set_tls(client, tls);
    ret = rpc_client_connect(client, &address, RPC_BIND_ANY, until_ns);
    if (ret < 0)
        return ret;
    AUTO(rpc_call)
    call = rpc_call_new(client, RPC_DUMP_PROGRAM, RPC_DUMP_VERSION, DUMP_PROCEDURE, &cred);
    if (!call)
        return -ENOMEM;
    call->until_ns = until_ns;
    writer_u64(rpc_call_writer(call), 0);
    ret = rpc_call_run(call);
    if (ret < 0)
        return ret;
    return memmem(call->body.pos, reader_left(&call->body), program, strlen(program)) != NULL;
}

bool peer_is_certified(struct peers *peers, const struct env_address *address)
{
    AUTO(tls_config) tls = NULL;

    return tls_management_config(&tls) == 0 && (!tls || management_examine(peers, *address) == 0);
}

/* --- connecting ------------------------------------------------------------------------------- */

int peer_connect(struct peers *peers, struct rpc_client *client, const char *host)
{
    struct env_address addresses[ADDRESSES_MAX];
    int count = rpc_client_resolve(client, host, peer_port(&peers->glusterd->paths), AF_UNSPEC,
                                   addresses, ADDRESSES_MAX);
    int ret = count < 0 ? count : -ENOENT;

    rpc_client_set_tls(client, peers->tls);
    for (int i = 0; i < count && ret < 0; i++) {
        ret = rpc_client_connect(client, &addresses[i], RPC_BIND_LOW,
                                 env_now_ns() + CONNECT_LIMIT_S * NS_PER_S);
        if (ret == -ECONNREFUSED && management_examine(peers, addresses[i]) == 1)
            return -EPROTONOSUPPORT;
    }
    return ret;
}

int peers_visit(struct peers *peers, const char *host, struct peer_hello *ret_hello)
{
    AUTO(rpc_client) client = NULL;

    if (!peers)
        return -ENOTCONN;
    int ret = rpc_client_new(&(struct rpc_client_config){ .name = "pool" }, &client);
    if (ret == 0)
        ret = peer_connect(peers, client, host);
    return ret < 0 ? ret : peer_greet(peers, client, true, ret_hello);
}
