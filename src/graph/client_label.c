/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/client_label.h"

#include <arpa/inet.h>
#include <jansson.h>
#include <string.h>

#define HOST_FIELD "-HOST:" /* of the process-uuid (spec/wire.md 5.1) */
#define NEXT_FIELD "-PC_NAME:"
#define MAPPED "::ffff:" /* an IPv4 client of an IPv6 socket */

static void printable_copy(char *to, size_t size, const char *from, size_t bytes)
{
    for (size_t i = 0; i < MIN(bytes, size - 1); i++)
        to[i] = (char)(from[i] >= ' ' && from[i] <= '~' ? from[i] : '?');
}

static bool is_remote(const char *address)
{
    struct in_addr ipv4;
    struct in6_addr ipv6;

    if (inet_pton(AF_INET, address, &ipv4) == 1)
        return ntohl(ipv4.s_addr) >> 24 != IN_LOOPBACKNET;
    return inet_pton(AF_INET6, address, &ipv6) == 1 && !IN6_IS_ADDR_LOOPBACK(&ipv6);
}

struct client_label client_label_of(const struct client *client)
{
    struct client_label label = { 0 };
    const char *host = strstr(client->uid, HOST_FIELD);
    const char *end = host ? strstr(host + strlen(HOST_FIELD), NEXT_FIELD) : NULL;
    const char *port = strrchr(client->address, ':');

    if (end) {
        host += strlen(HOST_FIELD);
        printable_copy(label.host, sizeof(label.host), host, (size_t)(end - host));
    }
    if (port) {
        const char *address = client->address + (client->address[0] == '[');
        if (strncmp(address, MAPPED, strlen(MAPPED)) == 0 && strchr(address, '.'))
            address += strlen(MAPPED);
        printable_copy(label.address, sizeof(label.address), address,
                       MIN(strcspn(address, "]"), (size_t)(port - address)));
    }
    if (!is_remote(label.address))
        memset(label.address, 0, sizeof(label.address));
    printable_copy(label.kind, sizeof(label.kind), client->kind, strlen(client->kind));
    return label;
}

json_t *client_label_json(const struct client_label *label)
{
    return json_pack("[s, s, s]", label->host, label->address, label->kind);
}
