/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Uses rtnetlink(7), because /sys may show another network namespace. */
#include "core/env_uplinks.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <string.h>

#include "core/env_netlink.h"

enum {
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
    unsigned depth;
    enum rank rank;
    struct env_uplinks sum;
};

static const struct nlattr *attribute_of(const struct nlmsghdr *link, unsigned type)
{
    const struct nlattr *at;

    mnl_attr_for_each(at, link, sizeof(struct ifinfomsg))
        if (mnl_attr_get_type(at) == type)
            return at;
    return NULL;
}

static void value_copy(const struct nlmsghdr *link, unsigned type, void *value, size_t size)
{
    const struct nlattr *found = attribute_of(link, type);

    if (found)
        memcpy(value, mnl_attr_get_payload(found),
               MIN(size, (size_t)mnl_attr_get_payload_len(found)));
}

static bool is_kind(const struct nlmsghdr *link, const char *name)
{
    const struct nlattr *info = attribute_of(link, IFLA_LINKINFO), *at;

    if (!info)
        return false;
    mnl_attr_for_each_nested(at, info)
        if (mnl_attr_get_type(at) == IFLA_INFO_KIND)
            return strcmp(mnl_attr_get_str(at), name) == 0;
    return false;
}

static enum rank rank_of(const struct nlmsghdr *link)
{
    if (is_kind(link, "veth"))
        return attribute_of(link, IFLA_LINK_NETNSID) ? RANK_FOREIGN_VETH : RANK_GUEST;
    return is_kind(link, "tun") || is_kind(link, "dummy") ? RANK_GUEST : RANK_CABLE;
}

static int links_add(unsigned index, unsigned bridge, struct ports *ports);

static int lower_find(const struct nlmsghdr *link, struct ports *lower)
{
    const struct ifinfomsg *info = mnl_nlmsg_get_payload(link);
    uint32_t parent = 0;

    if (lower->depth > DEPTH_MAX)
        return 0;
    if (is_kind(link, "bridge"))
        return links_add(0, (unsigned)info->ifi_index, lower);
    if ((is_kind(link, "vlan") || is_kind(link, "macvlan")) &&
        !attribute_of(link, IFLA_LINK_NETNSID))
        value_copy(link, IFLA_LINK, &parent, sizeof(parent));
    return parent ? links_add(parent, 0, lower) : 0;
}

static int link_add(const struct nlmsghdr *link, void *arg)
{
    struct ports *ports = arg;
    const struct ifinfomsg *info = mnl_nlmsg_get_payload(link);
    struct rtnl_link_stats64 stats = { 0 };
    struct ports lower = { .depth = ports->depth + 1 };
    const enum rank rank = rank_of(link);
    const int ret = lower_find(link, &lower);

    if (ret < 0 || rank < ports->rank)
        return ret < 0 ? MNL_CB_ERROR : MNL_CB_OK;
    value_copy(link, IFLA_STATS64, &stats, sizeof(stats));
    if (lower.rank == RANK_NONE)
        lower.sum = (struct env_uplinks){ true, stats.rx_bytes, stats.tx_bytes };
    if (rank > ports->rank)
        *ports = (struct ports){ .depth = ports->depth, .rank = rank };
    ports->sum.has_carrier |= lower.sum.has_carrier && (info->ifi_flags & IFF_RUNNING);
    ports->sum.received_bytes += lower.sum.received_bytes;
    ports->sum.sent_bytes += lower.sum.sent_bytes;
    return MNL_CB_OK;
}

/* Adds one interface, or the ports of a bridge. */
static int links_add(unsigned index, unsigned bridge, struct ports *ports)
{
    union netlink_request request;
    struct ifinfomsg *link = netlink_begin(&request, RTM_GETLINK, bridge ? NLM_F_DUMP : 0,
                                           sizeof(*link));

    link->ifi_index = (int)index;
    mnl_attr_put_u32(&request.header, IFLA_MASTER, bridge);
    return netlink_call(NETLINK_ROUTE, &request, link_add, ports);
}

int env_uplinks(unsigned index, struct env_uplinks *ret_uplinks)
{
    struct ports ports = { .rank = RANK_NONE };
    const int ret = links_add(index, 0, &ports);

    *ret_uplinks = ports.sum;
    return ret;
}
