/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One question to the kernel's list of sockets, sock_diag(7). It answers while it is asked. */
#include "core/env_owner.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

#include "core/env_netlink.h"

static void put_end(const struct env_address *address, __be16 *port, __be32 ip[4])
{
    const struct sockaddr_in *in = (const void *)&address->sockaddr;
    const struct sockaddr_in6 *in6 = (const void *)&address->sockaddr;

    if (address->sockaddr.ss_family == AF_INET) {
        *port = in->sin_port;
        ip[0] = in->sin_addr.s_addr;
    } else {
        *port = in6->sin6_port;
        memcpy(ip, &in6->sin6_addr, sizeof(in6->sin6_addr));
    }
}

static int uid_read(const struct nlmsghdr *reply, void *ret_uid)
{
    const struct inet_diag_msg *found = mnl_nlmsg_get_payload(reply);

    *(uid_t *)ret_uid = found->idiag_uid;
    return MNL_CB_STOP;
}

/* The kernel also answers ENOENT when the module inet_diag or tcp_diag is missing. Listing the
 * sockets that are in no state tells the two apart: only with the modules does that succeed. */
static bool is_supported(int family)
{
    union netlink_request request;
    struct inet_diag_req_v2 *what = netlink_begin(&request, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP,
                                                  sizeof(*what));

    *what = (struct inet_diag_req_v2){ (__u8)family, IPPROTO_TCP, .idiag_states = 0 };
    return netlink_call(NETLINK_SOCK_DIAG, &request, NULL, NULL) != -ENOENT;
}

int env_owner(const struct env_address *peer, const struct env_address *own, uid_t *ret_uid)
{
    int family = peer->sockaddr.ss_family;
    union netlink_request request;
    struct inet_diag_req_v2 *what = netlink_begin(&request, SOCK_DIAG_BY_FAMILY, 0, sizeof(*what));
    uid_t uid = (uid_t)-1;

    if (family != own->sockaddr.ss_family || (family != AF_INET && family != AF_INET6))
        return -EOPNOTSUPP;
    *what = (struct inet_diag_req_v2){
        (__u8)family, IPPROTO_TCP, .idiag_states = ~0u,
        .id.idiag_cookie = { INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE }
    };
    put_end(peer, &what->id.idiag_sport, what->id.idiag_src);
    put_end(own, &what->id.idiag_dport, what->id.idiag_dst);
    int ret = netlink_call(NETLINK_SOCK_DIAG, &request, uid_read, &uid);
    if (ret < 0 || uid == (uid_t)-1)
        return ret == -ENOENT && is_supported(family) ? -ENOENT : -EOPNOTSUPP;
    *ret_uid = uid;
    return 0;
}
