/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/json_name.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/escape.h"

static size_t kept_bytes(const char *text)
{
    uint32_t code;

    return begins_with_escape(text) ? 0 : utf8_decode(text, &code);
}

json_t *name_to_json(const char *name)
{
    AUTO_FREE char *text = escape(name, kept_bytes);

    return text ? json_string(text) : NULL;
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
