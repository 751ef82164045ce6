/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/connection/secure.h"

#include <errno.h>

#include "rpc/dict_wire.h"
#include "rpc/mgmt.h"
#include "rpc/secure/identity.h"
#include "xlators/protocol/client/connection/pause.h"
#include "xlators/protocol/client/connection/target.h"

enum {
    SETVOLUME = 1,
    LOOK_S = 1,
    PROBE_LIMIT_S = 5,
    PROBE_PAUSE_S = 3,
};

static const char *authority_of(const struct remote *remote, const struct remote_target *target)
{
    return remote->requires_rdma ? NULL : dict_get_str(target->options, AUTHORITY_OPTION);
}

void remote_key_choose(struct remote *remote, struct remote_target *target)
{
    const char *authority = authority_of(remote, target);
    /* A running mount keeps what works: the host's key may be for other volumes. */
    const bool stays_plain = remote->is_plain && !target->tls && remote->last_failure != -EACCES;
    struct tls_config *tls = authority && !stays_plain ? identity_tls(authority) : NULL;

    if (tls) {
        tls_config_unref(target->tls);
        target->tls = tls;
    }
    remote->has_key = tls;
    remote->is_plain = !target->tls;
}

bool remote_key_is_pending_locked(const struct remote *remote)
{
    return authority_of(remote, &remote->target) ? remote->is_plain : remote->has_key;
}

static int brick_ask(struct rpc_client *client, const struct remote_target *target,
                     uint64_t until_ns)
{
    const struct rpc_cred cred = { .flavor = RPC_AUTH_V3 };
    AUTO(dict) request = dict_new();
    AUTO(rpc_call) call = NULL;
    int32_t result = -1;

    call = rpc_call_new(client, RPC_HANDSHAKE_PROGRAM, RPC_HANDSHAKE_VERSION, SETVOLUME, &cred);
    if (!call || !request ||
        dict_set_str(request, POOL_CHECK_KEY, dict_get_str(target->options, "subdir-mount") ?: "/"))
        return -ENOMEM;
    call->until_ns = until_ns;
    dict_encode_legacy(rpc_call_writer(call), request);
    return rpc_call_run(call) ?: reader_i32(&call->body, &result) ?: result < 0 ? -EACCES : 0;
}

static int dial(struct rpc_client *client, const struct remote_target *target, uint16_t port,
                uint64_t until_ns)
{
    rpc_client_disconnect_wait(client);
    return rpc_connect_host(client, target->path ?: target->host, port, target->family,
                            target->bind, until_ns);
}

/* A working connection is not given up while the brick's glusterd is down, or refuses the key. */
static int probe(struct remote *remote, const struct remote_target *target)
{
    const char *authority = authority_of(remote, target);
    AUTO(tls_config) tls = authority ? identity_tls(authority) : NULL;
    const uint64_t until_ns = env_now_ns() + PROBE_LIMIT_S * NS_PER_S;
    AUTO(rpc_client) client = NULL;
    uint16_t port = target->port;

    if (authority && !tls)
        return -ENOKEY;
    int ret = rpc_client_new(&(struct rpc_client_config){ .log = &remote->xl->log }, &client);
    if (ret < 0)
        return ret;
    rpc_client_set_tls(client, tls);
    if (!port && !target->path)
        ret = dial(client, target, GLUSTERD_PORT, until_ns)
                  ?: glusterd_port_of_brick(client, target->subvolume, until_ns, &port);
    return ret ?: dial(client, target, port, until_ns) ?: brick_ask(client, target, until_ns);
}

void remote_key_watch_locked(struct remote *remote)
{
    pthread_mutex_t *mutex = &remote->mutex;
    struct remote_target target = { 0 };

    assert(remote_is_locked(remote));
    if (remote->pause.is_running)
        remote->key_look_ns = env_now_ns() + LOOK_S * NS_PER_S;
    if (env_now_ns() < remote->key_look_ns) { /* woken or late, the caller looks again */
        (void)fcond_wait_until(&remote->changed, mutex, "a key", remote->key_look_ns);
        return;
    }
    int ret = remote_target_copy(&target, &remote->target);
    hold_end(&mutex);
    ret = ret ?: probe(remote, &target);
    remote_target_fini(&target);
    if (ret == 0)
        log_info(remote->xl, 0, "reconnecting %s TLS", remote->has_key ? "without" : "with");
    hold_begin(&remote->mutex);
    remote->key_look_ns = env_now_ns() +
                          (ret && ret != -ENOKEY ? PROBE_PAUSE_S : LOOK_S) * NS_PER_S;
    if (ret == 0)
        remote_pause_reconnect_locked(remote);
}
