/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_udp.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>

static int udp_open(const struct env_address *address)
{
    return socket(address->sockaddr.ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

int env_udp_listen(const struct env_address *address)
{
    AUTO_FD fd = udp_open(address);
    if (fd < 0 || bind(fd, (const void *)&address->sockaddr, address->bytes) < 0)
        return -errno;
    return TAKE_FD(fd);
}

int env_udp_connect(const struct env_address *peer)
{
    AUTO_FD fd = udp_open(peer);
    if (fd < 0)
        return -errno;
    if (peer->sockaddr.ss_family == AF_INET)
        (void)bindresvport(fd, NULL); /* the peer may accept any port */
    if (connect(fd, (const void *)&peer->sockaddr, peer->bytes) < 0)
        return -errno;
    return TAKE_FD(fd);
}

ssize_t env_udp_receive(int fd, void *buffer, size_t size, uint64_t until_ns,
                        struct env_address *ret_peer)
{
    for (;;) {
        int events = env_poll(fd, POLLIN, until_ns);
        if (events < 0)
            return events;
        if (events & POLLHUP)
            return -ESHUTDOWN;
        ret_peer->bytes = sizeof(ret_peer->sockaddr);
        ssize_t bytes = recvfrom(fd, buffer, size, 0, (void *)&ret_peer->sockaddr,
                                 &ret_peer->bytes);
        if (bytes >= 0 || errno != EAGAIN)
            return bytes < 0 ? -errno : bytes;
    }
}

int env_udp_send(int fd, const void *data, size_t bytes, const struct env_address *peer)
{
    ssize_t sent = sendto(fd, data, bytes, MSG_NOSIGNAL, (const void *)&peer->sockaddr,
                          peer->bytes);
    return sent < 0 ? -errno : 0;
}
