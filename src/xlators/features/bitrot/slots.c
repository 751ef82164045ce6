/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Loops over the slots of the blocks that an operation changes. */
#include <errno.h>

#include "xlators/features/bitrot/bitrot.h"

uint64_t chunk_next(const struct sums *sums, const struct extent *extent, uint64_t first)
{
    const uint64_t next = first + CHUNK_BLOCKS;

    return extent->end - extent->start > UINT32_MAX ? sums_skip(sums, next) : next;
}

int slots_edit(struct backing *backing, const struct extent *extent, slot_edit_fn *edit,
               const void *arg)
{
    const uint64_t end = blocks_up_to(extent->end);
    uint64_t slots[CHUNK_BLOCKS];
    bool concerns_bad = false;
    int count = 1;

    for (uint64_t first = extent->start / BITROT_BLOCK_BYTES; count > 0 && first < end;
         first = chunk_next(backing->sums, extent, first)) {
        bool changes = false;
        count = sums_get(backing->sums, first, (unsigned)MIN(end - first, CHUNK_BLOCKS), slots);
        for (int i = 0; i < count; i++) {
            const uint64_t edited = edit(slots[i], covers(extent, first + (uint64_t)i), arg);
            changes |= edited != slots[i];
            concerns_bad |= edited != slots[i] &&
                            (slot_state(slots[i]) == SLOT_BAD || edited == SLOT_BAD);
            slots[i] = edited;
        }
        int ret = changes ? sums_put(backing, first, (unsigned)count, slots) : 0;
        if (ret < 0)
            return ret;
    }
    return count < 0 ? count : concerns_bad;
}

int slots_compare(struct bitrot *bitrot, struct backing *backing, const struct extent *extent,
                  mismatch_fn *fn)
{
    const uint64_t end = blocks_up_to(MIN(extent->end, (uint64_t)backing->st.st_size));
    uint64_t slots[CHUNK_BLOCKS], first = blocks_up_to(extent->start);
    int ret = 0, count = 1;

    if (first >= end || !covers(extent, first))
        return 0;
    AUTO_FD direct = handle_open(backing->home, &backing->gfid, O_RDONLY | O_DIRECT);
    for (; ret == 0 && count > 0 && first < end; first = chunk_next(backing->sums, extent, first)) {
        struct chunk chunk = { .fd = direct < 0 ? backing->fd : direct, .first = first };
        count = sums_get(backing->sums, first, (unsigned)MIN(end - first, CHUNK_BLOCKS), slots);
        for (int i = 0; i < count; i++)
            if (slot_state(slots[i]) == SLOT_SIGNED && covers(extent, first + (uint64_t)i))
                chunk.wanted |= UINT64_C(1) << i;
        if (chunk.wanted)
            chunk_hash(&chunk);
        for (int i = 0; ret == 0 && i < count; i++)
            if ((chunk.wanted >> i & 1) && chunk.found[i] != slots[i])
                ret = fn(bitrot, backing, first + (uint64_t)i, chunk.found[i]);
    }
    return ret ?: MIN(count, 0);
}
