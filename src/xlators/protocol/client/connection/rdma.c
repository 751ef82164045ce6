/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/connection/rdma.h"

#include <errno.h>
#include <inttypes.h>

#include "rpc/rdma.h"
#include "rpc/rdma_stream.h"
#include "xlators/protocol/client/connection/same_host.h"

/* A restarted brick waits 8 s for its clients to reclaim their locks. */
#define LOCK_HOLDER_WAIT_NS (2 * NS_PER_S)
#define RETRY_AFTER_TIMEOUT_NS (600 * NS_PER_S)

int remote_rdma_check(struct remote *remote)
{
    char why[RPC_RDMA_WHY_SIZE];
    int ret = remote->uses_tls ? -EKEYREJECTED : env_rdma_check();

    if (ret == 0)
        return 0;
    rpc_rdma_explain(ret, why);
    log_error(remote->xl, 0, "cannot use transport-type %s: %s", remote->transport_type, why);
    return ret;
}

static int require_rdma(struct remote *remote, const struct remote_target *target,
                        const struct rpc_peer_programs *programs, uint64_t until_ns)
{
    char why[RPC_RDMA_WHY_SIZE];
    int ret = rpc_rdma_switch(remote->rpc, programs, target->bind, until_ns, why);

    remote->is_rdma = ret == 0;
    if (ret == 0 || ret == -ECANCELED || ret == remote->last_failure)
        return ret;
    bool is_fatal = ret == -EPROTONOSUPPORT && remote->handshakes == 0;
    remote->last_failure = ret;
    log_error(remote->xl, 0, "cannot use RDMA for brick %s at %s: %s%s", target->subvolume,
              rpc_client_peer(remote->rpc), why, is_fatal ? "" : "; trying again");
    if (is_fatal)
        xlator_notify(remote->xl, EVENT_AUTH_FAILED, NULL); /* a new mount fails at once */
    return ret;
}

static void try_rdma(struct remote *remote, const struct remote_target *target,
                     const struct rpc_peer_programs *programs, uint64_t until_ns)
{
    char why[RPC_RDMA_WHY_SIZE] = "the previous handshake over RDMA failed";
    const uint64_t now_ns = env_now_ns();
    int ret = -EIO;

    if (remote->brick.grant_count > 0)
        until_ns = MIN(until_ns, now_ns + LOCK_HOLDER_WAIT_NS);
    if (!remote->skips_rdma && now_ns >= remote->rdma_retry_ns)
        ret = rpc_rdma_switch(remote->rpc, programs, target->bind, until_ns, why);
    if (ret == -ETIMEDOUT)
        remote->rdma_retry_ns = env_now_ns() + RETRY_AFTER_TIMEOUT_NS;
    remote->is_rdma = ret == 0;
    if (ret < 0 && ret != -ECANCELED && ret != remote->rdma_failure)
        log_warn(remote->xl, 0, "using TCP instead of RDMA for brick %s at %s: %s",
                 target->subvolume, rpc_client_peer(remote->rpc), why);
    remote->rdma_failure = ret;
}

int remote_transport_choose(struct remote *remote, const struct remote_target *target,
                            const struct rpc_peer_programs *programs, uint64_t until_ns)
{
    if (remote->requires_rdma)
        return require_rdma(remote, target, programs, until_ns);
    int ret = same_host_switch(remote, programs, until_ns);
    if (ret == 0 && remote->prefers_rdma && !remote->is_same_host && !target->path)
        try_rdma(remote, target, programs, until_ns);
    return ret;
}

const char *remote_transport_name(struct remote *remote)
{
    HOLD(&remote->mutex);
    if (remote->is_rdma || remote->requires_rdma)
        return "rdma";
    return remote->is_same_host || remote->target.path ? "unix" : "tcp";
}

static void dump_count(void *dump, const char *key, uint64_t value)
{
    dump_value(dump, key, "%" PRIu64, value);
}

void remote_transport_dump(struct remote *remote, struct dump *dump)
{
    dump_value(dump, "brick-transport", "%s", remote_transport_name(remote));
    if (remote->requires_rdma || remote->prefers_rdma)
        rdma_stats_each(dump_count, dump);
}
