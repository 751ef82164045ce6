/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One request to the kernel, through libmnl. The kernel replies during the call, so nothing waits.
 *
 *     union netlink_request request;
 *     struct ifinfomsg *link = netlink_begin(&request, RTM_GETLINK, 0, sizeof(*link));
 *     ret = netlink_call(NETLINK_ROUTE, &request, link_note, arg); */
#pragma once

#include <libmnl/libmnl.h>

#include "core/auto.h"

union netlink_request {
    struct nlmsghdr header; /* for mnl_attr_put */
    char bytes[128];
};

/* Returns the request's zeroed body. */
void *netlink_begin(union netlink_request *request, uint16_t type, uint16_t flags,
                    size_t body_bytes) nowait;
/* Gives each reply to fn, which may be NULL. Returns the kernel's error, or errno if fn fails. */
must_check int netlink_call(int protocol, const union netlink_request *request, mnl_cb_t fn,
                            void *arg) nowait;
