/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_link.h"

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
