/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_link.h"

#include <errno.h>
#include <linux/tcp.h>
#include <netinet/in.h>

#include "core/env_sim_parts.h"

bool env_link_is_full(int fd)
{
    struct tcp_info info = { 0 };
    socklen_t bytes = sizeof(info);

    if (env_kind() == ENV_SIM)
        return sim_link_is_full(fd);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) < 0)
        return false;
    return info.tcpi_notsent_bytes > 0 &&
           info.tcpi_snd_wnd > ((uint64_t)info.tcpi_unacked + 1) * info.tcpi_snd_mss;
}

void env_link_limit_unsent(int fd, uint32_t bytes)
{
    if (env_kind() == ENV_SIM)
        sim_limit_unsent(fd, bytes);
    else /* without it, streams only take longer turns */
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof(bytes));
}

int env_link_peek(int fd)
{
    uint8_t byte;
    const ssize_t ret = recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);

    return ret > 0 ? byte : ret == 0 ? -ENOTCONN : -errno;
}

uint64_t env_link_received_ns(int fd)
{
    struct tcp_info info = { 0 };
    socklen_t bytes = sizeof(info);

    if (env_kind() == ENV_SIM || getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) < 0)
        return 0;
    const uint64_t now_ns = env_now_ns();
    return now_ns - MIN(now_ns, info.tcpi_last_data_recv * NS_PER_MS);
}

struct env_link_state env_link_state(int fd)
{
    enum {
        HEADERS_IPV4 = 40,
        HEADERS_IPV6 = 60,
        TIMESTAMPS = 12,
    };
    struct tcp_info info = { 0 };
    struct sockaddr_storage local = { 0 };
    socklen_t bytes = sizeof(info), local_bytes = sizeof(local);

    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) < 0 ||
        getsockname(fd, (struct sockaddr *)&local, &local_bytes) < 0)
        return (struct env_link_state){ 0 };
    return (struct env_link_state){
        .packet_bytes = info.tcpi_snd_mss +
                        (local.ss_family == AF_INET6 ? HEADERS_IPV6 : HEADERS_IPV4) +
                        (info.tcpi_options & TCPI_OPT_TIMESTAMPS ? TIMESTAMPS : 0),
        .retransmissions = info.tcpi_total_retrans,
    };
}
