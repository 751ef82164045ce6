/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_netlink.h"

#include <errno.h>
#include <stdlib.h>

enum {
    REPLY_BYTES = 32768
};

/* Without NLM_F_ACK, nothing would end the replies to a request that is no dump. */
void *netlink_begin(union netlink_request *request, uint16_t type, uint16_t flags,
                    size_t body_bytes)
{
    *request = (union netlink_request){ .bytes = { 0 } };
    struct nlmsghdr *header = mnl_nlmsg_put_header(request);

    header->nlmsg_type = type;
    header->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | flags;
    return mnl_nlmsg_put_extra_header(header, body_bytes);
}

/* libmnl's own handler drops the error with which a dump can end. */
static int end_read(const struct nlmsghdr *reply, void *arg)
{
    const int *error = mnl_nlmsg_get_payload(reply);

    (void)arg;
    errno = -*error;
    return *error < 0 ? MNL_CB_ERROR : MNL_CB_STOP;
}

int netlink_call(int protocol, const union netlink_request *request, mnl_cb_t fn, void *arg)
{
    mnl_cb_t ends[] = { [NLMSG_ERROR] = end_read, [NLMSG_DONE] = end_read };
    AUTO_FREE void *replies = malloc(REPLY_BYTES);
    AUTO_FD fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, protocol);
    int ret = MNL_CB_OK;

    if (!replies || fd < 0 || send(fd, request, request->header.nlmsg_len, 0) < 0)
        return -errno;
    while (ret == MNL_CB_OK) {
        const ssize_t bytes = recv(fd, replies, REPLY_BYTES, 0);
        ret = bytes < 0
                  ? MNL_CB_ERROR
                  : mnl_cb_run2(replies, (size_t)bytes, 0, 0, fn, arg, ends, ARRAY_SIZE(ends));
    }
    return ret == MNL_CB_ERROR ? -errno : 0;
}
