/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/json_name.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The length of the UTF-8 character at text, or 0 if there is none. */
static size_t character_bytes(const unsigned char *text)
{
    static const uint32_t smallest[] = { 0, 0, 0x80, 0x800, 0x10000 };

    if (*text < 0x80)
        return 1;
    if (*text < 0xc0 || *text >= 0xf8)
        return 0;
    size_t bytes = 2 + (size_t)(*text >= 0xe0) + (size_t)(*text >= 0xf0);
    uint32_t code = *text & (0x7fU >> bytes);
    for (size_t i = 1; i < bytes; i++) {
        if ((text[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (text[i] & 0x3f);
    }
    bool is_surrogate = code >= 0xd800 && code <= 0xdfff;
    return code < smallest[bytes] || code > 0x10ffff || is_surrogate ? 0 : bytes;
}

bool name_is_utf8(const char *name)
{
    const unsigned char *at = (const unsigned char *)name;

    for (size_t bytes; *at && (bytes = character_bytes(at)) > 0;)
        at += bytes;
    return !*at;
}

static bool looks_escaped(const unsigned char *text)
{
    return text[0] == '\\' && text[1] == 'x' && isxdigit(text[2]) && isxdigit(text[3]);
}

json_t *name_to_json(const char *name)
{
    enum {
        ESCAPE_BYTES = sizeof("\\xHH") - 1
    };
    AUTO_FREE char *text = malloc(ESCAPE_BYTES * strlen(name) + 1);
    size_t used = 0;

    if (!text)
        return NULL;
    for (const unsigned char *at = (const unsigned char *)name; *at;) {
        size_t bytes = looks_escaped(at) ? 0 : character_bytes(at);
        if (bytes == 0)
            used += (size_t)snprintf(text + used, ESCAPE_BYTES + 1, "\\x%02x", *at++);
        for (; bytes > 0; bytes--)
            text[used++] = (char)*at++;
    }
    return json_stringn(text, used);
}

json_t *message_to_json(const char *format, ...)
{
    va_list args;
    char *text;

    va_start(args, format);
    int bytes = vasprintf(&text, format, args);
    va_end(args);
    if (bytes < 0)
        return NULL;
    json_t *message = name_to_json(text);
    free(text);
    return message;
}
