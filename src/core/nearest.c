/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/nearest.h"

#include <ctype.h>
#include <string.h>

enum {
    TYPED_MAX = 255,
    EDITS_MAX = 4,
};

/* Letters to add, drop or change, whatever their case. */
static unsigned edit_distance(const char *typed, const char *name, size_t bytes)
{
    const size_t length = strlen(typed);
    unsigned row[TYPED_MAX + 1] = { 0 };

    for (unsigned i = 0; i <= length; i++)
        row[i] = i;
    for (size_t j = 0; j < bytes; j++) {
        unsigned corner = row[0]++;
        for (size_t i = 0; i < length; i++) {
            const bool differs = tolower((unsigned char)typed[i]) !=
                                 tolower((unsigned char)name[j]);
            const unsigned changed = corner + differs;
            corner = row[i + 1];
            const unsigned shifted = MIN(corner, row[i]) + 1;
            row[i + 1] = MIN(changed, shifted);
        }
    }
    return row[length];
}

void nearest_offer(struct nearest *nearest, const char *name, size_t bytes)
{
    const size_t length = strlen(nearest->typed);

    if (length == 0 || length > TYPED_MAX || bytes == 0 || bytes >= sizeof(nearest->name))
        return;
    /* s5 is nearer to s5_GMT-... than to s50 or s6. */
    const bool is_start = bytes > length && strncasecmp(nearest->typed, name, length) == 0;
    const unsigned distance = is_start ? isalnum((unsigned char)name[length]) != 0
                                       : edit_distance(nearest->typed, name, bytes);
    if ((!is_start && distance > MIN(length / 2, (size_t)EDITS_MAX)) ||
        (nearest->name[0] && distance > nearest->distance))
        return;
    memcpy(nearest->name, name, bytes);
    nearest->name[bytes] = '\0';
    nearest->distance = distance;
}
