/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Adds IP addresses to this host, and tells its network about them. The simulator has none.
 *
 *     ret = env_ip_parse("192.0.2.10", &ip) ?: env_ip_locate(&ip, 24, &interface);
 *     ret = env_ip_add(&ip, &interface, 3) ?: env_ip_announce(&ip, &interface);
 */
#pragma once

#include <net/ethernet.h>
#include <netinet/in.h>

#include "core/env.h"

struct env_ip {
    uint8_t family, size;
    uint8_t bytes[sizeof(struct in6_addr)];
};

struct env_interface {
    int index;
    uint8_t prefix;
    uint8_t mac[ETH_ALEN];
};

/* --- env_ip.c: this host ---------------------------------------------------------------------- */
must_check int env_ip_parse(const char *text, struct env_ip *ret_ip) nowait;
bool env_ip_is_local(const struct env_ip *ip) nowait;
/* The working Ethernet interface that has another address of this network, with the same prefix.
 * -ENETUNREACH: there is none. */
must_check int env_ip_locate(const struct env_ip *ip, unsigned prefix,
                             struct env_interface *ret_interface) nowait;
/* Adds or renews it. The kernel never chooses it as a source, and removes it after lifetime_s. */
must_check int env_ip_add(const struct env_ip *ip, const struct env_interface *interface,
                          unsigned lifetime_s) nowait;
/* Also succeeds if it is gone already. */
must_check int env_ip_remove(const struct env_ip *ip, const struct env_interface *interface) nowait;
/* Destroys the TCP connections that any process has on it, if the kernel can. */
void env_ip_drop_connections(const struct env_ip *ip) nowait;

/* --- env_ip_neighbours.c: other hosts --------------------------------------------------------- */
/* -EADDRINUSE: a host has answered for the address within wait_ns. */
must_check int env_ip_probe(const struct env_ip *ip, const struct env_interface *interface,
                            uint64_t wait_ns);
/* Sends a gratuitous ARP request, or an unsolicited neighbour advertisement. */
must_check int env_ip_announce(const struct env_ip *ip, const struct env_interface *interface)
    nowait;
/* Sends an invalid ACK on a connection that the peer had with the address's former host. The peer
 * replies, gets our kernel's reset, and reconnects instead of waiting for its timeout. */
must_check int env_ip_tickle(const struct env_ip *ip, uint16_t port, const struct env_ip *peer,
                             uint16_t peer_port) nowait;
