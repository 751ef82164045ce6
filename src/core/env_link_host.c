/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The part of env_link.h that concerns the host's routes and counters. */
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/address.h"
#include "core/env_link.h"
#include "core/env_uplinks.h"

enum {
    LINE_BYTES = 8192,
    LOOPBACK_MTU_MIN = 65535,
};

/* Returns its MTU. Connecting a datagram socket sends nothing. */
static int route_find(const struct env_address *peer, struct env_address *ret_local)
{
    const bool is_ipv6 = peer->sockaddr.ss_family == AF_INET6;
    int mtu = 0;
    socklen_t bytes = sizeof(mtu);

    *ret_local = (struct env_address){ .bytes = sizeof(ret_local->sockaddr) };
    if (env_kind() == ENV_SIM || !address_port(peer))
        return -ENODEV;
    const int fd = socket(peer->sockaddr.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    if (connect(fd, (const struct sockaddr *)&peer->sockaddr, peer->bytes) < 0 ||
        getsockname(fd, (struct sockaddr *)&ret_local->sockaddr, &ret_local->bytes) < 0 ||
        getsockopt(fd, is_ipv6 ? IPPROTO_IPV6 : IPPROTO_IP, is_ipv6 ? IPV6_MTU : IP_MTU, &mtu,
                   &bytes) < 0)
        mtu = -errno;
    close(fd);
    return mtu >= LOOPBACK_MTU_MIN ? -ENODEV : mtu;
}

int env_link_mtu(const struct env_address *peer)
{
    struct env_address local;

    return route_find(peer, &local);
}

static int interface_find(const struct env_address *peer, char name[IF_NAMESIZE])
{
    char wanted[INET6_ADDRSTRLEN], text[INET6_ADDRSTRLEN];
    struct env_address local;
    struct ifaddrs *all;

    if (route_find(peer, &local) < 0 || getifaddrs(&all) < 0)
        return -ENODEV;
    address_host(&local, wanted);
    name[0] = '\0';
    for (const struct ifaddrs *one = all; one && !name[0]; one = one->ifa_next) {
        if (!one->ifa_addr || one->ifa_addr->sa_family != peer->sockaddr.ss_family)
            continue;
        memcpy(&local.sockaddr, one->ifa_addr, local.bytes);
        address_host(&local, text);
        if (strcmp(text, wanted) == 0) /* an alias has a colon */
            snprintf(name, IF_NAMESIZE, "%.*s", (int)strcspn(one->ifa_name, ":"), one->ifa_name);
    }
    freeifaddrs(all);
    return name[0] ? 0 : -ENODEV;
}

int env_link_bytes(const struct env_address *peer, uint64_t ret_bytes[2])
{
    struct env_uplinks uplinks = { 0 };
    char name[IF_NAMESIZE];
    const int ret = interface_find(peer, name) ?: env_uplinks(if_nametoindex(name), &uplinks);

    ret_bytes[0] = uplinks.received_bytes;
    ret_bytes[1] = uplinks.sent_bytes;
    return ret;
}

/* The file has pairs of lines: names, and their values. */
static void totals_add(const char *path, struct env_tcp_totals *totals)
{
    AUTO_FREE char *lines = malloc((size_t)2 * LINE_BYTES);
    FILE *file = lines ? fopen(path, "re") : NULL;

    while (file && fgets(lines, LINE_BYTES, file) && fgets(lines + LINE_BYTES, LINE_BYTES, file)) {
        for (char *names = lines, *values = lines + LINE_BYTES; names && values;) {
            const char *name = strsep(&names, " \n");
            const uint64_t value = strtoull(strsep(&values, " \n"), NULL, 10);
            if (strcmp(name, "InSegs") == 0 || strcmp(name, "OutSegs") == 0)
                totals->segments += value;
            if (strcmp(name, "RetransSegs") == 0 || strcmp(name, "TCPOFOQueue") == 0)
                totals->gaps += value;
        }
    }
    if (file)
        fclose(file);
}

struct env_tcp_totals env_tcp_totals(void)
{
    struct env_tcp_totals totals = { 0 };

    totals_add("/proc/net/snmp", &totals);
    totals_add("/proc/net/netstat", &totals);
    return totals;
}
