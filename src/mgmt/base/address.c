/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/base/address.h"

#include <arpa/inet.h>
#include <string.h>

enum {
    ADDRESSES_MAX = 8
};

void address_format_host(const struct env_address *address, char *text, size_t size)
{
    const int family = address->sockaddr.ss_family;
    const void *bytes = &((const struct sockaddr_in *)&address->sockaddr)->sin_addr;

    if (family == AF_INET6)
        bytes = &((const struct sockaddr_in6 *)&address->sockaddr)->sin6_addr;
    if (!inet_ntop(family, bytes, text, (socklen_t)size))
        text[0] = '\0';
}

bool hosts_share_address(const char *a, const char *b)
{
    struct env_address of_a[ADDRESSES_MAX], of_b[ADDRESSES_MAX];
    int a_count = env_resolve(a, 0, AF_UNSPEC, of_a, ADDRESSES_MAX);
    int b_count = a_count > 0 ? env_resolve(b, 0, AF_UNSPEC, of_b, ADDRESSES_MAX) : 0;

    for (int i = 0; i < a_count; i++)
        for (int j = 0; j < b_count; j++)
            if (of_a[i].bytes == of_b[j].bytes &&
                memcmp(&of_a[i].sockaddr, &of_b[j].sockaddr, of_a[i].bytes) == 0)
                return true;
    return false;
}
