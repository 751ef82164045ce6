/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One question to the kernel's list of sockets, sock_diag(7). It answers while it is asked. */
#include "core/env_owner.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

struct question {
    struct nlmsghdr head;
    struct inet_diag_req_v2 what;
};

union answer {
    struct nlmsghdr head;
    char bytes[1024]; /* attributes follow that nobody asked for */
};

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

static int answer_read(const union answer *answer, ssize_t bytes, uid_t *ret_uid)
{
    const struct nlmsgerr *error = NLMSG_DATA(&answer->head);
    const struct inet_diag_msg *found = NLMSG_DATA(&answer->head);

    if (bytes >= (ssize_t)NLMSG_LENGTH(sizeof(*error)) && answer->head.nlmsg_type == NLMSG_ERROR)
        return error->error == -ENOENT ? -ENOENT : -EOPNOTSUPP;
    if (bytes < (ssize_t)NLMSG_LENGTH(sizeof(*found)) ||
        answer->head.nlmsg_type != SOCK_DIAG_BY_FAMILY)
        return -EOPNOTSUPP;
    *ret_uid = found->idiag_uid;
    return 0;
}

/* The kernel also answers ENOENT when the module inet_diag or tcp_diag is missing. Listing the
 * sockets that are in no state tells the two apart: only with the modules does that succeed. */
static bool is_supported(int fd, struct question question)
{
    union answer answer;
    const int *status = NLMSG_DATA(&answer.head);

    question.head.nlmsg_flags |= NLM_F_DUMP;
    question.what.idiag_states = 0;
    if (send(fd, &question, sizeof(question), MSG_DONTWAIT) < 0)
        return true; /* unknown: the first answer stands */
    ssize_t bytes = recv(fd, &answer, sizeof(answer), MSG_DONTWAIT);
    return bytes < (ssize_t)NLMSG_LENGTH(sizeof(*status)) || *status != -ENOENT;
}

int env_owner(const struct env_address *peer, const struct env_address *own, uid_t *ret_uid)
{
    int family = peer->sockaddr.ss_family;
    struct question question = {
        .head = { .nlmsg_len = sizeof(question),
                  .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                  .nlmsg_flags = NLM_F_REQUEST },
        .what = { .sdiag_family = (__u8)family,
                  .sdiag_protocol = IPPROTO_TCP,
                  .idiag_states = ~0u,
                  .id.idiag_cookie = { INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE } },
    };
    union answer answer;

    if (family != own->sockaddr.ss_family || (family != AF_INET && family != AF_INET6))
        return -EOPNOTSUPP;
    put_end(peer, &question.what.id.idiag_sport, question.what.id.idiag_src);
    put_end(own, &question.what.id.idiag_dport, question.what.id.idiag_dst);
    AUTO_FD fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (fd < 0 || send(fd, &question, sizeof(question), MSG_DONTWAIT) < 0)
        return -EOPNOTSUPP;
    int ret = answer_read(&answer, recv(fd, &answer, sizeof(answer), MSG_DONTWAIT), ret_uid);
    return ret == -ENOENT && !is_supported(fd, question) ? -EOPNOTSUPP : ret;
}
