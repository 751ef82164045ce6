/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For code that keeps files sparse. */
#pragma once

#include <string.h>

/* Of a SEEK, as on the wire. */
enum seek_what {
    SEEK_FOR_DATA,
    SEEK_FOR_HOLE
};

static inline bool is_zeros(const void *data, size_t bytes)
{
    const char *start = data;

    return bytes == 0 || (start[0] == 0 && memcmp(start, start + 1, bytes - 1) == 0);
}
