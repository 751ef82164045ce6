/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Uses rtnetlink(7), because /sys may show another network namespace. */
#include "core/env_uplinks.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum {
    REPLY_BYTES = 32768,
    DEPTH_MAX = 4,
};

/* A bridge's uplinks are its ports of the highest rank. */
enum rank {
    RANK_NONE,
    RANK_GUEST,
    RANK_FOREIGN_VETH, /* leads to a container; or out of one, if there is nothing better */
    RANK_CABLE,
};

struct ports {
    enum rank rank;
    struct env_uplinks sum;
};

static struct rtattr *attribute_find(struct rtattr *at, size_t bytes, unsigned type)
{
    for (ssize_t left = (ssize_t)bytes; RTA_OK(at, left); at = RTA_NEXT(at, left))
        if ((at->rta_type & NLA_TYPE_MASK) == type)
            return at;
    return NULL;
}

static struct rtattr *attribute_of(struct nlmsghdr *link, unsigned type)
{
    return attribute_find(IFLA_RTA(NLMSG_DATA(link)), IFLA_PAYLOAD(link), type);
}

static void value_copy(struct nlmsghdr *link, unsigned type, void *value, size_t size)
{
    struct rtattr *found = attribute_of(link, type);

    if (found)
        memcpy(value, RTA_DATA(found), MIN(size, (size_t)RTA_PAYLOAD(found)));
}

static bool is_kind(struct nlmsghdr *link, const char *name)
{
    struct rtattr *info = attribute_of(link, IFLA_LINKINFO);
    struct rtattr *kind = info ? attribute_find(RTA_DATA(info), RTA_PAYLOAD(info), IFLA_INFO_KIND)
                               : NULL;

    return kind && strncmp(RTA_DATA(kind), name, RTA_PAYLOAD(kind)) == 0;
}

static enum rank rank_of(struct nlmsghdr *link)
{
    if (is_kind(link, "veth"))
        return attribute_of(link, IFLA_LINK_NETNSID) ? RANK_FOREIGN_VETH : RANK_GUEST;
    return is_kind(link, "tun") || is_kind(link, "dummy") ? RANK_GUEST : RANK_CABLE;
}

static int links_add(unsigned index, unsigned bridge, unsigned depth, struct ports *ports);

static int lower_find(struct nlmsghdr *link, unsigned depth, struct ports *lower)
{
    const struct ifinfomsg *info = NLMSG_DATA(link);
    uint32_t parent = 0;

    if (depth == DEPTH_MAX)
        return 0;
    if (is_kind(link, "bridge"))
        return links_add(0, (unsigned)info->ifi_index, depth + 1, lower);
    if ((is_kind(link, "vlan") || is_kind(link, "macvlan")) &&
        !attribute_of(link, IFLA_LINK_NETNSID))
        value_copy(link, IFLA_LINK, &parent, sizeof(parent));
    return parent ? links_add(parent, 0, depth + 1, lower) : 0;
}

static int link_add(struct nlmsghdr *link, unsigned depth, struct ports *ports)
{
    const struct ifinfomsg *info = NLMSG_DATA(link);
    struct rtnl_link_stats64 stats = { 0 };
    struct ports lower = { .rank = RANK_NONE };
    const enum rank rank = rank_of(link);
    const int ret = lower_find(link, depth, &lower);

    if (ret < 0 || rank < ports->rank)
        return ret;
    value_copy(link, IFLA_STATS64, &stats, sizeof(stats));
    if (lower.rank == RANK_NONE)
        lower.sum = (struct env_uplinks){ true, stats.rx_bytes, stats.tx_bytes };
    if (rank > ports->rank)
        *ports = (struct ports){ .rank = rank };
    ports->sum.has_carrier |= lower.sum.has_carrier && (info->ifi_flags & IFF_RUNNING);
    ports->sum.received_bytes += lower.sum.received_bytes;
    ports->sum.sent_bytes += lower.sum.sent_bytes;
    return 0;
}

/* Adds one interface, or the ports of a bridge. The kernel replies during each call. */
static int links_add(unsigned index, unsigned bridge, unsigned depth, struct ports *ports)
{
    const struct {
        struct nlmsghdr header;
        struct ifinfomsg link;
        struct rtattr master_header;
        uint32_t master;
    } request = {
        .header = { sizeof(request), RTM_GETLINK, NLM_F_REQUEST | (bridge ? NLM_F_DUMP : 0), 0, 0 },
        .link.ifi_index = (int)index,
        .master_header = { RTA_LENGTH(sizeof(uint32_t)), IFLA_MASTER },
        .master = bridge,
    };
    AUTO_FREE struct nlmsghdr *reply = malloc(REPLY_BYTES);
    AUTO_FD fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);

    if (!reply || fd < 0 || send(fd, &request, sizeof(request), 0) < 0)
        return -ENOBUFS;
    for (ssize_t left; (left = recv(fd, reply, REPLY_BYTES, 0)) > 0;) {
        for (struct nlmsghdr *at = reply; NLMSG_OK(at, left); at = NLMSG_NEXT(at, left)) {
            if (at->nlmsg_type != RTM_NEWLINK)
                return at->nlmsg_type == NLMSG_DONE ? 0 : -ENODEV;
            const int ret = link_add(at, depth, ports);
            if (ret < 0 || !bridge)
                return ret;
        }
    }
    return -EPROTO;
}

int env_uplinks(unsigned index, struct env_uplinks *ret_uplinks)
{
    struct ports ports = { .rank = RANK_NONE };
    const int ret = links_add(index, 0, 0, &ports);

    *ret_uplinks = ports.sum;
    return ret;
}
