/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/escape.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    ESCAPE_BYTES = sizeof("\\xHH") - 1
};

size_t utf8_decode(const char *text, uint32_t *ret_code)
{
    static const uint32_t smallest[] = { 0, 0, 0x80, 0x800, 0x10000 };
    const unsigned char *at = (const unsigned char *)text;

    *ret_code = *at;
    if (*at < 0xc0 || *at >= 0xf8)
        return *at < 0x80;
    const size_t bytes = 2 + (size_t)(*at >= 0xe0) + (size_t)(*at >= 0xf0);
    uint32_t code = *at & (0x7fU >> bytes);
    for (size_t i = 1; i < bytes; i++) {
        if ((at[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (at[i] & 0x3f);
    }
    *ret_code = code;
    const bool is_surrogate = code >= 0xd800 && code <= 0xdfff;
    return code < smallest[bytes] || code > 0x10ffff || is_surrogate ? 0 : bytes;
}

bool name_is_utf8(const char *name)
{
    uint32_t code;

    for (size_t bytes; *name && (bytes = utf8_decode(name, &code)) > 0;)
        name += bytes;
    return !*name;
}

size_t escape_controls(const char *text)
{
    uint32_t code;
    const size_t bytes = utf8_decode(text, &code);

    return code < ' ' || (code >= 0x7f && code < 0xa0) ? 0 : bytes;
}

char *escape(const char *text, escape_rule *rule)
{
    char *result = malloc(ESCAPE_BYTES * strlen(text) + 1), *end = result;

    if (!result)
        return NULL;
    for (size_t kept; *text; text += kept ?: 1) {
        kept = rule(text);
        if (kept)
            end = mempcpy(end, text, kept);
        else
            end += snprintf(end, ESCAPE_BYTES + 1, "\\x%02x", (unsigned char)*text);
    }
    *end = '\0';
    return result;
}

bool begins_with_escape(const char *text)
{
    return text[0] == '\\' && text[1] == 'x' && isxdigit((unsigned char)text[2]) &&
           isxdigit((unsigned char)text[3]);
}

int unescape(const char *text, size_t length, char *ret_bytes, size_t size)
{
    size_t used = 0;

    for (const char *end = text + length; text < end; used++) {
        const bool is_escape = end - text >= ESCAPE_BYTES && begins_with_escape(text);
        if (used + 1 == size)
            return -ENAMETOOLONG;
        ret_bytes[used] = is_escape ? (char)strtoul((char[]){ text[2], text[3], 0 }, NULL, 16)
                                    : *text;
        if (!ret_bytes[used])
            return -EINVAL;
        text += is_escape ? ESCAPE_BYTES : 1;
    }
    ret_bytes[used] = '\0';
    return 0;
}
