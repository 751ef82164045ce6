/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A spare connection that tests the path to an RPC server with padded NULL calls, which every
 * server answers. Mortar's servers also pad the reply (docs/spec/mortar-slow-parts.md). */
#pragma once

#include "rpc/client.h"

enum {
    ECHO_LARGE_BYTES = 20 << 10, /* two jumbo frames; also the largest padding of a reply */
    ECHO_CALLS_MAX = 240,        /* servers end a connection without a handshake soon after */
};
#define ECHO_MAGIC 0x4d6f4563u

struct echo_target {
    struct env_address address;
    struct tls_config *tls;        /* borrowed; may be NULL */
    const _Atomic bool *is_ending; /* ends an attempt to connect; may be NULL */
    uint64_t connect_ns;           /* the longest wait for TCP's handshake */
};

/* Connects with segments of at most that size (0: any), and sends large packets both ways.
 * -EMSGSIZE: TCP's handshake has passed, but those have not, or the server is stalled. */
must_check int echo_open(const struct echo_target *target, uint32_t segment_bytes,
                         struct rpc_client **ret_client);
/* The same without keeping the connection. */
must_check int echo_try(const struct echo_target *target, uint32_t segment_bytes);
/* Padding may follow as its payload. NULL: no memory. */
struct rpc_call *echo_call_new(struct rpc_client *client, uint32_t reply_bytes) nowait;
