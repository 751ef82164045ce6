/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/console/access.h"

#include <arpa/inet.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "core/address.h"

#define BEARER "Bearer "

void access_token_make(char token[ACCESS_TOKEN_SIZE])
{
    uint8_t bytes[ACCESS_TOKEN_SIZE / 2];

    env_random(bytes, sizeof(bytes));
    for (size_t i = 0; i < sizeof(bytes); i++)
        snprintf(token + 2 * i, 3, "%02x", bytes[i]);
}

bool access_token_is_valid(const char *token)
{
    return strlen(token) == ACCESS_TOKEN_SIZE - 1 &&
           strspn(token, "0123456789abcdef") == ACCESS_TOKEN_SIZE - 1;
}

static bool text_is_loopback(const char *address)
{
    struct in_addr ipv4;

    return strcmp(address, "::1") == 0 ||
           (inet_pton(AF_INET, address, &ipv4) == 1 && ntohl(ipv4.s_addr) >> 24 == IN_LOOPBACKNET);
}

bool access_address_is_loopback(const struct env_address *address)
{
    char text[INET6_ADDRSTRLEN];

    address_host(address, text);
    return text_is_loopback(text);
}

/* A web site can point a name of its own at 127.0.0.1, and its scripts could then read the console.
 * Their requests carry that name. The port may be any, because of tunnels. */
static bool host_is_loopback(const char *host)
{
    const bool is_bracketed = host[0] == '[';
    const size_t bytes = strcspn(host + is_bracketed, is_bracketed ? "]" : ":");
    char name[INET6_ADDRSTRLEN];

    if (bytes >= sizeof(name))
        return false;
    snprintf(name, sizeof(name), "%.*s", (int)bytes, host + is_bracketed);
    return strcasecmp(name, "localhost") == 0 || text_is_loopback(name);
}

static bool has_token(const struct access *access, const char *authorization)
{
    assert(access_token_is_valid(access->token));
    return strlen(authorization) == strlen(BEARER) + ACCESS_TOKEN_SIZE - 1 &&
           strncasecmp(authorization, BEARER, strlen(BEARER)) == 0 &&
           CRYPTO_memcmp(authorization + strlen(BEARER), access->token, ACCESS_TOKEN_SIZE - 1) == 0;
}

enum access_level access_level_of(const struct access *access, const char *host,
                                  const char *authorization)
{
    if (authorization && has_token(access, authorization))
        return ACCESS_FULL;
    return access->is_loopback && host && host_is_loopback(host) ? ACCESS_LOCAL : ACCESS_NONE;
}
