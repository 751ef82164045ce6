/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/secure/terms.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEX_DIGITS "0123456789abcdef"
#define PLAIN_BYTES "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ/._-"

const char *pool_state_name(enum pool_state state)
{
    static const char *const names[] = { "open", "off", "permissive", "enforced" };

    assert(state < ARRAY_SIZE(names));
    return names[state];
}

enum pool_state pool_state_parse(const char *name)
{
    enum pool_state state = POOL_OPEN;

    while (name && state < POOL_ENFORCED && strcmp(name, pool_state_name(state)) != 0)
        state++;
    return state;
}

/* Moves *path to its next component, and returns the length of that. */
static size_t component_find(const char **path)
{
    *path += strspn(*path, "/");
    return strcspn(*path, "/");
}

int grant_set_directory(struct grant *grant, const char *path)
{
    size_t used = 0;

    if (path[0] != '/' || strlen(path) >= sizeof(grant->directory))
        return -EINVAL;
    for (const char *at = path; *at; at++)
        if ((unsigned char)*at < ' ')
            return -EINVAL;
    grant->directory[0] = '/';
    for (size_t bytes; (bytes = component_find(&path)) > 0; path += bytes) {
        if (bytes <= 2 && strspn(path, ".") == bytes)
            return -EINVAL;
        memcpy(grant->directory + used, path - 1, bytes + 1);
        used += bytes + 1;
    }
    grant->directory[used ?: 1] = '\0';
    return 0;
}

void grant_format(const struct grant *grant, char text[GRANT_TEXT_SIZE])
{
    *text++ = grant->is_read_only ? 'r' : 'w';
    if (grant->squashes_root)
        *text++ = 's';
    for (const char *at = grant->directory; *at; at++)
        text += snprintf(text, sizeof("%00"), strchr(PLAIN_BYTES, *at) ? "%c" : "%%%02x",
                         (unsigned char)*at);
}

bool grant_next(const char **list, struct grant *ret_grant)
{
    const char *at = *list;
    char path[GRANT_DIRECTORY_SIZE] = "";

    if (!at || (*at != 'r' && *at != 'w'))
        return false;
    ret_grant->is_read_only = *at++ == 'r';
    ret_grant->squashes_root = *at == 's';
    at += ret_grant->squashes_root;
    for (size_t used = 0; *at && *at != ','; used++) {
        path[used] = *at++;
        if (path[used] == '%' && strspn(at, HEX_DIGITS) >= 2) {
            path[used] = (char)strtol((char[]){ at[0], at[1], '\0' }, NULL, 16);
            at += 2;
        }
        if (!path[used] || used == sizeof(path) - 1)
            return false;
    }
    *list = at + (*at == ',');
    return grant_set_directory(ret_grant, path) == 0;
}

bool grant_contains(const struct grant *grant, const char *path)
{
    const char *directory = grant->directory;

    for (size_t bytes; (bytes = component_find(&directory)) > 0; directory += bytes, path += bytes)
        if (component_find(&path) != bytes || memcmp(directory, path, bytes) != 0)
            return false;
    return true;
}

bool grant_choose(const char *list, const char *path, struct grant *ret_grant)
{
    size_t longest = 0;

    for (struct grant grant; grant_next(&list, &grant);) {
        if (strlen(grant.directory) > longest && grant_contains(&grant, path)) {
            longest = strlen(grant.directory);
            *ret_grant = grant;
        }
    }
    return longest > 0;
}

bool grant_exceeds(const struct grant *grant, const struct grant *other)
{
    return (other->is_read_only && !grant->is_read_only) ||
           (other->squashes_root && !grant->squashes_root);
}

bool grants_exceed(const char *list, const char *other)
{
    const char *both[] = { list, other };

    for (size_t i = 0; i < ARRAY_SIZE(both); i++)
        for (struct grant at, own, others; grant_next(&both[i], &at);)
            if (grant_choose(list, at.directory, &own) &&
                (!grant_choose(other, at.directory, &others) || grant_exceeds(&own, &others)))
                return true;
    return false;
}

bool authority_id_take(const char *text, char ret_id[AUTHORITY_ID_SIZE])
{
    snprintf(ret_id, AUTHORITY_ID_SIZE, "%.*s", AUTHORITY_ID_SIZE - 1, text);
    return strspn(ret_id, HEX_DIGITS) == AUTHORITY_ID_SIZE - 1;
}

bool token_parse(const char *text, char ret_authority[AUTHORITY_ID_SIZE])
{
    return strlen(text) == TOKEN_SIZE - 1 && authority_id_take(text, ret_authority) &&
           text[AUTHORITY_ID_SIZE - 1] == '.' &&
           strspn(text + AUTHORITY_ID_SIZE, HEX_DIGITS) == AUTHORITY_ID_SIZE - 1;
}

bool token_find(const char *text, char ret_token[TOKEN_SIZE])
{
    char authority[AUTHORITY_ID_SIZE];

    for (const char *at = text; strnlen(at, TOKEN_SIZE - 1) == TOKEN_SIZE - 1; at++) {
        for (size_t i = 0; i < TOKEN_SIZE - 1; i++)
            ret_token[i] = (char)tolower((unsigned char)at[i]);
        ret_token[TOKEN_SIZE - 1] = '\0';
        if (token_parse(ret_token, authority))
            return true;
    }
    return false;
}
