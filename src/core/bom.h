/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The UTF-8 byte order mark, which some editors put at the start of a text file. */
#pragma once

#include <string.h>

/* How many bytes to skip: 3 or 0. */
static inline size_t bom_bytes(const char *text, size_t bytes)
{
    return bytes >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}
