/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/top/text.h"

#include <langinfo.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

#include "core/escape.h"

enum {
    ACCENT_FIRST = 0x300,
    ACCENT_LAST = 0x36f,
};

struct character {
    size_t bytes, width;
    bool is_visible;
};

/* Characters without width can hide or reorder text, so of those only accents are let through. */
static struct character character_at(const char *text)
{
    const struct character invalid = { 1, 1, false };
    mbstate_t state = { 0 };
    wchar_t wide;

    if ((unsigned char)*text >= 0x80 && strcmp(nl_langinfo(CODESET), "UTF-8") != 0)
        return invalid;
    const size_t bytes = mbrtowc(&wide, text, strnlen(text, MB_CUR_MAX), &state);
    if (bytes == 0 || bytes > MB_CUR_MAX)
        return invalid;
    const int width = wcwidth(wide);
    if (width < 0 || (width == 0 && (wide < ACCENT_FIRST || wide > ACCENT_LAST)))
        return invalid;
    return (struct character){ bytes, (size_t)width, true };
}

static size_t visible_bytes(const char *text)
{
    const struct character character = character_at(text);

    return character.is_visible ? character.bytes : 0;
}

char *text_printable(const char *text)
{
    return escape(text, visible_bytes);
}

size_t text_width(const char *text)
{
    size_t width = 0;

    while (*text) {
        const struct character character = character_at(text);
        width += character.width;
        text += character.bytes;
    }
    return width;
}

size_t text_head_bytes(const char *text, size_t width)
{
    size_t bytes = 0;

    while (text[bytes]) {
        const struct character character = character_at(text + bytes);
        if (character.width > width)
            break;
        width -= character.width;
        bytes += character.bytes;
    }
    return bytes;
}

const char *text_tail(const char *text, size_t width)
{
    for (size_t left = text_width(text); left > width;) {
        const struct character character = character_at(text);
        left -= character.width;
        text += character.bytes;
    }
    return text;
}
