/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* core/env_rdma.h for a build without rdma-core: no connection can be made. */
#include "core/env_rdma.h"

#include <errno.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"

int env_rdma_check(void)
{
    return -EPROTONOSUPPORT;
}

uint64_t env_rdma_memlock_limit(void)
{
    return UINT64_MAX;
}

int env_rdma_listen(const struct env_address *address, struct env_rdma **ret_listener)
{
    return -EPROTONOSUPPORT;
}

int env_rdma_next_request(struct env_rdma *listener, struct env_address *ret_peer,
                          uint8_t hello[ENV_RDMA_HELLO_BYTES], struct env_rdma **ret_rdma)
{
    return -EPROTONOSUPPORT;
}

int env_rdma_accept(struct env_rdma *rdma, const uint8_t hello[ENV_RDMA_HELLO_BYTES])
{
    return -EPROTONOSUPPORT;
}

void env_rdma_reject(struct env_rdma *rdma, const uint8_t hello[ENV_RDMA_HELLO_BYTES])
{
}

int env_rdma_resolve(const struct env_address *address, bool from_low_port,
                     const struct env_rdma_deadline *deadline, struct env_rdma **ret_rdma)
{
    return -EPROTONOSUPPORT;
}

int env_rdma_connect(struct env_rdma *rdma, uint8_t hello[ENV_RDMA_HELLO_BYTES],
                     const struct env_rdma_deadline *deadline)
{
    return -EPROTONOSUPPORT;
}

int env_rdma_create_queues(struct env_rdma *rdma, unsigned sends, unsigned receives)
{
    return -EPROTONOSUPPORT;
}

void env_rdma_shutdown(struct env_rdma *rdma)
{
}

void env_rdma_close(struct env_rdma *rdma)
{
}

int env_rdma_register(struct env_rdma *rdma, void *data, size_t bytes, enum env_rdma_access access,
                      struct env_rdma_region *ret_region)
{
    return -EPROTONOSUPPORT;
}

void env_rdma_deregister(struct env_rdma_region *region)
{
}

int env_rdma_post(struct env_rdma *rdma, const struct env_rdma_work *work)
{
    return -EPROTONOSUPPORT;
}

int env_rdma_wait(struct env_rdma *rdma, uint64_t until_ns,
                  struct env_rdma_completion completions[ENV_RDMA_COMPLETIONS_MAX])
{
    return -EPROTONOSUPPORT;
}
