/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env_names.h"

#define DIGITS "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

enum {
    RESOLVED_MAX = 16
};

/* The peer's address in 16 bytes, IPv4 as ::ffff:a.b.c.d. false: not an internet address. */
static bool address_bytes(const struct sockaddr_storage *sockaddr, uint8_t bytes[16])
{
    if (sockaddr->ss_family == AF_INET6) {
        memcpy(bytes, &((const struct sockaddr_in6 *)sockaddr)->sin6_addr, 16);
        return true;
    }
    if (sockaddr->ss_family == AF_INET) {
        memset(bytes, 0, 10);
        bytes[10] = bytes[11] = 0xff;
        memcpy(bytes + 12, &((const struct sockaddr_in *)sockaddr)->sin_addr, 4);
        return true;
    }
    return false;
}

static bool text_bytes(const char *text, uint8_t bytes[16], unsigned *ret_bits)
{
    struct sockaddr_storage storage = { .ss_family = AF_INET };
    *ret_bits = 32;
    if (inet_pton(AF_INET, text, &((struct sockaddr_in *)&storage)->sin_addr) == 1)
        return address_bytes(&storage, bytes);
    storage.ss_family = AF_INET6;
    *ret_bits = 128;
    if (inet_pton(AF_INET6, text, &((struct sockaddr_in6 *)&storage)->sin6_addr) == 1)
        return address_bytes(&storage, bytes);
    return false;
}

static bool same_prefix(const uint8_t a[16], const uint8_t b[16], unsigned bits)
{
    if (memcmp(a, b, bits / 8) != 0)
        return false;
    unsigned rest = bits % 8;
    return rest == 0 || ((a[bits / 8] ^ b[bits / 8]) >> (8 - rest)) == 0;
}

/* *ret_bits counts within the 16 bytes. */
static bool network_parse(const char *item, const char *slash, uint8_t bytes[16],
                          unsigned *ret_bits)
{
    char net[INET6_ADDRSTRLEN];
    unsigned width;
    char *end;
    unsigned long bits = strtoul(slash + 1, &end, 10);

    if ((size_t)(slash - item) >= sizeof(net) || *end || end == slash + 1)
        return false;
    memcpy(net, item, (size_t)(slash - item));
    net[slash - item] = '\0';
    if (!text_bytes(net, bytes, &width) || bits > width)
        return false;
    *ret_bits = (unsigned)bits + (128 - width);
    return true;
}

static bool network_matches(const char *item, const char *slash, const uint8_t peer[16])
{
    uint8_t bytes[16];
    unsigned bits;

    return network_parse(item, slash, bytes, &bits) && same_prefix(peer, bytes, bits);
}

static int host_match(const char *item, const uint8_t peer[16])
{
    struct env_address found[RESOLVED_MAX];
    int count = env_resolve_listed(item, found, RESOLVED_MAX);

    for (int i = 0; i < count; i++) {
        uint8_t bytes[16];
        if (address_bytes(&found[i].sockaddr, bytes) && memcmp(bytes, peer, 16) == 0)
            return 1;
    }
    return count >= 0 || count == -ENOENT ? 0 : -EAGAIN;
}

bool address_is_host_name(const char *item)
{
    return !strpbrk(item, "/:*?[@") && item[strspn(item, "0123456789.")] &&
           strcasecmp(item, "all") != 0 && strcasecmp(item, "none") != 0;
}

static bool consists_of(const char *text, const char *characters)
{
    return text[strspn(text, characters)] == '\0';
}

static bool pattern_is_possible(const char *pattern)
{
    bool is_bracketed = false, has_hyphen = false;

    for (const char *at = pattern; *at; at++) {
        is_bracketed = *at == '[' || (is_bracketed && *at != ']');
        has_hyphen |= *at == '-' && !is_bracketed;
    }
    const bool is_range = has_hyphen && strchr(pattern, '.') && !strpbrk(pattern, LETTERS);
    return consists_of(pattern, LETTERS DIGITS "-._:*?[]!^") && !is_range;
}

