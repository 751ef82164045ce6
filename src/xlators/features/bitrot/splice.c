/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Rebuilds a block from two copies of which neither matches the checksum. A write that this brick
 * has refused may have reached the other one, just before that became stale. Each copy then has
 * what the other lacks. */
#include <stdlib.h>

#include "brick/own_files.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    PAGE_BYTES = 4096,
    SECTOR_BYTES = 512,
    SECTORS = BITROT_BLOCK_BYTES / SECTOR_BYTES,
    PAIRED_MAX = 32, /* with more differing sectors, only one cut is tried instead of two */
};

struct splice {
    char own[BITROT_BLOCK_BYTES], other[BITROT_BLOCK_BYTES];
    size_t differing[SECTORS]; /* offsets */
    unsigned count;
};

/* Takes a run of the differing sectors from `inner`, and the rest from `outer`. */
static bool run_find(const struct splice *splice, const char *inner, const char *outer,
                     uint64_t slot, char *mixture)
{
    const unsigned starts = splice->count <= PAIRED_MAX ? splice->count : 1;

    for (unsigned first = 0; first < starts; first++) {
        memcpy(mixture, outer, BITROT_BLOCK_BYTES);
        for (unsigned last = first; last < splice->count; last++) {
            const size_t at = splice->differing[last];
            memcpy(mixture + at, inner + at, SECTOR_BYTES);
            if (slot_matches(slot, slot_of_data(mixture, BITROT_BLOCK_BYTES)))
                return true;
        }
    }
    return false;
}

void *block_splice(int fd, uint64_t block, uint64_t slot, const void *other, size_t bytes)
{
    AUTO_FREE struct splice *splice = calloc(1, sizeof(*splice));
    AUTO_FREE char *mixture = malloc(BITROT_BLOCK_BYTES);

    assert(slot > SLOT_BAD && bytes <= BITROT_BLOCK_BYTES);
    if (!splice || !mixture)
        return NULL;
    memcpy(splice->other, other, bytes);
    for (size_t at = 0; at < BITROT_BLOCK_BYTES; at += PAGE_BYTES)
        if (file_read_at(fd, splice->own + at, PAGE_BYTES, block * BITROT_BLOCK_BYTES + at) < 0)
            memcpy(splice->own + at, splice->other + at, PAGE_BYTES);
    for (size_t at = 0; at < BITROT_BLOCK_BYTES; at += SECTOR_BYTES)
        if (memcmp(splice->own + at, splice->other + at, SECTOR_BYTES) != 0)
            splice->differing[splice->count++] = at;
    return run_find(splice, splice->own, splice->other, slot, mixture) ||
                   run_find(splice, splice->other, splice->own, slot, mixture)
               ? TAKE(mixture)
               : NULL;
}
