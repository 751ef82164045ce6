/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/content_stamp.h"

#include <endian.h>
#include <string.h>

void content_stamp_write(const struct content_stamp *stamp, uint8_t wire[STAMP_WIRE_BYTES])
{
    const uint32_t words[] = { htobe32(stamp->origin), htobe32(stamp->changes),
                               htobe32(stamp->rewrites) };

    static_assert(sizeof(words) == STAMP_WIRE_BYTES, "wire size");
    memcpy(wire, words, sizeof(words));
}

struct content_stamp content_stamp_read(const uint8_t wire[STAMP_WIRE_BYTES])
{
    uint32_t words[STAMP_WIRE_BYTES / sizeof(uint32_t)];

    memcpy(words, wire, sizeof(words));
    return (struct content_stamp){ be32toh(words[0]), be32toh(words[1]), be32toh(words[2]) };
}

/* stamps->count if there is none. */
static unsigned index_of(const struct content_stamps *stamps, uint32_t origin)
{
    unsigned i = 0;

    while (i < stamps->count && stamps->of[i].origin != origin)
        i++;
    return i;
}

void content_stamps_add(struct content_stamps *stamps, const struct content_stamp *stamp)
{
    const unsigned i = index_of(stamps, stamp->origin);

    if (!stamp->origin || i == STAMPS_MAX) {
        stamps->has_gap = true;
        return;
    }
    stamps->of[i] = *stamp;
    stamps->count += i == stamps->count;
}

enum stamp_verdict content_stamps_compare(const struct content_stamps *before,
                                          const struct content_stamps *now)
{
    enum stamp_verdict verdict = STAMPS_UNCHANGED;

    if (now->has_gap || now->count == 0)
        return STAMPS_REWRITTEN;
    for (const struct content_stamp *stamp = now->of; stamp < now->of + now->count; stamp++) {
        const unsigned i = index_of(before, stamp->origin);
        if (i == before->count || before->of[i].rewrites != stamp->rewrites)
            return STAMPS_REWRITTEN;
        if (before->of[i].changes != stamp->changes)
            verdict = STAMPS_APPENDED;
    }
    return verdict;
}
