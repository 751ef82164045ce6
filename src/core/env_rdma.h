/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reliable RDMA connections on rdma-core, with waits that park the fiber. The simulator has none.
 *
 *     ret = env_rdma_resolve(&address, false, &deadline, &rdma);   // or env_rdma_next_request
 *     ret = env_rdma_create_queues(rdma, sends, receives);         // then post the receives
 *     ret = env_rdma_connect(rdma, hello, &deadline);              // or env_rdma_accept
 *
 * Each connection has its own protection domain, so a key is valid on one connection only.
 * Errors: -EPROTONOSUPPORT: built without rdma-core; -ENODEV: the host has no usable device;
 * -EMEDIUMTYPE: the device is iWARP;
 * -ENETUNREACH: none of them has the address or a route to it; -ENOMEM: memory cannot be pinned. */
#pragma once

#include "core/env.h"

enum {
    ENV_RDMA_HELLO_BYTES = 12, /* private data of a request, an acceptance or a rejection */
    ENV_RDMA_READS_MAX = 4,    /* in progress at once */
    ENV_RDMA_COMPLETIONS_MAX = 16,
};

struct env_rdma; /* a connection or a listener */

struct env_rdma_deadline {
    uint64_t until_ns;
    const _Atomic bool *is_given_up; /* may be NULL; -ECANCELED soon after it is set */
};

/* Whether this host has a device. Waits. */
must_check int env_rdma_check(void);
/* RLIMIT_MEMLOCK in bytes; UINT64_MAX: none. */
uint64_t env_rdma_memlock_limit(void) nowait;

must_check int env_rdma_listen(const struct env_address *address, struct env_rdma **ret_listener);
/* Waits for a connection request. -ECANCELED after env_rdma_shutdown; -ENODEV: the device left. */
must_check int env_rdma_next_request(struct env_rdma *listener, struct env_address *ret_peer,
                                     uint8_t hello[ENV_RDMA_HELLO_BYTES],
                                     struct env_rdma **ret_rdma);
must_check int env_rdma_accept(struct env_rdma *rdma, const uint8_t hello[ENV_RDMA_HELLO_BYTES]);
void env_rdma_reject(struct env_rdma *rdma, const uint8_t hello[ENV_RDMA_HELLO_BYTES]);

/* Finds the device and the route. from_low_port: call from a port below 1024 if one can be had. */
must_check int env_rdma_resolve(const struct env_address *address, bool from_low_port,
                                const struct env_rdma_deadline *deadline,
                                struct env_rdma **ret_rdma);
/* Sends hello and replaces it by the peer's, also with -ECONNREFUSED (zeros if it sent none). */
must_check int env_rdma_connect(struct env_rdma *rdma, uint8_t hello[ENV_RDMA_HELLO_BYTES],
                                const struct env_rdma_deadline *deadline);
must_check int env_rdma_create_queues(struct env_rdma *rdma, unsigned sends, unsigned receives);

/* Stops all transfers and ends the wait of env_rdma_wait or env_rdma_next_request. Any thread. */
void env_rdma_shutdown(struct env_rdma *rdma) nowait;
/* All regions must have been deregistered. NULL is fine. */
void env_rdma_close(struct env_rdma *rdma) nowait;
AUTO_DEFINE(env_rdma, env_rdma_close)

enum env_rdma_access {
    ENV_RDMA_LOCAL,     /* for our own work requests; the peer has no access */
    ENV_RDMA_PEER_READ, /* the peer may read exactly these bytes */
};

struct env_rdma_region {
    void *handle; /* NULL: not registered */
    uint32_t key;
    uint64_t address; /* of its first byte; what a peer gets is not our virtual address */
};

must_check int env_rdma_register(struct env_rdma *rdma, void *data, size_t bytes,
                                 enum env_rdma_access access, struct env_rdma_region *ret_region)
    nowait;
void env_rdma_deregister(struct env_rdma_region *region) nowait; /* an unregistered one is fine */

enum env_rdma_op {
    ENV_RDMA_RECEIVE,
    ENV_RDMA_SEND,
    ENV_RDMA_READ,
    ENV_RDMA_WRITE,
};

struct env_rdma_work {
    enum env_rdma_op op;
    uint64_t id;
    void *data; /* in a local region with this key; none if bytes is 0 */
    uint32_t bytes, key;
    uint64_t remote_address; /* of a read or write */
    uint32_t remote_key;
};

struct env_rdma_completion {
    uint64_t id;
    uint32_t bytes; /* of a receive */
    int ret;        /* -ENOTCONN: flushed; -ETIMEDOUT; -EACCES: a bad key or range; -ECONNRESET */
};

/* Every work request gets a completion. */
must_check int env_rdma_post(struct env_rdma *rdma, const struct env_rdma_work *work) nowait;
/* Returns the number of completions; -ETIMEDOUT; -ENOTCONN: the connection ended. One caller. */
must_check int env_rdma_wait(struct env_rdma *rdma, uint64_t until_ns,
                             struct env_rdma_completion completions[ENV_RDMA_COMPLETIONS_MAX]);
