/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A transport over one RDMA connection. Small writes are copied into frames. Bulk bytes are offered
 * to the peer, which reads them from the sender's buffer straight into the receiver's.
 *
 *     ret = rdma_stream_new(rdma, &peer, &transport);   // then accept or connect `rdma` */
#pragma once

#include "core/env_rdma.h"
#include "rpc/transport.h"

/* Creates the queues and posts the receives. On success the transport owns rdma. Waits. */
must_check int rdma_stream_new(struct env_rdma *rdma, const struct env_address *peer,
                               struct transport *ret_transport);

/* Of all connections of this process, both directions together. */
struct rdma_stats {
    uint64_t connections;          /* open now */
    uint64_t inline_bytes;         /* copied through frames: headers and small payloads */
    uint64_t direct_bytes;         /* bulk bytes that were not copied */
    uint64_t copied_bytes;         /* bulk bytes that were */
    uint64_t registered_bytes;     /* now, in whole pages */
    uint64_t registered_bytes_max; /* the most that one connection ever had */
};
struct rdma_stats rdma_stats_get(void) nowait;
/* Calls fn with the statedump key and the value of each. */
void rdma_stats_each(void (*fn)(void *arg, const char *key, uint64_t value), void *arg);
