/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The packets of env_ip.h: ARP (RFC 5227), neighbour discovery (RFC 4861) and TCP. */
#include <errno.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netinet/tcp.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <string.h>

#include "core/env_ip.h"

enum {
    SOCKET_FLAGS = SOCK_CLOEXEC | SOCK_NONBLOCK
};

/* This and the next return the socket on which replies arrive. */
static int arp_send(const struct env_ip *ip, const struct env_interface *interface, bool announces)
{
    struct sockaddr_ll all = { AF_PACKET, htons(ETH_P_ARP), interface->index,
                               .sll_halen = ETH_ALEN };
    struct ether_arp packet = { .ea_hdr = { htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN,
                                            ip->size, htons(ARPOP_REQUEST) } };
    AUTO_FD fd = socket(AF_PACKET, SOCK_DGRAM | SOCKET_FLAGS, 0);

    memset(all.sll_addr, 0xff, ETH_ALEN);
    memcpy(packet.arp_sha, interface->mac, ETH_ALEN);
    memcpy(packet.arp_tpa, ip->bytes, sizeof(packet.arp_tpa));
    if (announces)
        memcpy(packet.arp_spa, ip->bytes, sizeof(packet.arp_spa));
    if (fd < 0 || bind(fd, (const void *)&all, sizeof(all)) < 0 ||
        sendto(fd, &packet, sizeof(packet), 0, (const void *)&all, sizeof(all)) < 0)
        return -errno;
    return TAKE_FD(fd);
}

static int discovery_send(const struct env_ip *ip, const struct env_interface *interface,
                          bool announces)
{
    const uint8_t all_nodes[16] = { 0xff, 2, [15] = 1 };
    const uint8_t solicited[16] = { 0xff,         2, [11] = 1, 0xff, ip->bytes[13], ip->bytes[14],
                                    ip->bytes[15] };
    struct sockaddr_in6 group = { AF_INET6, .sin6_scope_id = (uint32_t)interface->index };
    struct {
        struct nd_neighbor_advert message; /* a solicitation has the same layout */
        struct nd_opt_hdr option;
        uint8_t mac[ETH_ALEN];
    } packet = { .option = { announces ? ND_OPT_TARGET_LINKADDR : ND_OPT_SOURCE_LINKADDR, 1 } };
    const int hops = 255, off = 0;
    AUTO_FD fd = socket(AF_INET6, SOCK_RAW | SOCKET_FLAGS, IPPROTO_ICMPV6);

    packet.message.nd_na_type = announces ? ND_NEIGHBOR_ADVERT : ND_NEIGHBOR_SOLICIT;
    packet.message.nd_na_flags_reserved = announces ? ND_NA_FLAG_OVERRIDE : 0;
    memcpy(&packet.message.nd_na_target, ip->bytes, sizeof(ip->bytes));
    memcpy(packet.mac, interface->mac, ETH_ALEN);
    memcpy(&group.sin6_addr, announces ? all_nodes : solicited, sizeof(group.sin6_addr));
    if (fd < 0 || setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof(hops)) < 0 ||
        setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, &off, sizeof(off)) < 0 ||
        sendto(fd, &packet, sizeof(packet), 0, (const void *)&group, sizeof(group)) < 0)
        return -errno;
    return TAKE_FD(fd);
}

static bool receives_claim(int fd, const struct env_ip *ip)
{
    union {
        struct ether_arp arp;
        struct nd_neighbor_advert advert;
    } packet = { 0 };

    if (recv(fd, &packet, sizeof(packet), 0) < 0)
        return false;
    if (ip->family == AF_INET)
        return memcmp(packet.arp.arp_spa, ip->bytes, sizeof(packet.arp.arp_spa)) == 0;
    return packet.advert.nd_na_type == ND_NEIGHBOR_ADVERT &&
           memcmp(packet.advert.nd_na_target.s6_addr, ip->bytes, sizeof(ip->bytes)) == 0;
}

int env_ip_probe(const struct env_ip *ip, const struct env_interface *interface, uint64_t wait_ns)
{
    AUTO_FD fd = (ip->family == AF_INET ? arp_send : discovery_send)(ip, interface, false);
    const uint64_t until_ns = env_now_ns() + wait_ns;
    int ret = fd;

    while (ret >= 0 && env_now_ns() < until_ns) {
        ret = env_poll(fd, POLLIN, until_ns);
        if (receives_claim(fd, ip))
            return -EADDRINUSE;
    }
    return ret == -ETIMEDOUT ? 0 : MIN(ret, 0);
}

int env_ip_announce(const struct env_ip *ip, const struct env_interface *interface)
{
    AUTO_FD fd = (ip->family == AF_INET ? arp_send : discovery_send)(ip, interface, true);

    return MIN(fd, 0);
}

/* --- TCP -------------------------------------------------------------------------------------- */

static uint32_t words_sum(const uint8_t *bytes, size_t count)
{
    uint32_t sum = 0;

    for (size_t i = 0; i < count; i += 2)
        sum += (uint32_t)bytes[i] << 8 | bytes[i + 1];
    return sum;
}

union socket_address {
    struct sockaddr_in6 v6;
    struct sockaddr_in v4;
    struct sockaddr any;
};

static union socket_address socket_address_of(const struct env_ip *ip)
{
    union socket_address address = { .v6.sin6_family = ip->family };

    memcpy(ip->family == AF_INET ? (void *)&address.v4.sin_addr : (void *)&address.v6.sin6_addr,
           ip->bytes, ip->size);
    return address;
}

static uint16_t checksum_of(const struct tcphdr *segment, const struct env_ip *ip,
                            const struct env_ip *peer)
{
    uint32_t sum = words_sum(ip->bytes, ip->size) + words_sum(peer->bytes, peer->size) +
                   IPPROTO_TCP + sizeof(*segment) +
                   words_sum((const void *)segment, sizeof(*segment));

    while (sum > UINT16_MAX)
        sum = (sum & UINT16_MAX) + (sum >> 16);
    return htons((uint16_t)~sum);
}

/* A firewall that tracks connections drops a segment if either number is ahead of the real one. Of
 * 0 and 2^31, one is always behind. */
int env_ip_tickle(const struct env_ip *ip, uint16_t port, const struct env_ip *peer,
                  uint16_t peer_port)
{
    const union socket_address from = socket_address_of(ip), to = socket_address_of(peer);
    AUTO_FD fd = socket(ip->family, SOCK_RAW | SOCKET_FLAGS, IPPROTO_TCP);

    if (fd < 0 || bind(fd, &from.any, sizeof(from)) < 0)
        return -errno;
    for (uint32_t halves = 0; halves < 4; halves++) {
        struct tcphdr segment = { .th_sport = htons(port),
                                  .th_dport = htons(peer_port),
                                  .th_seq = htonl(halves / 2 << 31),
                                  .th_ack = htonl(halves % 2 << 31),
                                  .th_off = sizeof(segment) / 4,
                                  .th_flags = TH_ACK,
                                  .th_win = UINT16_MAX };
        segment.th_sum = checksum_of(&segment, ip, peer);
        if (sendto(fd, &segment, sizeof(segment), 0, &to.any, sizeof(to)) < 0)
            return -errno;
    }
    return 0;
}
