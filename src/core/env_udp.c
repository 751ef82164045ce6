/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_udp.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>

union packet_info {
    struct cmsghdr header;
    char room[CMSG_SPACE(sizeof(struct in6_pktinfo))];
};

static int udp_open(const struct env_address *address)
{
    return socket(address->sockaddr.ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

int env_udp_listen(const struct env_address *address, bool is_dual)
{
    const bool is_v4 = address->sockaddr.ss_family == AF_INET;
    const int on = 1;
    AUTO_FD fd = udp_open(address);

    if (fd < 0 ||
        (!is_v4 && !is_dual && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on)) < 0) ||
        bind(fd, (const void *)&address->sockaddr, address->bytes) < 0 ||
        setsockopt(fd, is_v4 ? IPPROTO_IP : IPPROTO_IPV6, is_v4 ? IP_PKTINFO : IPV6_RECVPKTINFO,
                   &on, sizeof(on)) < 0)
        return -errno;
    return TAKE_FD(fd);
}

int env_udp_connect(const struct env_address *peer, const struct env_address *source)
{
    struct sockaddr_in own = { .sin_family = AF_INET };
    AUTO_FD fd = udp_open(peer);

    if (fd < 0)
        return -errno;
    if (source && source->sockaddr.ss_family == AF_INET)
        memcpy(&own, &source->sockaddr, sizeof(own));
    /* The peer may accept any port. */
    bool is_bound = peer->sockaddr.ss_family == AF_INET && bindresvport(fd, &own) == 0;
    if (source && !is_bound && bind(fd, (const void *)&source->sockaddr, source->bytes) < 0)
        return -errno;
    if (connect(fd, (const void *)&peer->sockaddr, peer->bytes) < 0)
        return -errno;
    return TAKE_FD(fd);
}

static void local_read(struct msghdr *message, struct env_address *ret_local)
{
    const struct cmsghdr *header = CMSG_FIRSTHDR(message);

    *ret_local = (struct env_address){ 0 };
    if (header && header->cmsg_level == IPPROTO_IP && header->cmsg_type == IP_PKTINFO) {
        struct in_pktinfo info;
        memcpy(&info, CMSG_DATA(header), sizeof(info));
        const struct sockaddr_in own = { .sin_family = AF_INET, .sin_addr = info.ipi_spec_dst };
        memcpy(&ret_local->sockaddr, &own, ret_local->bytes = sizeof(own));
    } else if (header && header->cmsg_level == IPPROTO_IPV6 && header->cmsg_type == IPV6_PKTINFO) {
        struct in6_pktinfo info;
        memcpy(&info, CMSG_DATA(header), sizeof(info));
        const struct sockaddr_in6 own = { .sin6_family = AF_INET6, .sin6_addr = info.ipi6_addr };
        memcpy(&ret_local->sockaddr, &own, ret_local->bytes = sizeof(own));
    }
}

ssize_t env_udp_receive(int fd, void *buffer, size_t size, uint64_t until_ns,
                        struct env_address *ret_peer, struct env_address *ret_local)
{
    for (;;) {
        int events = env_poll(fd, POLLIN, until_ns);
        if (events < 0)
            return events;
        if (events & POLLHUP)
            return -ESHUTDOWN;
        union packet_info control;
        struct msghdr message = { .msg_name = &ret_peer->sockaddr,
                                  .msg_namelen = sizeof(ret_peer->sockaddr),
                                  .msg_iov = &(struct iovec){ buffer, size },
                                  .msg_iovlen = 1,
                                  .msg_control = &control,
                                  .msg_controllen = sizeof(control) };
        ssize_t bytes = recvmsg(fd, &message, 0);
        if (bytes < 0 && errno == EAGAIN)
            continue;
        if (bytes < 0)
            return -errno;
        ret_peer->bytes = message.msg_namelen;
        local_read(&message, ret_local);
        return bytes;
    }
}

static size_t info_put(union packet_info *control, int level, int type, const void *info,
                       size_t bytes)
{
    control->header.cmsg_len = CMSG_LEN(bytes);
    control->header.cmsg_level = level;
    control->header.cmsg_type = type;
    memcpy(control->room + CMSG_LEN(0), info, bytes);
    return CMSG_SPACE(bytes);
}

/* Returns the size of the control message. */
static size_t local_write(union packet_info *control, const struct env_address *local)
{
    const struct sockaddr_in *v4 = (const void *)&local->sockaddr;
    const struct sockaddr_in6 *v6 = (const void *)&local->sockaddr;

    if (local->sockaddr.ss_family == AF_INET) {
        const struct in_pktinfo info = { .ipi_spec_dst = v4->sin_addr };
        return info_put(control, IPPROTO_IP, IP_PKTINFO, &info, sizeof(info));
    }
    const struct in6_pktinfo info = { .ipi6_addr = v6->sin6_addr };
    return info_put(control, IPPROTO_IPV6, IPV6_PKTINFO, &info, sizeof(info));
}

int env_udp_send(int fd, const void *data, size_t bytes, const struct env_address *peer,
                 const struct env_address *local)
{
    union packet_info control = { .room = { 0 } };
    const struct msghdr message = {
        .msg_name = (void *)(uintptr_t)&peer->sockaddr,
        .msg_namelen = peer->bytes,
        .msg_iov = &(struct iovec){ (void *)(uintptr_t)data, bytes },
        .msg_iovlen = 1,
        .msg_control = &control,
        .msg_controllen = local && local->bytes ? local_write(&control, local) : 0,
    };

    return sendmsg(fd, &message, MSG_NOSIGNAL) < 0 ? -errno : 0;
}
