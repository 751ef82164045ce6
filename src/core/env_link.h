/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the network does with the bytes that a socket has accepted. */
#pragma once

#include "core/env.h"

/* Whether bytes wait to be sent although the receiver has room for them. Only for TCP. */
bool env_link_is_full(int fd) nowait;
/* Sends wait while more than this is unsent, so that the caller decides what goes next. */
void env_link_limit_unsent(int fd, uint32_t bytes) nowait;

/* The rest is not simulated. */

/* As env_connect_unless, with TCP segments of at most that size in both directions. */
must_check int env_link_connect(const struct env_address *address, const struct env_address *bind,
                                uint64_t until_ns, const _Atomic bool *is_given_up,
                                uint32_t segment_bytes);

/* The next byte that has arrived, which stays unread. -EAGAIN; -ENOTCONN: the peer has closed. */
must_check int env_link_peek(int fd) nowait;

struct env_link_state {
    uint32_t packet_bytes; /* the largest that the connection sends, with its IP header */
    uint32_t retransmissions;
};
/* Zeros unless it is a TCP connection. */
struct env_link_state env_link_state(int fd) nowait;
/* When the peer's latest data arrived, read or not. 0 unless it is a real TCP connection. */
uint64_t env_link_received_ns(int fd) nowait;

/* The MTU of the route to that address. -ENODEV: it belongs to this host. */
must_check int env_link_mtu(const struct env_address *peer) nowait;
/* What the interface for that address has received and sent, for all programs. */
must_check int env_link_bytes(const struct env_address *peer, uint64_t ret_bytes[2]);

/* Of all TCP connections of the host. A gap is a retransmission, or an arrival out of order. */
struct env_tcp_totals {
    uint64_t segments, gaps;
};
struct env_tcp_totals env_tcp_totals(void);
