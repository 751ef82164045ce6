/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/transport.h"

static ssize_t socket_send(const struct transport *transport, const struct iovec *iov,
                           const bool *is_bulk, int count)
{
    (void)is_bulk;
    return env_send(transport->fd, iov, count);
}

static ssize_t socket_recv(const struct transport *transport, void *buffer, size_t bytes)
{
    return env_recv(transport->fd, buffer, bytes);
}

static ssize_t socket_recv_all(const struct transport *transport, const struct iovec *iov,
                               int count)
{
    return env_recv_all(transport->fd, iov, count);
}

static int socket_progress(const struct transport *transport, struct env_transfer *ret_transfer)
{
    return env_transfer(transport->fd, ret_transfer);
}

static void socket_shutdown(const struct transport *transport)
{
    (void)env_shutdown(transport->fd); /* the peer may be gone already */
}

static void socket_close(const struct transport *transport)
{
    (void)env_close(transport->fd); /* nothing that we wrote depends on it */
}

static const struct transport_ops socket_ops = {
    .send = socket_send,
    .recv = socket_recv,
    .recv_all = socket_recv_all,
    .progress = socket_progress,
    .shutdown = socket_shutdown,
    .close = socket_close,
};

struct transport transport_of_socket(int fd)
{
    return (struct transport){ .ops = &socket_ops, .fd = fd };
}

struct transport transport_take(struct transport *transport)
{
    struct transport taken = *transport;

    *transport = (struct transport){ .fd = -1 };
    return taken;
}

void transport_close(struct transport *transport)
{
    struct transport taken = transport_take(transport);

    if (taken.ops)
        taken.ops->close(&taken);
}
