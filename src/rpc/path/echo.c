/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/path/echo.h"

#include "core/env_link.h"
#include "core/sync.h"

#define PATIENCE_NS (700 * NS_PER_MS) /* covers two retransmissions */

enum {
    PATIENCE_ROUND_TRIPS = 6
};

struct exchange {
    struct rpc_client *client;
    uint64_t until_ns;
    pthread_mutex_t mutex; /* protects the rest */
    struct fcond ended;
    bool has_ended, is_late;
};

struct rpc_call *echo_call_new(struct rpc_client *client, uint32_t reply_bytes)
{
    static const struct rpc_cred cred = { .flavor = RPC_AUTH_V2 };
    struct rpc_call *call = rpc_call_new(client, RPC_DUMP_PROGRAM, RPC_DUMP_VERSION, RPC_DUMP_NULL,
                                         &cred);

    if (call) {
        writer_u32(rpc_call_writer(call), ECHO_MAGIC);
        writer_u32(rpc_call_writer(call), reply_bytes);
    }
    return call;
}

/* Large packets can stall the TLS handshake too, which takes no deadline. */
static void exchange_watch(void *arg)
{
    struct exchange *exchange = arg;

    HOLD(&exchange->mutex);
    while (!exchange->has_ended && !exchange->is_late)
        exchange->is_late = fcond_wait_until(&exchange->ended, &exchange->mutex, "an echo",
                                             exchange->until_ns) < 0;
    if (exchange->is_late)
        rpc_client_end(exchange->client);
}

static int large_call_run(struct rpc_client *client)
{
    AUTO(rpc_call) call = echo_call_new(client, ECHO_LARGE_BYTES);
    uint8_t *padding = call ? writer_room(rpc_call_writer(call), ECHO_LARGE_BYTES) : NULL;

    if (!padding)
        return -ENOMEM;
    memset(padding, 0, ECHO_LARGE_BYTES);
    const int ret = rpc_call_run(call);
    return ret == -EREMOTEIO ? 0 : ret; /* a refusal is a reply too */
}

static int exchange_run(struct rpc_client *client, int *fd, uint64_t until_ns)
{
    struct exchange exchange = { client, until_ns, .mutex = PTHREAD_MUTEX_INITIALIZER };
    struct fgroup watch;

    fcond_init(&exchange.ended);
    fgroup_init(&watch, 0);
    int ret = fgroup_start(&watch, "echo", exchange_watch, &exchange);
    if (ret == 0)
        ret = rpc_client_switch(client, TAKE_FD(*fd)) ?: large_call_run(client);
    {
        HOLD(&exchange.mutex);
        exchange.has_ended = true;
        fcond_wake_all(&exchange.ended);
    }
    fgroup_wait(&watch, NULL, NULL);
    fgroup_fini(&watch);
    return exchange.is_late ? -EMSGSIZE : ret;
}

int echo_open(const struct echo_target *target, uint32_t segment_bytes,
              struct rpc_client **ret_client)
{
    const struct rpc_client_config config = { .name = "echo", .is_bulk = true };
    const uint64_t began_ns = env_now_ns();
    AUTO_FD fd = env_link_connect(&target->address, NULL, began_ns + target->connect_ns,
                                  target->is_ending, segment_bytes);
    const uint64_t now_ns = env_now_ns();
    AUTO(rpc_client) client = NULL;
    int ret = fd < 0 ? fd : rpc_client_new(&config, &client);

    if (ret < 0)
        return ret;
    rpc_client_set_tls(client, target->tls);
    ret = exchange_run(client, &fd,
                       now_ns + PATIENCE_NS +
                           MIN(PATIENCE_ROUND_TRIPS * (now_ns - began_ns), 2 * NS_PER_S));
    if (ret == 0)
        *ret_client = TAKE(client);
    return ret;
}

int echo_try(const struct echo_target *target, uint32_t segment_bytes)
{
    AUTO(rpc_client) client = NULL;

    return echo_open(target, segment_bytes, &client);
}
