/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The checksums that a change has removed, until it has run. It does not read the blocks that it
 * covers, so if it fails they must get their checksums back, or their rot would be signed. */
#include <errno.h>
#include <stdlib.h>

#include "fop/holes.h"
#include "graph/own_files.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    TAKEN_MAX = 1 << 16, /* blocks; only truncations and holes reach further */
    SECTOR_BYTES = 512,
};

int taken_note(struct bitrot *bitrot, const struct backing *backing, struct taken *taken,
               const struct extent *extent)
{
    const uint64_t stored = backing->sums->kind == SUMS_TABLE ? backing->sums->length : 1;
    const uint64_t first = extent->start / BITROT_BLOCK_BYTES;
    const uint64_t end = MIN(blocks_up_to(extent->end), MIN(stored, first + TAKEN_MAX));

    if (taken->slots || first >= end)
        return 0;
    AUTO_FREE uint64_t *slots = calloc(end - first, sizeof(*slots));
    int ret = slots ? 0 : -ENOMEM;
    for (uint64_t at = first; ret >= 0 && at < end; at += SCAN_BLOCKS)
        ret = sums_get(backing->sums, at, (unsigned)MIN(end - at, SCAN_BLOCKS), slots + at - first);
    if (ret < 0)
        return ret;
    HOLD(&bitrot->mutex);
    taken->first = first;
    taken->end = end;
    taken->size = backing->st.st_size;
    taken->slots = TAKE(slots);
    taken->next = taken->watched->taken;
    taken->watched->taken = taken;
    return 0;
}

void taken_outdate(struct bitrot *bitrot, struct watched *watched, const struct extent *changed,
                   const struct taken *except)
{
    if (!watched->taken || changed->start >= changed->end)
        return;
    HOLD(&bitrot->mutex);
    for (struct taken *taken = watched->taken; taken; taken = taken->next) {
        const uint64_t first = MAX(changed->start / BITROT_BLOCK_BYTES, taken->first);
        const uint64_t end = MIN(blocks_up_to(changed->end), taken->end);
        if (taken != except && first < end)
            memset(taken->slots + (first - taken->first), 0, (end - first) * sizeof(uint64_t));
    }
}

/* Zeros are written from the start of their range on. */
static bool may_have_zeroed(const struct backing *backing, const struct taken *taken,
                            uint64_t block)
{
    const uint64_t start = block * BITROT_BLOCK_BYTES;
    char sector[SECTOR_BYTES] = { 0 };

    return start < taken->zeroed.end &&
           (start < taken->zeroed.start ||
            file_read_at(backing->fd, sector, sizeof(sector), start) < 0 ||
            is_zeros(sector, sizeof(sector)));
}

int taken_return(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    const struct taken *taken = arg;
    int ret = 0;

    (void)bitrot;
    if (backing->st.st_size < taken->size) /* a truncation may fail after it has happened */
        return 0;
    for (uint64_t block = taken->first; ret >= 0 && block < taken->end; block++) {
        const uint64_t old = taken->slots[block - taken->first];
        uint64_t now;
        if (old <= SLOT_BAD && old != SLOT_SIGNED)
            continue;
        ret = sums_get(backing->sums, block, 1, &now);
        if (ret >= 0 && now != old &&
            (slot_state(now) == SLOT_BAD) == (slot_state(old) == SLOT_BAD) &&
            !may_have_zeroed(backing, taken, block))
            ret = sums_put(backing, block, 1, &old);
    }
    return MIN(ret, 0);
}

void taken_fini(struct bitrot *bitrot, struct taken *taken)
{
    if (!taken->slots)
        return;
    HOLD(&bitrot->mutex);
    struct taken *_Atomic *link = &taken->watched->taken;
    while (*link != taken)
        link = &(*link)->next;
    *link = taken->next;
    free(TAKE(taken->slots));
}