/* No top-level label is a number, so whatever ends in one was meant as addresses. */
static bool host_name_is_possible(const char *name)
{
    size_t end = strlen(name);

    if (end == 0 || end >= ADDRESS_NAME_SIZE || strchr("-.", name[0]) || strstr(name, "..") ||
        !consists_of(name, LETTERS DIGITS "-._"))
        return false;
    end -= name[end - 1] == '.';
    const char *dot = memrchr(name, '.', end);
    return !consists_of(dot ? dot + 1 : name, DIGITS "-.");
}

bool address_item_is_possible(const char *item)
{
    const char *slash = strchr(item, '/');
    char number[INET6_ADDRSTRLEN + 1];
    uint8_t bytes[16];
    unsigned bits;

    if (slash)
        return network_parse(item, slash, bytes, &bits);
    if (strpbrk(item, "*?["))
        return pattern_is_possible(item);
    const size_t length = strchr(item, ':') ? strcspn(item, "%") : strlen(item); /* fe80::1%eth0 */
    snprintf(number, sizeof(number), "%.*s", (int)MIN(length, sizeof(number)), item);
    return text_bytes(number, bytes, &bits) || host_name_is_possible(item);
}

int address_match(const char *item, const struct env_address *peer, const char *peer_text)
{
    uint8_t bytes[16];
    const char *slash = strchr(item, '/');

    if (strcmp(item, "*") == 0 || strcasecmp(item, "all") == 0 || strcmp(item, peer_text) == 0)
        return 1;
    if (!address_bytes(&peer->sockaddr, bytes) || strcasecmp(item, "none") == 0)
        return 0;
    if (slash)
        return network_matches(item, slash, bytes);
    if (strpbrk(item, "*?["))
        return fnmatch(item, peer_text, 0) == 0;
    const int ret = host_match(item, bytes);
    return address_is_host_name(item) ? ret : ret > 0;
}

bool address_list_next_name(const char **list, char name[ADDRESS_NAME_SIZE])
{
    while (*list && **list) {
        const size_t bytes = strcspn(*list, ",|()!");
        snprintf(name, ADDRESS_NAME_SIZE, "%.*s", (int)bytes, *list);
        *list += bytes + ((*list)[bytes] != '\0');
        if (address_is_host_name(name))
            return true;
    }
    return false;
}

void address_list_refresh(const char *list)
{
    for (char name[ADDRESS_NAME_SIZE]; address_list_next_name(&list, name);)
        env_name_refresh(name);
}

bool address_is_unprivileged(const struct env_address *peer)
{
    const struct sockaddr_storage *sockaddr = &peer->sockaddr;
    if (sockaddr->ss_family == AF_INET)
        return ntohs(((const struct sockaddr_in *)sockaddr)->sin_port) >= 1024;
    if (sockaddr->ss_family == AF_INET6)
        return ntohs(((const struct sockaddr_in6 *)sockaddr)->sin6_port) >= 1024;
    return false;
}

void address_host(const struct env_address *peer, char text[INET6_ADDRSTRLEN])
{
    static const uint8_t mapped[12] = { [10] = 0xff, [11] = 0xff };
    uint8_t bytes[16];

    text[0] = '\0';
    if (!address_bytes(&peer->sockaddr, bytes))
        return;
    if (memcmp(bytes, mapped, sizeof(mapped)) == 0)
        inet_ntop(AF_INET, bytes + 12, text, INET6_ADDRSTRLEN);
    else
        inet_ntop(AF_INET6, bytes, text, INET6_ADDRSTRLEN);
}

uint16_t address_port(const struct env_address *address)
{
    if (address->sockaddr.ss_family == AF_INET)
        return ntohs(((const struct sockaddr_in *)(const void *)&address->sockaddr)->sin_port);
    if (address->sockaddr.ss_family == AF_INET6)
        return ntohs(((const struct sockaddr_in6 *)(const void *)&address->sockaddr)->sin6_port);
    return 0;
}

void address_set_port(struct env_address *address, uint16_t port)
{
    if (address->sockaddr.ss_family == AF_INET)
        ((struct sockaddr_in *)(void *)&address->sockaddr)->sin_port = htons(port);
    else
        ((struct sockaddr_in6 *)(void *)&address->sockaddr)->sin6_port = htons(port);
}
