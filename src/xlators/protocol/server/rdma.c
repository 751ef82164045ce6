/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/rdma.h"

#include <errno.h>
#include <inttypes.h>

#include "rpc/rdma.h"
#include "rpc/rdma_stream.h"

static int unusable(struct xlator *xl, int ret)
{
    const struct server *server = xl->state;
    char why[RPC_RDMA_WHY_SIZE];

    rpc_rdma_explain(ret, why);
    if (server->requires_rdma) {
        log_error(xl, 0, "cannot use transport-type %s: %s", server->transport_type, why);
        return ret;
    }
    log_warn(xl, 0, "serving TCP only, not RDMA: %s", why);
    return 0;
}

int server_rdma_init(struct xlator *xl)
{
    struct server *server = xl->state;
    int ret = 0;

    if (server->requires_rdma)
        ret = server->uses_tls ? -EKEYREJECTED : env_rdma_check();
    return ret < 0 ? unusable(xl, ret) : rpc_rdma_service_new(server->rpc, &server->rdma);
}

int server_rdma_start(struct xlator *xl)
{
    const struct server *server = xl->state;
    int ret = server->rdma ? rpc_rdma_service_listen(server->rdma) : 0;

    return ret < 0 ? unusable(xl, ret) : 0;
}

static void dump_count(void *dump, const char *key, uint64_t value)
{
    dump_value(dump, key, "%" PRIu64, value);
}

void server_rdma_dump(struct xlator *xl, struct dump *dump)
{
    const struct server *server = xl->state;

    if (!server->rdma)
        return;
    dump_count(dump, "rdma-port", rpc_rdma_service_port(server->rdma));
    rdma_stats_each(dump_count, dump);
}
