/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Uses rtnetlink(7) and sock_diag(7). The kernel replies during the send, so nothing waits. */
#include "core/env_ip.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/inet_diag.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <netinet/tcp.h>
#include <netpacket/packet.h>
#include <string.h>

#include "core/env_netlink.h"
#include "core/env_uplinks.h"

int env_ip_parse(const char *text, struct env_ip *ret_ip)
{
    const bool is_v6 = strchr(text, ':');

    *ret_ip = (struct env_ip){ .family = is_v6 ? AF_INET6 : AF_INET, .size = is_v6 ? 16 : 4 };
    return inet_pton(ret_ip->family, text, ret_ip->bytes) == 1 ? 0 : -EINVAL;
}

/* --- interfaces ------------------------------------------------------------------------------- */

/* NULL unless it is of ip's family. */
static const uint8_t *bytes_of(const struct sockaddr *address, const struct env_ip *ip)
{
    if (!address || address->sa_family != ip->family)
        return NULL;
    if (ip->family == AF_INET)
        return (const uint8_t *)&((const struct sockaddr_in *)address)->sin_addr;
    return ((const struct sockaddr_in6 *)address)->sin6_addr.s6_addr;
}

bool env_ip_is_local(const struct env_ip *ip)
{
    struct ifaddrs *list;
    bool is_found = false;

    if (getifaddrs(&list) < 0)
        return false;
    for (const struct ifaddrs *one = list; one && !is_found; one = one->ifa_next) {
        const uint8_t *own = bytes_of(one->ifa_addr, ip);
        is_found = own && memcmp(own, ip->bytes, ip->size) == 0;
    }
    freeifaddrs(list);
    return is_found;
}

static bool is_on_network(const struct ifaddrs *one, const struct env_ip *ip, unsigned prefix)
{
    const uint8_t *own = bytes_of(one->ifa_addr, ip), *mask = bytes_of(one->ifa_netmask, ip);
    unsigned bits = 0;

    if (!own || !mask || !(one->ifa_flags & IFF_RUNNING) || memcmp(own, ip->bytes, ip->size) == 0)
        return false;
    for (unsigned i = 0; i < ip->size; i++) {
        if ((own[i] ^ ip->bytes[i]) & mask[i])
            return false;
        bits += (unsigned)__builtin_popcount(mask[i]);
    }
    return bits == prefix;
}

static bool is_unplugged(const char *name)
{
    struct env_uplinks uplinks;

    return env_uplinks(if_nametoindex(name), &uplinks) == 0 && !uplinks.has_carrier;
}

static int mac_find(const struct ifaddrs *list, struct env_interface *interface)
{
    for (const struct ifaddrs *one = list; one; one = one->ifa_next) {
        const struct sockaddr_ll *link = (const void *)one->ifa_addr;
        if (link && link->sll_family == AF_PACKET && link->sll_ifindex == interface->index &&
            link->sll_hatype == ARPHRD_ETHER) {
            memcpy(interface->mac, link->sll_addr, ETH_ALEN);
            return 0;
        }
    }
    return -ENETUNREACH;
}

int env_ip_locate(const struct env_ip *ip, unsigned prefix, struct env_interface *ret_interface)
{
    struct ifaddrs *list;
    int ret = -ENETUNREACH;

    if (getifaddrs(&list) < 0)
        return -errno;
    for (const struct ifaddrs *one = list; one && ret < 0; one = one->ifa_next) {
        const uint8_t *own = bytes_of(one->ifa_addr, ip);
        if (ip->family == AF_INET && own && memcmp(own, ip->bytes, ip->size) == 0)
            break; /* it has become the primary address, which has cost the network its route */
        if (!is_on_network(one, ip, prefix) || is_unplugged(one->ifa_name))
            continue;
        ret_interface->index = (int)if_nametoindex(one->ifa_name);
        ret_interface->prefix = (uint8_t)prefix;
        ret = mac_find(list, ret_interface);
    }
    freeifaddrs(list);
    return ret;
}

/* --- addresses -------------------------------------------------------------------------------- */

/* A preferred lifetime of 0 keeps IPv6 from using it as a source. In IPv4 it is a secondary
 * address, which has the same effect. */
static int address_change(uint16_t type, uint16_t flags, const struct env_ip *ip,
                          const struct env_interface *interface, unsigned lifetime_s)
{
    const struct ifa_cacheinfo lifetime = { .ifa_valid = lifetime_s };
    union netlink_request request;
    struct ifaddrmsg *body = netlink_begin(&request, type, flags, sizeof(*body));

    *body = (struct ifaddrmsg){ .ifa_family = ip->family,
                                .ifa_prefixlen = interface->prefix,
                                .ifa_index = (uint32_t)interface->index };
    mnl_attr_put_u32(&request.header, IFA_FLAGS, IFA_F_NOPREFIXROUTE | IFA_F_NODAD);
    mnl_attr_put(&request.header, IFA_CACHEINFO, sizeof(lifetime), &lifetime);
    mnl_attr_put(&request.header, IFA_LOCAL, ip->size, ip->bytes);
    return netlink_call(NETLINK_ROUTE, &request, NULL, NULL);
}

int env_ip_add(const struct env_ip *ip, const struct env_interface *interface, unsigned lifetime_s)
{
    return address_change(RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE, ip, interface, lifetime_s);
}

int env_ip_remove(const struct env_ip *ip, const struct env_interface *interface)
{
    const int ret = address_change(RTM_DELADDR, 0, ip, interface, 0);

    return ret == -EADDRNOTAVAIL || ret == -ENODEV ? 0 : ret;
}

/* --- connections ------------------------------------------------------------------------------ */

static int connection_drop(const struct nlmsghdr *reply, void *arg)
{
    const struct inet_diag_msg *found = mnl_nlmsg_get_payload(reply);
    const struct env_ip *ip = arg;
    union netlink_request request;
    struct inet_diag_req_v2 *body = netlink_begin(&request, SOCK_DESTROY, 0, sizeof(*body));

    *body = (struct inet_diag_req_v2){ ip->family, IPPROTO_TCP, .id = found->id };
    if (memcmp(found->id.idiag_src, ip->bytes, ip->size) == 0) /* or it times out */
        (void)netlink_call(NETLINK_SOCK_DIAG, &request, NULL, NULL);
    return MNL_CB_OK;
}

void env_ip_drop_connections(const struct env_ip *ip)
{
    struct env_ip own = *ip;
    union netlink_request request;
    struct inet_diag_req_v2 *body = netlink_begin(&request, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP,
                                                  sizeof(*body));

    *body = (struct inet_diag_req_v2){ ip->family, IPPROTO_TCP,
                                       .idiag_states = ~(1U << TCP_LISTEN) };
    (void)netlink_call(NETLINK_SOCK_DIAG, &request, connection_drop, &own);
}
