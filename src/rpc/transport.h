/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The reliable byte stream under a connection: a socket, or an RDMA queue pair (rpc/rdma.h).
 *
 *     struct transport transport = transport_of_socket(fd);
 *     bytes = transport.ops->recv(&transport, buffer, sizeof(buffer));
 *     transport_close(&transport);
 *
 * One caller sends and one receives at a time. TLS, peer credentials and reading by application
 * threads need a socket. */
#pragma once

#include "core/env.h"

enum {
    TRANSPORT_BULK_BYTES_MIN = 64 << 10
}; /* a smaller payload is cheaper to copy */

struct transport {
    const struct transport_ops *ops; /* NULL: closed */
    int fd;                          /* -1 unless it is a socket */
    void *state;
};

struct transport_ops {
    /* Optional. Called once, before any transfer, with the lane that will make them. */
    int (*start)(const struct transport *transport, struct lane *lane);
    /* As env_send. is_bulk[i]: iov[i] belongs to a large payload and should not be copied. */
    ssize_t (*send)(const struct transport *transport, const struct iovec *iov, const bool *is_bulk,
                    int count);
    /* As env_recv and env_recv_all. */
    ssize_t (*recv)(const struct transport *transport, void *buffer, size_t bytes);
    ssize_t (*recv_all)(const struct transport *transport, const struct iovec *iov, int count);
    /* Optional. Waits for the next byte, and tells whether recv_all can place it without a copy. */
    bool (*is_at_bulk)(const struct transport *transport);
    /* As env_transfer and env_shutdown: from any thread, and they never wait. */
    int (*progress)(const struct transport *transport, struct env_transfer *ret_transfer);
    void (*shutdown)(const struct transport *transport);
    /* Waits only if the transport was started. */
    void (*close)(const struct transport *transport);
};

struct transport transport_of_socket(int fd) nowait; /* takes over fd */
/* Moves it out, and leaves a closed one. */
struct transport transport_take(struct transport *transport) nowait;
void transport_close(struct transport *transport); /* a closed one is fine */
