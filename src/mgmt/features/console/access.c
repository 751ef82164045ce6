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

bool access_address_is_loopback(const struct env_address *address)
{
    char text[INET6_ADDRSTRLEN];
    struct in_addr ipv4;

    address_host(address, text);
    return strcmp(text, "::1") == 0 ||
           (inet_pton(AF_INET, text, &ipv4) == 1 && ntohl(ipv4.s_addr) >> 24 == IN_LOOPBACKNET);
}

bool access_has_token(const char *token, const char *authorization)
{
    assert(access_token_is_valid(token));
    return authorization && strlen(authorization) == strlen(BEARER) + ACCESS_TOKEN_SIZE - 1 &&
           strncasecmp(authorization, BEARER, strlen(BEARER)) == 0 &&
           CRYPTO_memcmp(authorization + strlen(BEARER), token, ACCESS_TOKEN_SIZE - 1) == 0;
}
