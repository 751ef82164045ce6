/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which names and addresses are this server's. */
#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <limits.h>
#include <string.h>

#include "mgmt/base/paths.h"

enum { ADDRESSES_MAX = 16 };

static bool ip_equal(const struct sockaddr *a, const struct sockaddr *b)
{
    if (a->sa_family != b->sa_family)
        return false;
    if (a->sa_family == AF_INET)
        return ((const struct sockaddr_in *)a)->sin_addr.s_addr ==
               ((const struct sockaddr_in *)b)->sin_addr.s_addr;
    return a->sa_family == AF_INET6 &&
           memcmp(&((const struct sockaddr_in6 *)a)->sin6_addr,
                  &((const struct sockaddr_in6 *)b)->sin6_addr, sizeof(struct in6_addr)) == 0;
}

static bool is_loopback(const struct sockaddr *address)
{
    if (address->sa_family == AF_INET)
        return ntohl(((const struct sockaddr_in *)address)->sin_addr.s_addr) >> 24 == 127;
    return address->sa_family == AF_INET6 &&
           IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)address)->sin6_addr);
}

static bool is_any(const struct sockaddr *address)
{
    if (address->sa_family == AF_INET)
        return ((const struct sockaddr_in *)address)->sin_addr.s_addr == INADDR_ANY;
    return address->sa_family == AF_INET6 &&
           IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)address)->sin6_addr);
}

struct interfaces_job {
    const struct sockaddr *address;
    bool is_found;
};

static void interfaces_job(void *arg)
{
    struct interfaces_job *job = arg;
    struct ifaddrs *list;

    if (getifaddrs(&list) < 0)
        return;
    for (const struct ifaddrs *one = list; one && !job->is_found; one = one->ifa_next)
        job->is_found = one->ifa_addr && ip_equal(one->ifa_addr, job->address);
    freeifaddrs(list);
}

/* The one address that we serve, where others on this host serve theirs. */
static bool is_bound(const struct paths *paths, struct env_address *ret_address)
{
    return paths->bind && env_resolve(paths->bind, 0, AF_UNSPEC, ret_address, 1) == 1 &&
           !is_any((const struct sockaddr *)&ret_address->sockaddr);
}

static bool address_is_served(const struct paths *paths, const struct env_address *address)
{
    const struct sockaddr *ip = (const struct sockaddr *)&address->sockaddr;
    struct interfaces_job job = { .address = ip };
    struct env_address own;

    if (ip->sa_family == AF_UNIX)
        return true;
    if (is_bound(paths, &own))
        return ip_equal(ip, (const struct sockaddr *)&own.sockaddr);
    if (is_loopback(ip))
        return true;
    hop(pool_default(), interfaces_job, &job);
    return job.is_found;
}

/* A connection to 127.1.1.1 comes from 127.0.0.1. */
bool address_is_local(const struct paths *paths, const struct env_address *address)
{
    return is_loopback((const struct sockaddr *)&address->sockaddr) ||
           address_is_served(paths, address);
}

bool host_is_local(const struct paths *paths, const char *host)
{
    struct env_address addresses[ADDRESSES_MAX];
    char name[HOST_NAME_MAX + 1] = "";

    if (!paths->bind && gethostname(name, sizeof(name) - 1) == 0 && strcasecmp(name, host) == 0)
        return true; /* whether or not anybody can resolve it */
    int count = env_resolve(host, 0, AF_UNSPEC, addresses, ADDRESSES_MAX);
    for (int i = 0; i < count; i++)
        if (address_is_served(paths, &addresses[i]))
            return true;
    return false;
}
